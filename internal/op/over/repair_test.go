package over

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
)

func keyOf(t *testing.T, o *Ordered) *optest.Key {
	k := optest.NewKey(t, o)
	k.Changes = plan.Consolidated
	return k
}

func running(calls ...aggfunc.Call) *Ordered {
	return newOrdered(Frame{Functions: calls}, []bool{true}, opstate.Horizon{})
}

func changeOf(weight int64, values ...value.Value) []byte {
	var row []byte
	for _, v := range values {
		row = value.AppendBinary(row, v)
	}
	return plan.Change{Row: row, Weight: weight}.Append(nil)
}

// Stores of earlier releases replay only if both ways give the same bytes.
func TestARepairThatEndsEarlyEqualsAWholeOne(t *testing.T) {
	ints := []value.Value{{}, value.IntOf(0), value.IntOf(1), value.IntOf(-1)}
	decimals := []value.Value{{}, value.DecimalOf(decimal.NaN()), value.DecimalOf(decimal.FromInt(5)), value.DecimalOf(decimal.FromInt(-5))}
	sum := aggfunc.Call{Func: aggfunc.Sum, Type: "int", Args: 1}
	for name, c := range map[string]struct {
		calls []aggfunc.Call
		args  []value.Value
	}{
		"count":    {[]aggfunc.Call{{Func: aggfunc.Count}}, ints},
		"count_if": {[]aggfunc.Call{{Func: aggfunc.CountIf, Args: 1}}, []value.Value{{}, value.BoolOf(true), value.BoolOf(false)}},
		"counts":   {[]aggfunc.Call{{Func: aggfunc.SumCounts, Args: 1}}, ints[1:]},
		"sum":      {[]aggfunc.Call{sum}, ints},
		"avg":      {[]aggfunc.Call{{Func: aggfunc.Avg, Type: "decimal", Args: 1}}, decimals},
		"lag":      {[]aggfunc.Call{{Func: aggfunc.Lag, Param: "3", Args: 1}, sum}, ints},
	} {
		t.Run(name, func(t *testing.T) {
			early, whole := running(c.calls...), running(c.calls...)
			if !early.resumes {
				t.Fatal("its repairs never end early")
			}
			whole.resumes = false
			got, want := keyOf(t, early), keyOf(t, whole)
			rng := rand.New(rand.NewPCG(1, 2))
			var rows [][]value.Value
			for n := range 200 {
				var changes [][]byte
				for range 1 + rng.IntN(4) {
					x := c.args[rng.IntN(len(c.args))]
					row := []value.Value{value.IntOf(rng.Int64N(60)), x, x}
					if len(rows) > 0 && rng.IntN(3) > 0 { // a row moves
						i := rng.IntN(len(rows))
						copy(row[1:], rows[i][1:])
						changes = append(changes, changeOf(-1, rows[i]...))
						rows = slices.Delete(rows, i, i+1)
					}
					if rng.IntN(8) > 0 {
						changes = append(changes, changeOf(1, row...))
						rows = append(rows, row)
					}
				}
				if !slices.Equal(got.Run(0, changes), want.Run(0, changes)) {
					t.Fatalf("batch %d emits other rows", n)
				}
				if !slices.Equal(early.val, whole.val) {
					t.Fatalf("batch %d stores another value", n)
				}
			}
		})
	}
}

func TestChangesThatCancelOutCostTheSameInALargerPartition(t *testing.T) {
	peers := func(weight, score, size int64) []byte { return changeOf(weight, value.IntOf(score), value.IntOf(size)) }
	moves := func(score int64) [][]byte { return [][]byte{peers(-1, score, 2), peers(1, score+25, 2)} }
	splits := func(score int64) [][]byte {
		return [][]byte{peers(-1, score, 2), peers(1, score, 1), peers(1, score+25, 1)}
	}
	for _, c := range []struct {
		call   aggfunc.Call
		change func(score int64) [][]byte
	}{
		{aggfunc.Call{Func: aggfunc.Count}, moves},
		{aggfunc.Call{Func: aggfunc.Sum, Type: "int", Args: 1}, moves},
		{aggfunc.Call{Func: aggfunc.SumCounts, Args: 1}, splits},
	} {
		cost := func(n int64) int {
			k := keyOf(t, running(c.call))
			var rows [][]byte
			for i := range n {
				rows = append(rows, peers(1, 10*i, 2))
			}
			k.Run(0, rows)
			return k.Cost(0, slices.Concat(c.change(2*n), c.change(7*n)))
		}
		if small, large := cost(300), cost(3000); large > small*3/2 {
			t.Errorf("%s: two changes move %d bytes among 300 rows, and %d among 3,000", c.call.Name, small, large)
		}
	}
}
