package keyedwindow

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
)

var collecting = Aggregate{Merge: aggcell.Merge, Update: MergeInto(aggcell.Merge), Lists: true}

// largeCells returns a delta with a list of one value of 1,000 bytes, and a float sum.
func largeCells(rng *rand.Rand) []byte {
	text := value.StringOf(strings.Repeat(string(rune('a'+rng.IntN(26))), 1000))
	return aggcell.AppendSumFloat(aggcell.AppendCollect(nil, []value.Value{text}), rng.ExpFloat64(), 1)
}

func TestSnapshotsLookForChunksInTheOperatorsState(t *testing.T) {
	if got, want := "rows"+longlist.StateSuffix, KeptName("rows"); got != want {
		t.Errorf("they look in %s, not in %s", got, want)
	}
}

// The row of a session that closes without new values is written once more, so only what is emitted is compared.
func TestSessionsInChunksEmitTheSame(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	op := Session{Aggregate: collecting, Gap: 10, Emit: plan.EmitUpdates | plan.EmitCloses}
	chunked := optest.NewKey(t, new(op))
	op.Lists = false
	flat := optest.NewKey(t, new(op))
	emitted := func(out []string) []string {
		return slices.DeleteFunc(out, func(s string) bool { return !strings.HasPrefix(s, "emit ") })
	}
	// Three long sessions begin, two values join them, a fourth one begins, and all close.
	for n, times := range [][]int64{{0, 15, 30}, {15, 30}, {22}, {8, 100}, {101}, nil} {
		var deltas [][]byte
		for _, at := range times {
			for range 5 + rng.IntN(10) {
				deltas = append(deltas, AppendDelta(nil, &Delta{Time: at, Cells: largeCells(rng)}))
			}
		}
		now := int64(n / 5 * 1000)
		if got, want := emitted(chunked.Run(now, deltas)), emitted(flat.Run(now, deltas)); !slices.Equal(got, want) {
			t.Fatalf("batch %d: %d rows differ from the %d without chunks", n, len(got), len(want))
		}
		if len(flat.Nodes) > 0 || n > 0 && (len(chunked.Nodes) == 0) != (times == nil) {
			t.Fatalf("batch %d leaves %d chunks, and %d without lists", n, len(chunked.Nodes), len(flat.Nodes))
		}
	}
}

func TestTheRowOfACountWindowBecomesWholeWhenItsSizeChanges(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var deltas [][]byte
	for range 20 {
		deltas = append(deltas, largeCells(rng))
	}
	k := optest.NewKey(t, &Count{Aggregate: collecting, N: 100, Every: 100})
	k.Run(0, deltas)
	if len(k.Nodes) == 0 {
		t.Fatal("there is no chunk")
	}
	k.Op = &Count{Aggregate: collecting, N: 21, Every: 21}
	whole, err := aggcell.MergeAll(aggcell.Merge, deltas)
	if err != nil {
		t.Fatal(err)
	}
	want := "put " + string(countKey(nil, 0, 100, []byte("k"))) + string(whole)
	if out := k.Run(0, deltas[:1]); !slices.Contains(out, want) || len(k.Nodes) > 0 {
		t.Errorf("the old row still refers to chunks, of which %d are left", len(k.Nodes))
	}
}
