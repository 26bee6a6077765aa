package cache

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestANewGapReplacesTheOldest(t *testing.T) {
	indexKey := func(n int) []byte { return fmt.Appendf(nil, "%06d", n) }
	var gaps []Gap
	for n := range maxGaps + 1 {
		gaps = WithGap(gaps, Gap{indexKey(2 * n), indexKey(2*n + 1), batch.Txid(1 + (n+maxGaps-6)%(maxGaps+1))})
	}
	if len(gaps) != maxGaps || slices.ContainsFunc(gaps, func(g Gap) bool { return g.Since == 1 }) {
		t.Errorf("%d gaps are left, the oldest among them", len(gaps))
	}
}
