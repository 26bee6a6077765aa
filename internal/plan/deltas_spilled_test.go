package plan

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
)

func TestDeltasThatHaveSpilledKeepOneSmallBuffer(t *testing.T) {
	const budget = 256 << 10
	space, d := spilltest.Space(t, budget), new(Deltas)
	d.Reset(4)
	d.Bind(space, false)
	fillTo := func(runs int) (buffer *byte) {
		for len(d.runs) < runs || len(d.arena) == 0 {
			if err := d.Add([]byte("key"), make([]byte, 100)); err != nil {
				t.Fatal(err)
			}
		}
		return &d.arena[0]
	}
	early, late := fillTo(2), fillTo(10)
	if early != late || cap(d.arena) > budget/4 {
		t.Errorf("the buffer has %d bytes; it was reused: %t", cap(d.arena), early == late)
	}
	d.Finish()
	if other := space.Account(); !other.Keep(budget) {
		t.Error("the deltas still hold a part of the budget")
	}
}
