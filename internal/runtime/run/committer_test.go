package run

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// The executor is nil, so the test also fails if the batch reaches it, and with it the mirrors, before the assertion.
func TestAMirrorNeverLeadsTheStore(t *testing.T) {
	t.Parallel()
	defer func() {
		const want = "mirrors would get txid 8, but the store has committed only 7"
		if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
			t.Errorf("panic %q, want %q", got, want)
		}
	}()
	newCommitter(nil, nil, nil, 7).Success(&batch.Batch{Txid: 8})
}

// The executor is nil, so the test also fails if the batch reaches it.
func TestNoBatchBeginsWhileASmallOneIsInFlight(t *testing.T) {
	t.Parallel()
	c := newCommitter(nil, nil, new(atomic.Bool), 7)
	c.small.Store(8)
	if ok, err := c.Plan(t.Context(), &batch.Batch{Txid: 9}, false); ok || err != nil {
		t.Errorf("got %t, %v", ok, err)
	}
}
