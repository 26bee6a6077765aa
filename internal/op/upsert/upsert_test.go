package upsert

import (
	"testing"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestARowThatExpiresWhileItsSinkIsHeldIsStillWritten(t *testing.T) {
	op := &Operator{Forgets: true, identified: opstate.Map{Order: greatestFirst{}, Counted: true}}
	k := optest.NewKey(t, op)
	k.Changes = plan.Consolidated
	change := func(weight int64) []byte {
		return plan.Change{Row: AppendIdentified(nil, []byte("window"), []byte("total")), Weight: weight}.Append(nil)
	}
	for _, deltas := range [][][]byte{{change(1)}, {change(-1), change(0)}} {
		if out := k.Run(plan.HeldClock, deltas); len(out) > 0 {
			t.Fatalf("a held sink gets %q", out)
		}
	}
	want := "emit " + string(plan.Change{Row: []byte("total"), Weight: 1}.Append(nil))
	if out := k.Run(1, nil); len(out) != 1 || out[0] != want {
		t.Errorf("after the hold, it emits %q", out)
	}
	if out := k.Run(2, [][]byte{change(1)}); len(out) != 1 { // a row that it still had would count as unchanged
		t.Error("the row is still stored")
	}
}
