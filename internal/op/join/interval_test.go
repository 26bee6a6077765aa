package join

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// joinWorld runs an Interval on one key.
type joinWorld struct {
	t    *rapid.T
	op   Interval
	kept []byte
	sent []string
}

func (w *joinWorld) run(now int64, deltas ...[]byte) {
	op := w.op // what it knows lies in the state
	if len(deltas) == 0 && (w.kept == nil || op.Wake(w.kept) > now) {
		return
	}
	c := &plan.KeyContext{Index: new(index.Index), Batch: &batch.Batch{}, Now: now, Cutoff: math.MinInt64, Emit: func(b []byte) error {
		j, err := ReadMatch(b)
		if err != nil {
			return err
		}
		w.sent = append(w.sent, fmt.Sprintf("%q %q at %d", j.Rows[0], j.Rows[1], j.Time))
		return nil
	}}
	val, keep, err := op.Key(c, []byte("k"), w.kept, deltas)
	if err != nil {
		w.t.Fatalf("%v", err)
	}
	w.kept = nil
	if !keep {
		return
	}
	w.kept = slices.Clone(val)
	if wake := op.Wake(val); wake <= now {
		w.t.Fatalf("at %d it wants to be woken at %d", now, wake)
	}
}

// However rows that aren't late are cut into batches, those meet that lie near each other, and the others are told of once none can come
// any more, not before.
func TestJoinAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &joinWorld{t: t, op: Interval{
			Within: rapid.Int64Range(0, 6).Draw(t, "within"), Pairs: rapid.Bool().Draw(t, "pairs"),
			Alone: [2]bool{rapid.Bool().Draw(t, "alone 0"), rapid.Bool().Draw(t, "alone 1")},
		}}
		// matches takes the times of sides 0 and 1.
		matches := func(a, b int64) bool { return max(a-b, b-a) <= w.op.Within }
		switch rapid.IntRange(0, 2).Draw(t, "mode") {
		case 1:
			lower := rapid.Int64Range(-6, 6).Draw(t, "lower")
			upper := rapid.Int64Range(lower, 6).Draw(t, "upper")
			w.op.Between = &Bounds{lower, upper}
			matches = func(a, b int64) bool { return a+lower <= b && b <= a+upper }
		case 2:
			size := rapid.Int64Range(1, 7).Draw(t, "size")
			offset := rapid.Int64Range(0, size-1).Draw(t, "offset")
			w.op.Window = new(window.Tumbling(time.Duration(size)).Offset(time.Duration(offset)))
			matches = func(a, b int64) bool { return (a+size-offset)/size == (b+size-offset)/size }
		}
		type row struct {
			side int
			time int64
			text string
		}
		meets := func(r row, at int64) bool {
			return r.side == 0 && matches(r.time, at) || r.side == 1 && matches(at, r.time)
		}
		deadline := func(r row) int64 {
			at := r.time + 7
			for at > r.time && !meets(r, at) {
				at--
			}
			return at
		}
		var rows []row
		now := int64(math.MinInt64)
		alone := func(before int64) (all []string) {
			for _, r := range rows {
				if !w.op.Alone[r.side] || deadline(r) >= before {
					continue
				}
				if slices.ContainsFunc(rows, func(s row) bool { return s.side != r.side && meets(r, s.time) }) {
					continue
				}
				texts := [2]string{}
				texts[r.side] = r.text
				all = append(all, fmt.Sprintf("%q %q at %d", texts[0], texts[1], deadline(r)))
			}
			return all
		}
		for n := range rapid.IntRange(1, 6).Draw(t, "batches") {
			var deltas [][]byte
			for i := range rapid.IntRange(0, 5).Draw(t, "rows") {
				r := row{side: rapid.IntRange(0, 1).Draw(t, "side"), text: fmt.Sprintf("%d.%d", n, i)}
				r.time = rapid.Int64Range(max(now, 0), max(now, 0)+10).Draw(t, "time")
				rows = append(rows, r)
				deltas = append(deltas, AppendDelta(nil, r.side, r.time, nil, []byte(r.text)))
			}
			w.run(now, deltas...)
			var got []string
			for _, s := range w.sent {
				if strings.Contains(s, `""`) {
					got = append(got, s)
				}
			}
			want := alone(now)
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Fatalf("alone by %d: %q, want %q", now, got, want)
			}
			now = max(now, 0) + rapid.Int64Range(0, 5).Draw(t, "step")
		}
		w.run(1000)
		if w.kept != nil {
			t.Fatalf("rows still wait: %x", w.kept)
		}
		want := alone(1000)
		for _, r := range rows {
			for _, s := range rows {
				if w.op.Pairs && r.side == 0 && s.side == 1 && matches(r.time, s.time) {
					want = append(want, fmt.Sprintf("%q %q at %d", r.text, s.text, max(r.time, s.time)))
				}
			}
		}
		slices.Sort(w.sent)
		slices.Sort(want)
		if !slices.Equal(w.sent, want) {
			t.Fatalf("sent %q, want %q", w.sent, want)
		}
	})
}

// A join without pairs keeps no row that has met another, and one of those of a time that can only be met.
func TestJoinForgetsWhatItDoesNotNeed(t *testing.T) {
	op := Interval{Within: 5, Alone: [2]bool{true, false}}
	c := &plan.KeyContext{Index: new(index.Index), Batch: &batch.Batch{}, Now: 0, Emit: func([]byte) error { return nil }}
	val, keep, err := op.Key(c, nil, nil, [][]byte{
		AppendDelta(nil, 0, 10, nil, []byte("met")), AppendDelta(nil, 1, 12, nil, nil), AppendDelta(nil, 1, 12, nil, nil), AppendDelta(nil, 0, 30, nil, []byte("waits")),
	})
	if err != nil || !keep {
		t.Fatal(keep, err)
	}
	if err := op.load(val); err != nil {
		t.Fatal(err)
	}
	if len(op.kept) != 2 || op.kept[0].side != 1 || string(op.kept[1].wire) != "waits" {
		t.Errorf("kept: %+v", op.kept)
	}
}

func TestAConditionThatCanFailSeesTheSamePairsInAnyBatches(t *testing.T) {
	left := AppendDelta(nil, 0, 10, nil, []byte("left"))
	first := AppendDelta(nil, 1, 11, nil, []byte("first"))
	second := AppendDelta(nil, 1, 12, nil, []byte("second"))
	for name, c := range map[string]struct {
		batches [][][]byte
		safe    bool
		want    []string
	}{
		"cannot fail": {batches: [][][]byte{{left, first}, {second}}, safe: true, want: []string{"first"}},
		"one batch":   {batches: [][][]byte{{left, first, second}}, want: []string{"first", "second"}},
		"two batches": {batches: [][][]byte{{left, first}, {second}}, want: []string{"first", "second"}},
	} {
		var tested []string
		op := Interval{Within: 5, Alone: [2]bool{true, false}, ConditionCanFail: !c.safe}
		op.condition = func(_ *plan.KeyContext, _, right []byte, _ int64) (bool, error) {
			tested = append(tested, string(right))
			return true, nil
		}
		var kept []byte
		for _, deltas := range c.batches {
			val, _, err := op.Key(&plan.KeyContext{Index: new(index.Index)}, nil, kept, deltas)
			if err != nil {
				t.Fatal(err)
			}
			kept = slices.Clone(val)
		}
		if !slices.Equal(tested, c.want) {
			t.Errorf("%s: the left row is tested with %q, want %q", name, tested, c.want)
		}
	}
}

// What lies in a store may be damaged: it is an error, and no panic.
func TestJoinOfDamagedRows(t *testing.T) {
	op := Interval{Within: 5, Pairs: true}
	c := &plan.KeyContext{Index: new(index.Index), Batch: &batch.Batch{}, Emit: func([]byte) error { return nil }}
	val, _, err := op.Key(c, nil, nil, [][]byte{AppendDelta(nil, 0, 10, nil, []byte("row"))})
	if err != nil {
		t.Fatal(err)
	}
	val = slices.Clone(val)
	for n := 1; n < len(val); n++ {
		if _, _, err := op.Key(c, nil, val[:n], nil); err == nil {
			t.Errorf("%d of %d bytes were taken", n, len(val))
		}
		op.Wake(val[:n])
	}
	for _, b := range [][]byte{{}, {0}, {4, 0}, {9}} {
		if _, _, err := op.Key(c, nil, nil, [][]byte{b}); err == nil {
			t.Errorf("delta %x was taken", b)
		}
	}
	for _, b := range [][]byte{{}, {3}, {3, 0}, {3, 0, 9}} {
		if _, err := ReadMatch(b); err == nil {
			t.Errorf("row %x was taken", b)
		}
	}
}
