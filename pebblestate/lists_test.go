package pebblestate

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/state"
)

func TestASequenceWithoutAValueIsFoldedOnlyWhenNothingCanPrecedeIt(t *testing.T) {
	delta := aggcell.AppendSumFloat(nil, 0.5, 1)
	sequence := aggcell.AppendSequence(nil, delta)
	for includesBase, want := range map[bool][]byte{true: delta, false: sequence} {
		m, err := newMerger(aggcell.Merge).Merge(nil, sequence)
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := m.Finish(includesBase); err != nil || !bytes.Equal(got, want) {
			t.Errorf("with the oldest operand %t: got %x (%v), want %x", includesBase, got, err, want)
		}
	}
	f := folder{merge: aggcell.Merge}
	got, err := f.combine(state.Write{Op: state.Delete}, state.Write{Op: state.Merge, Value: sequence})
	if err != nil || got.Op != state.Set || !bytes.Equal(got.Value, delta) {
		t.Errorf("after a deletion: got %v (%v), want %x", got, err, delta)
	}
}
