package aggregate

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
)

// countWindows is the operator of a Retracting with count windows. A row is one value, its position, followed by the
// arguments. The current rows of a key are numbered in the order of these values, so no window is ever final.
//
// A change recomputes the windows that contain its row. If it adds or removes a row, the later rows move, and their
// windows are recomputed too. One group slides through consecutive windows, so each row is added once.
type countWindows struct {
	plan.HoldsNothing
	opstate.NoTimers
	keyedwindow.Output
	size, every int64
	first       int64 // see keyedwindow.FirstStart
	onlyFull    bool

	c       *plan.KeyContext
	key     []byte
	rows    opstate.Map // maps each row to its place
	changed opstate.Marks
	// had and has count the rows before and after the batch. The windows before the start next are up to date.
	had, has, next int64

	group       *aggregate
	frame       countFrame      // the range of rows that group currently aggregates
	scratch     opstate.Scratch // the temporary index that group uses
	marks, scan opstate.Cursor
	val         []byte
}

// KeptInFrame implements accum.Sliding.
func (o *countWindows) KeptInFrame() int64 {
	if !slices.ContainsFunc(o.group.accumulators, accum.KeepsValues) {
		return 0
	}
	return o.size
}

// place holds the consecutive row numbers of a row's copies: the first number, and how many there are.
type place struct{ first, copies int64 }

func placeOf(b []byte) place {
	r := enc.NewReader(b)
	return place{r.Varint(), r.Varint()}
}

func (o *countWindows) setPlace(row []byte, p place) {
	o.val = enc.AppendVarint(enc.AppendVarint(o.val[:0], p.first), p.copies)
	o.rows.Set(row, o.val)
}

// Key implements plan.Operator.
func (o *countWindows) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	r := enc.NewReader(old)
	o.c = c
	o.key = key
	o.had = 0
	o.next = o.first
	if old != nil {
		o.had = r.Varint()
	}
	o.rows.Open(c.Index, 0, r.Rest())
	o.changed.Restart(c.Index)
	defer o.changed.Restart(c.Index)
	defer o.scratch.Restart(c.Index)
	err = o.apply()
	for o.marks.Seek(&o.changed.Map, nil); err == nil && o.marks.Valid(); {
		first := o.marks.Entry().Key
		from, to := o.renumber(first)
		err = o.recompute(first, from, to)
	}
	if err != nil {
		return nil, false, accum.Failure(key, "aggregate", err)
	}
	o.val = o.rows.Save(enc.AppendVarint(o.val[:0], o.has))
	return o.val, o.has > 0, nil
}

func (o *countWindows) apply() error {
	o.has = o.had
	for change := range o.c.Changes.All() {
		var p place
		if b, ok := o.rows.Get(change.Row); ok {
			p = placeOf(b)
		}
		p.copies += change.Count()
		switch {
		case p.copies < 0:
			return index.ErrNotInserted
		case p.copies == 0:
			o.rows.Delete(change.Row)
		default:
			o.setPlace(change.Row, p)
		}
		o.has += change.Count()
		o.changed.Mark(change.Row)
	}
	return nil
}

// renumber assigns new numbers to the rows, starting at the changed row first. It stops at an unchanged row whose
// number stays the same, and advances o.marks past the changes that it has covered. It returns the range of the numbers
// whose rows may have changed.
func (o *countWindows) renumber(first []byte) (from, to int64) {
	if e, ok := o.rows.Preceding(first); ok {
		p := placeOf(e.Value)
		from = p.first + p.copies
	}
	to = from
	for o.scan.Seek(&o.rows, first); o.scan.Valid(); o.scan.Next() {
		e, changed := o.scan.Entry(), false
		for ; o.marks.Valid() && o.rows.Order.Compare(o.marks.Entry().Key, e.Key) <= 0; o.marks.Next() {
			changed = bytes.Equal(o.marks.Entry().Key, e.Key)
		}
		p := placeOf(e.Value)
		if !changed && p.first == to {
			return from, to
		}
		o.setPlace(e.Key, place{to, p.copies})
		to += p.copies
	}
	o.marks = opstate.Cursor{}
	return from, max(o.had, o.has)
}

// recompute updates the windows that have a row in a range of numbers. near is at or before the row with the number from.
func (o *countWindows) recompute(near []byte, from, to int64) error {
	earlier := (max(from-o.size+1-o.first, 0) + o.every - 1) / o.every // the windows that end before the range
	start := max(o.next, o.first+earlier*o.every)
	at := position{near, from}
	for e := range o.rows.Before(near) {
		if at.number <= start {
			break
		}
		at = position{e.Key, placeOf(e.Value).first}
	}
	for o.frame = (countFrame{entering: at}); start < to; start += o.every {
		if err := o.update(start); err != nil {
			return err
		}
	}
	o.next = start
	return nil
}

// position is a key of the rows, and the number of the first row from that key on.
type position struct {
	key    []byte
	number int64
}

// countFrame is the range of row numbers that a group currently aggregates. leaving and entering are positions in the
// rows, at or before start and end respectively.
type countFrame struct {
	start, end        int64
	leaving, entering position
}

// update computes and publishes one window, which is later than the frame.
func (o *countWindows) update(start int64) error {
	row := keyedwindow.Row{Kind: keyedwindow.Merged, Start: max(start, 0), End: start + o.size}
	shown := row.Start + 1
	if o.onlyFull {
		shown = row.End
	}
	if row.Start >= o.has {
		o.c.Output.Delete(o.RowKey(row.Start, row.End, o.key))
	} else {
		if err := o.slide(row.Start, row.End); err != nil {
			return err
		}
		o.c.Output.Put(o.RowKey(row.Start, row.End, o.key), o.group.cells)
	}
	switch {
	case o.has >= shown:
		row.Kind, row.Cells = keyedwindow.Update, o.group.cells
	case o.had < shown:
		return nil
	}
	return o.Send(o.c, row)
}

// slide evaluates o.group for a later range of numbers.
func (o *countWindows) slide(start, end int64) (err error) {
	f := &o.frame
	if start < f.end {
		err = o.addRange(&f.leaving, f.start, start, -1)
	} else {
		o.scratch.Restart(o.c.Index)
		f.leaving = f.entering
		f.end = start
		err = o.group.loadFrom(&o.scratch.Index, nil)
	}
	if err == nil {
		err = o.addRange(&f.entering, f.end, end, 1)
	}
	f.start, f.end = start, end
	if err != nil {
		return err
	}
	return o.group.evaluate(o.key)
}

// addRange inserts or retracts the rows with a range of numbers, and moves at to the last of them. It counts the rows
// itself, because later ones may not be renumbered yet.
func (o *countWindows) addRange(at *position, from, to, sign int64) error {
	number := at.number
	for e := range o.rows.From(at.key) {
		*at = position{e.Key, number}
		_, arguments, err := value.ViewBinary(e.Key)
		after := number + placeOf(e.Value).copies
		if n := min(after, to) - max(number, from); err == nil && n > 0 {
			err = o.group.addRows(o.c, plan.Change{Row: arguments, Weight: sign * n})
		}
		number = after
		if err != nil || number >= to {
			return err
		}
	}
	return nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (*countWindows) DescribeRetention() (waiting, output string) {
	return "all rows, until they are retracted", "as long as the window has rows"
}

// Grows implements plan.Growing.
func (*countWindows) Grows(bool) string { return updating.GrowsWithRows }
