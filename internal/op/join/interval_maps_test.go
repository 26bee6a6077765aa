package join

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

func TestJoinInMapsGivesTheSameResults(t *testing.T) {
	padding := strings.Repeat("x", 400)
	modes := []Interval{
		{Within: 30}, {Between: &Bounds{-10, 60}}, {Between: &Bounds{20, 25}}, {Window: new(window.Tumbling(50 * time.Nanosecond))},
	}
	for i, kind := range []Interval{
		{Pairs: true},
		{Pairs: true, Alone: [2]bool{true, false}},
		{Pairs: true, Alone: [2]bool{true, true}},
		{Alone: [2]bool{true, false}},
		{Alone: [2]bool{true, true}},
	} {
		for m, op := range modes {
			op.Pairs, op.Alone = kind.Pairs, kind.Alone
			rng := rand.New(rand.NewPCG(uint64(i), uint64(m)))
			next := func(now int64) (deltas [][]byte) {
				for range rng.IntN(60) {
					row := fmt.Append(nil, rng.IntN(3), padding)
					deltas = append(deltas, AppendDelta(nil, rng.IntN(12)/11, now+rng.Int64N(1000), nil, row))
				}
				return deltas
			}
			layout := func(inOneValue bool) plan.Operator {
				own := op
				own.inOneValue = inOneValue
				return &own
			}
			if !optest.CompareLayouts(t, layout, rng, next) {
				t.Errorf("kind %d, mode %d: the rows never moved into maps", i, m)
			}
		}
	}
}

func TestAHotKeyMovesBytesInProportionToItsRows(t *testing.T) {
	row := bytes.Repeat([]byte("x"), 100)
	optest.CheckProportional(t, &Interval{Within: 1e9, Pairs: true}, func(at int64) []byte {
		return AppendDelta(nil, 0, at, nil, row)
	})
	optest.CheckProportional(t, &Interval{Within: 1e9, Alone: [2]bool{true}}, func(at int64) []byte {
		return AppendDelta(nil, int(at/2%2), at, nil, row)
	})
}

// A plan.PairTask reads its rows only after the operator has moved on to other keys.
func TestPairsFromMapsOutliveTheirKey(t *testing.T) {
	const rows = 200
	op := &Interval{Within: 1000, Pairs: true}
	var got, want [][]byte
	for _, name := range []string{"a", "b", "c"} {
		key := optest.NewKey(t, op)
		key.Pairs.Emit = func(left, _ []byte, _ int64) error {
			got = append(got, left)
			return nil
		}
		for at := range int64(rows) {
			row := fmt.Append(nil, strings.Repeat(name, 2*maxJoinValue/rows), at)
			want = append(want, row)
			key.Run(0, [][]byte{AppendDelta(nil, 0, at, nil, row)})
		}
		key.Run(0, [][]byte{AppendDelta(nil, 1, rows, nil, []byte("right"))})
	}
	if len(got) != len(want) {
		t.Fatalf("got %d pairs, want %d", len(got), len(want))
	}
	for i := range want {
		if !bytes.Equal(got[i], want[i]) {
			t.Fatalf("pair %d has the row %q, want %q", i, got[i], want[i])
		}
	}
}
