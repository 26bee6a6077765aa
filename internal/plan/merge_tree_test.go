package plan

import (
	"bytes"
	"testing"
)

func TestMergeTreeKeepsTheOrderAndCopiesLittle(t *testing.T) {
	const levels = 14
	var tree MergeTree
	var want []byte
	copied := 0
	tree.Reset(func(dst, a, b []byte) ([]byte, error) {
		copied += len(a) + len(b)
		return append(append(dst, a...), b...), nil
	})
	for i := range 1 << levels {
		want = append(want, byte(i%251))
		if err := tree.Add(want[i:]); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := tree.Result(); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the result differs; error %v", err)
	}
	if copied > 2*levels<<levels {
		t.Errorf("%d bytes were copied for %d deltas", copied, len(want))
	}
}
