package agg

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggport"
)

// The function adds into its second argument, so each value changes once it has been added.
func TestCombineRestoresValuesThatChangeLater(t *testing.T) {
	const failsInLift, failsInCombine = -1, -2
	lift := func(v []int64) []int64 {
		if v[0] == failsInLift {
			panic("lift")
		}
		return v
	}
	sum := Combine("sum", lift, func(a, b []int64) []int64 {
		if b[0] == failsInCombine {
			a[0] = 0
			panic("combine")
		}
		b[0] += a[0]
		return b
	})
	for _, poison := range []int64{failsInLift, failsInCombine} {
		for _, good := range []int64{1, 5, 1000} {
			table := sum.NewTable()
			slot := table.New()
			add := func(n int64) {
				table.Save(slot)
				if guard("sum", func() { _ = table.Add(slot, []int64{n}) }) != nil {
					table.Restore(slot)
				}
			}
			for range 3 {
				for range good {
					add(1)
				}
				add(poison)
			}
			got, err := Scalar[[]int64](table.Append(nil, slot))
			if err != nil || got[0] != 3*good {
				t.Errorf("poison %d: the sum is %v, want %d; error %v", poison, got, 3*good, err)
			}
		}
	}
}

func TestUndoLogIsBoundedAndReported(t *testing.T) {
	const size = 1000
	table := Combine("last", func(v []byte) []byte { return v }, func(_, b []byte) []byte { return b }).NewTable()
	undoBytes := table.(aggport.Undoing).UndoBytes
	slot := table.New()
	for i := range 100 {
		table.Save(slot)
		if err := table.Add(slot, make([]byte, size)); err != nil || undoBytes() < size || undoBytes() > 5*size {
			t.Fatalf("value %d: the log has %d bytes; error %v", i, undoBytes(), err)
		}
	}
	table.Reset()
	if undoBytes() != 0 {
		t.Errorf("an empty table has %d bytes", undoBytes())
	}
}
