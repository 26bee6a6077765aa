package keyedwindow

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestClosedSessionsInATreeGiveTheSameResults(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	op := func(inOneValue bool) plan.Operator {
		return &Session{Aggregate: lists, Gap: 1, Retention: 1200, Emit: plan.EmitCloses, inOneValue: inOneValue}
	}
	next := func(now int64) (deltas [][]byte) {
		for range 80 {
			deltas = append(deltas, AppendDelta(nil, &Delta{Time: now - 100 + rng.Int64N(400), Cells: []byte("x")}))
		}
		return deltas
	}
	if !optest.CompareLayouts(t, op, rng, next) {
		t.Error("the sessions never moved into a tree")
	}
}

func TestASessionMergesItsListOnce(t *testing.T) {
	merged := 0
	merge := func(dst, a, b []byte) ([]byte, error) {
		merged += len(a) + len(b)
		return aggcell.Merge(dst, a, b)
	}
	var deltas [][]byte
	var values []value.Value
	for i := range int64(1000) {
		values = append(values, value.IntOf(i))
		deltas = append(deltas, AppendDelta(nil, &Delta{Time: i, Cells: aggcell.AppendCollect(nil, values[i:])}))
	}
	op := &Session{Aggregate: Aggregate{Merge: merge, Update: MergeInto(merge)}, Gap: 5}
	k := optest.NewKey(t, op)
	want := aggcell.AppendCollect(nil, values)
	if out := k.Run(0, deltas); len(out) != 1 || !strings.HasSuffix(out[0], string(want)) {
		t.Errorf("the session is %q", out)
	}
	if merged > 2*len(want) {
		t.Errorf("%d bytes were merged for a list of %d", merged, len(want))
	}
}

func TestAHotKeyMovesBytesInProportionToItsSessions(t *testing.T) {
	optest.CheckProportional(t, &Session{Aggregate: lists, Gap: 1, Retention: 1e9}, func(at int64) []byte {
		return AppendDelta(nil, &Delta{Time: at, Cells: []byte("x")})
	})
}
