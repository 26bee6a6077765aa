package windowop

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// hotKey runs an operator on one key, and stores its nodes.
type hotKey struct {
	t         *testing.T
	op        plan.Operator
	semantics txstate.Semantics
	val       []byte
	nodes     map[string][]byte
	moved     int // bytes read and written
}

func newHotKey(t *testing.T, op plan.Operator, semantics txstate.Semantics) *hotKey {
	return &hotKey{t: t, op: op, semantics: semantics, nodes: map[string][]byte{}}
}

// run returns all that the operator emits and does to its output, in order.
func (k *hotKey) run(now int64, deltas [][]byte) (out []string) {
	if len(deltas) == 0 && (k.val == nil || k.op.Wake(k.val) > now) {
		return nil
	}
	var written [][2][]byte
	c := &plan.KeyContext{
		Batch: &batch.Batch{}, Semantics: k.semantics, Now: now,
		Emit:   func(row []byte) error { out = append(out, "emit "+string(row)); return nil },
		Put:    func(key, row []byte) { out = append(out, "put "+string(key)+string(row)) },
		Delete: func(key []byte) { out = append(out, "delete "+string(key)) },
		Expire: func(key []byte) { out = append(out, "expire "+string(key)) },
		Node: func(key []byte) ([]byte, bool, error) {
			b, ok := k.nodes[string(key)]
			k.moved += len(b)
			return b, ok, nil
		},
		PutNode: func(key, b []byte) { written = append(written, [2][]byte{bytes.Clone(key), bytes.Clone(b)}) },
	}
	c.WholeRows, c.PutAs = true, func(key, row, _ []byte) { c.Put(key, row) }
	val, keep, err := k.op.Key(c, []byte("k"), k.val, deltas)
	if err != nil {
		k.t.Fatal(err)
	}
	for _, w := range written {
		k.moved += len(w[1])
		if k.nodes[string(w[0])] = w[1]; w[1] == nil {
			delete(k.nodes, string(w[0]))
		}
	}
	k.moved += len(k.val) + len(val)
	if k.val = nil; keep {
		k.val = bytes.Clone(val)
	}
	return out
}

// waiting counts what the value and the nodes hold back.
func (k *hotKey) waiting() (count, until int64) {
	op := k.op.(plan.Waiting)
	count, until, err := op.Waits(k.val)
	for _, node := range k.nodes { // order: a sum
		n, _, nodeErr := op.Waits(node)
		if count += n; nodeErr != nil {
			err = nodeErr
		}
	}
	if err != nil {
		k.t.Fatal(err)
	}
	return count, until
}

// compareLayouts gives the same batches to an operator that may use trees, and to one under the initial semantics, which
// keeps a single value. It reports whether there were nodes.
func compareLayouts(t *testing.T, op func() plan.Operator, rng *rand.Rand, next func(now int64) [][]byte) (hadNodes bool) {
	t.Helper()
	flat, trees := newHotKey(t, op(), txstate.SemanticsInitial), newHotKey(t, op(), txstate.CurrentSemantics)
	var now int64
	for n := 0; n < 25 || flat.val != nil; n++ {
		var deltas [][]byte
		if n < 25 && rng.IntN(5) > 0 {
			deltas = next(now)
		}
		if got, want := trees.run(now, deltas), flat.run(now, deltas); !slices.Equal(got, want) {
			t.Fatalf("batch %d: %d results differ from the %d of a single value", n, len(got), len(want))
		}
		count, until := trees.waiting()
		if want, least := flat.waiting(); count != want || count > 0 && until < least {
			t.Fatalf("batch %d: %d wait until %d, want %d until %d", n, count, until, want, least)
		}
		if len(flat.nodes) > 0 {
			t.Fatal("the initial semantics wrote nodes")
		}
		hadNodes = hadNodes || len(trees.nodes) > 0
		now += rng.Int64N(200)
	}
	if trees.run(now+1e6, nil); trees.val != nil || len(trees.nodes) > 0 {
		t.Fatalf("a value of %d bytes and %d nodes are left", len(trees.val), len(trees.nodes))
	}
	return hadNodes
}

func TestJoinInTreesGivesTheSameResults(t *testing.T) {
	padding := strings.Repeat("x", 400)
	modes := []Join{
		{Within: 30}, {Between: &Bounds{-10, 60}}, {Between: &Bounds{20, 25}}, {Window: new(window.Tumbling(50 * time.Nanosecond))},
	}
	for i, kind := range []Join{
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
					deltas = append(deltas, AppendJoinDelta(nil, rng.IntN(12)/11, now+rng.Int64N(1000), row))
				}
				return deltas
			}
			if !compareLayouts(t, func() plan.Operator { return new(op) }, rng, next) {
				t.Errorf("kind %d, mode %d: the rows never moved into trees", i, m)
			}
		}
	}
}

func TestClosedSessionsInATreeGiveTheSameResults(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	op := func() plan.Operator {
		return &Session{Aggregate: lists, Gap: 1, Retention: 1200, Emit: plan.EmitCloses}
	}
	next := func(now int64) (deltas [][]byte) {
		for range 80 {
			deltas = append(deltas, AppendDelta(nil, &Delta{Time: now - 100 + rng.Int64N(400), Cells: []byte("x")}))
		}
		return deltas
	}
	if !compareLayouts(t, op, rng, next) {
		t.Error("the sessions never moved into a tree")
	}
}

func TestAHotKeyMovesBytesInProportionToItsRows(t *testing.T) {
	row := bytes.Repeat([]byte("x"), 100)
	for name, c := range map[string]struct {
		op    plan.Operator
		delta func(at int64) []byte
	}{
		"join": {&Join{Within: 1e9, Pairs: true}, func(at int64) []byte { return AppendJoinDelta(nil, 0, at, row) }},
		"anti join": {
			&Join{Within: 1e9, Alone: [2]bool{true}},
			func(at int64) []byte { return AppendJoinDelta(nil, int(at/2%2), at, row) },
		},
		"sessions": {
			&Session{Aggregate: lists, Gap: 1, Retention: 1e9},
			func(at int64) []byte { return AppendDelta(nil, &Delta{Time: at, Cells: []byte("x")}) },
		},
	} {
		k := newHotKey(t, c.op, txstate.CurrentSemantics)
		var moved [4]int // in each quarter of the run
		for n := range int64(80) {
			var deltas [][]byte
			for i := range int64(100) {
				deltas = append(deltas, c.delta(2*(100*n+i)))
			}
			k.moved = 0
			k.run(200*n, deltas)
			moved[n/20] += k.moved
		}
		if moved[3] > moved[1]*3/2 {
			t.Errorf("%s: the quarters of the run moved %v bytes", name, moved)
		}
	}
}

func TestASessionMergesItsListOnce(t *testing.T) {
	merged := 0
	merge := func(dst, a, b []byte) ([]byte, error) {
		merged += len(a) + len(b)
		return agg.Merge(dst, a, b)
	}
	var deltas [][]byte
	var values []value.Value
	for i := range int64(1000) {
		values = append(values, value.IntOf(i))
		deltas = append(deltas, AppendDelta(nil, &Delta{Time: i, Cells: agg.AppendCollect(nil, values[i:])}))
	}
	op := &Session{Aggregate: Aggregate{Merge: merge, Update: mergeInto(merge)}, Gap: 5}
	k := newHotKey(t, op, txstate.CurrentSemantics)
	want := agg.AppendCollect(nil, values)
	if out := k.run(0, deltas); len(out) != 1 || !strings.HasSuffix(out[0], string(want)) {
		t.Errorf("the session is %q", out)
	}
	if merged > 2*len(want) {
		t.Errorf("%d bytes were merged for a list of %d", merged, len(want))
	}
}
