package sliding

import (
	"bytes"
	"cmp"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// result is a count and a maximum, of which only the first can be cancelled.
type result struct{ count, most int64 }

func (r result) with(other result) result {
	return result{r.count + other.count, max(r.most, other.most)}
}

func (r result) cells() []byte {
	return value.AppendBinary(append(aggcell.AppendCount(nil, r.count), byte(aggcell.TagMax)), value.IntOf(r.most))
}

type fataler interface {
	Fatalf(format string, args ...any)
}

func resultOf(t fataler, cells []byte) result {
	values, err := aggcell.Results(nil, cells)
	if err != nil {
		t.Fatalf("cells %x: %v", cells, err)
	}
	return result{values[0].Int(), values[1].Int()}
}

// group runs the operator on one key, as the executor does.
type group struct {
	t       fataler
	layout  *state.Window
	op      *operator
	key     []byte
	val     []byte
	index   indextest.Store
	emitted map[int64]result
	moved   int // the bytes of the values that have been written
}

func newGroup(t fataler, layout *state.Window, name int64) *group {
	return &group{
		t: t, layout: layout, op: newOperator(Number(layout)), key: value.AppendKeyInt(nil, name), emitted: map[int64]result{},
	}
}

func (g *group) run(now int64, deltas ...delta) {
	if len(deltas) == 0 && (g.val == nil || g.op.Wake(g.val) > now) {
		return
	}
	c := &plan.KeyContext{Now: now, Index: g.index.Index()}
	c.Index.Select(0, g.key)
	c.Emit = func(row []byte) error {
		r := enc.NewReader(row)
		number := r.Varint()
		if g.op.windows.End(number) > now && number >= g.op.next {
			g.t.Fatalf("window %d is emitted before it has closed", number)
		}
		g.emitted[number] = g.emitted[number].with(resultOf(g.t, r.Rest()))
		return nil
	}
	var encoded [][]byte
	for _, d := range deltas {
		encoded = append(encoded, d.append(nil))
	}
	val, keep, err := g.op.Key(c, g.key, g.val, encoded)
	if err = cmp.Or(c.Index.Err(), err); err != nil {
		g.t.Fatalf("at %d: %v", now, err)
	}
	g.index.Commit(c.Index.Writes())
	g.val = nil
	if keep {
		g.val = bytes.Clone(val)
		g.moved += len(val)
	}
	if keep && g.op.Wake(g.val) <= now {
		g.t.Fatalf("at %d, the timer is due at %d", now, g.op.Wake(g.val))
	}
}

// withOpenRows returns the emitted windows, and those that the stored rows hold.
func (g *group) withOpenRows() map[int64]result {
	all := maps.Clone(g.emitted)
	if g.val == nil {
		return all
	}
	row := plan.StoredRow{Key: g.key, Value: g.val, Shards: 1, Cursor: func() index.Cursor { return &g.index }}
	err := OpenRows(g.layout, row, func(key, cells []byte) error {
		number, _, err := g.op.windows.CutRowKey(key)
		all[number] = all[number].with(resultOf(g.t, cells))
		return err
	})
	if err != nil {
		g.t.Fatalf("the open rows: %v", err)
	}
	return all
}

// The model adds each row to each of its open windows. Rows may be late or far ahead, and the watermark may fall.
func TestWindowsEqualThoseOfAddingEachRow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		layout := drawLayout(t)
		g := newGroup(t, layout, rapid.Int64().Draw(t, "group"))
		w, want := g.op.windows, map[int64]result{}
		now := -150 * milli
		for range rapid.IntRange(1, 60).Draw(t, "batches") {
			now += rapid.SampledFrom([]int64{0, 1, 1, 2, 3, 7, 7, 40, 150, -20}).Draw(t, "advance") * milli
			var deltas []delta
			add := func(span Span, r result, inverse []byte) {
				deltas = append(deltas, delta{span, r.cells(), inverse})
				for number := span.From; number < span.To; number++ {
					want[number] = want[number].with(r)
				}
			}
			for _, ahead := range rapid.SliceOfN(rapid.Int64Range(-60, 200), 0, 8).Draw(t, "rows") {
				span := w.Of(now + ahead*milli)
				span.From = max(span.From, w.FirstOpen(now))
				if span.IsEmpty() {
					continue
				}
				add(span, result{1, rapid.Int64Range(1, 1000).Draw(t, "value")}, nil)
				if rapid.Bool().Draw(t, "has a distinct value") {
					span.From = rapid.Int64Range(span.From, span.To-1).Draw(t, "from")
					span.To = rapid.Int64Range(span.From+1, span.To).Draw(t, "to")
					add(span, result{count: 100}, result{count: -100}.cells())
				}
			}
			g.run(now, deltas...)
			for number, r := range want {
				if w.End(number) <= now && g.emitted[number] != r {
					t.Fatalf("at %d, window %d has %v, want %v", now, number, g.emitted[number], r)
				}
			}
		}
		if got := g.withOpenRows(); !maps.Equal(got, want) {
			t.Fatalf("with the open rows, the windows are\n%v, want\n%v", got, want)
		}
		g.run(now + 3000*milli)
		if !maps.Equal(g.emitted, want) {
			t.Fatalf("the windows are\n%v, want\n%v", g.emitted, want)
		}
		if g.val != nil || g.index.Len() > 0 {
			t.Fatalf("a value of %d bytes and %d rows of the index are left", len(g.val), g.index.Len())
		}
	})
}

func TestASlideCostsTheSameInLongerWindows(t *testing.T) {
	const slides = 3000
	bytesMoved := func(windows int64) int {
		g := newGroup(t, &state.Window{Size: windows * milli, Slide: milli}, 1)
		for now := int64(0); now < slides*milli; now += milli {
			g.run(now, delta{span: g.op.windows.Of(now), cells: result{1, 1}.cells()})
		}
		return g.moved + g.index.Moved
	}
	if hour, day := bytesMoved(60), bytesMoved(1440); day > hour*5/4 {
		t.Errorf("the operator moves %d bytes with 1,440 windows for each row, and %d with 60", day, hour)
	}
}

// A task that is short of memory sends its groups in several deltas, which also cuts the counts of distinct values.
func TestTheStoredValueDoesNotDependOnTheDeltas(t *testing.T) {
	layout := &state.Window{Size: 12 * milli, Slide: milli}
	rows := func(count int64) delta { return delta{span: Span{5, 17}, cells: result{count, 7}.cells()} }
	counts := func(from, to int64) delta {
		return delta{Span{from, to}, result{count: 1}.cells(), result{count: -1}.cells()}
	}
	whole, cut := newGroup(t, layout, 1), newGroup(t, layout, 1)
	whole.run(0, rows(3), counts(5, 17))
	cut.run(0, rows(1), rows(2), counts(9, 17), counts(5, 7), counts(7, 9))
	for now := int64(0); whole.val != nil; now += milli {
		if !bytes.Equal(whole.val, cut.val) {
			t.Fatalf("at %d, the values are %x and %x", now, whole.val, cut.val)
		}
		whole.run(now)
		cut.run(now)
	}
	if len(cut.emitted) != 12 {
		t.Errorf("%d windows are emitted, want 12", len(cut.emitted))
	}
}
