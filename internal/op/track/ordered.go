package track

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// ordered is the operator for comparisons with bounds. It keeps each row once for each comparison, in the order of the
// compared value.
//
// A batch applies its retractions under the old bounds, then moves the bounds, and applies its inserts under the new
// ones. So a row that changes in the batch is not also replaced for crossing a bound.
type ordered struct {
	plan.HoldsNothing
	emitter
	tests []*comparison

	// These belong to the current key.
	wake    int64
	awaited []byte // the nearest cells of all tests, for which wake has been computed
	entries int64  // the sum of the weights in the index
	unused  uint64 // the next number for a row that is not stored

	cells                [][]byte // the cells of the current row
	entry, nearest, val  []byte
	outcomes, oldOutcome []byte
}

func newOrdered(s Settings) *ordered {
	o := &ordered{emitter: emitter{Settings: s}}
	for _, test := range s.Tests {
		o.tests = append(o.tests, newComparison(test, s))
	}
	return o
}

// Key implements plan.Operator.
func (o *ordered) Key(c *plan.KeyContext, _, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if err := o.load(c, old); err != nil {
		return nil, false, err
	}
	for _, step := range [...]func() error{o.retractAll, o.findBounds, o.moveBounds, o.settle, o.insertAll} {
		if err := step(); err != nil {
			return nil, false, err
		}
	}
	if o.FollowsClock {
		o.setTimer()
	}
	// The numbers of results stay unique only if a settled cell is never stored again.
	return o.save(), o.entries > 0 || !o.FollowsClock || o.Forgets && o.Identifies, nil
}

func (o *ordered) load(c *plan.KeyContext, val []byte) error {
	o.c = c
	o.wake = sqlfunc.Never
	o.awaited = nil
	o.entries = 0
	o.unused = 0
	r := enc.NewReader(val)
	if val != nil {
		o.wake = r.Varint()
		o.awaited = r.Bytes()
		o.entries = r.Varint()
	}
	for i, t := range o.tests {
		t.rows = c.Index.Part(i)
		t.was = nullCell
		t.unstable = index.Span{}
		t.rises = false
		if val != nil {
			t.was, t.unstable = r.Bytes(), index.Span{From: r.Bytes(), To: r.Bytes()}
		}
		t.is = t.was
	}
	if err := r.Done(); err != nil {
		return opstate.Corrupt(err)
	}
	return nil
}

func (o *ordered) save() []byte {
	o.val = enc.AppendVarint(enc.AppendBytes(enc.AppendVarint(o.val[:0], o.wake), o.awaited), o.entries)
	for _, t := range o.tests {
		o.val = enc.AppendBytes(enc.AppendBytes(enc.AppendBytes(o.val, t.is), t.unstable.From), t.unstable.To)
	}
	return o.val
}

// open makes a row the current one, and computes its outcomes under the present bounds.
func (o *ordered) open(row []byte) (err error) {
	if o.cells, err = readCells(o.cells, row, len(o.tests)); err != nil {
		return opstate.Corrupt(err)
	}
	o.outcomes, err = o.appendOutcomes(o.outcomes[:0], func(t *comparison) []byte { return t.is })
	return err
}

func (o *ordered) appendOutcomes(dst []byte, bound func(*comparison) []byte) ([]byte, error) {
	for i, t := range o.tests {
		r, err := t.result(o.cells[i], bound(t))
		if err != nil {
			return nil, opstate.Corrupt(err)
		}
		dst = appendOutcome(dst, r)
	}
	return dst, nil
}

// entryOf returns the entry of the current row in the part of test i.
func (o *ordered) entryOf(i int, row []byte) []byte {
	o.entry = append(append(o.entry[:0], o.cells[i]...), row...)
	return o.entry
}

func (o *ordered) retractAll() error {
	for change := range o.c.Changes.All() {
		if change.Row[0] != 0 || !change.Retracts() {
			continue
		}
		if err := o.open(change.Row); err != nil {
			return err
		}
		left := o.tests[0].rows.Weight(o.entryOf(0, change.Row)) + change.Weight
		if left < 0 {
			return index.ErrNotInserted
		}
		for i, t := range o.tests {
			t.rows.SetWeight(o.entryOf(i, change.Row), left)
			o.entries += change.Weight
		}
		if err := o.remove(copies{change.Row, uint64(left) + 1, -change.Weight}, o.outcomes); err != nil {
			return err
		}
	}
	return nil
}

// findBounds sets the new bounds. Those of a subquery without a row are null.
func (o *ordered) findBounds() error {
	if o.FollowsClock {
		for _, t := range o.tests {
			t.is = appendCell(nil, t.forecast.At(o.c.Now))
		}
		return nil
	}
	var bounds [][]byte
	for change := range o.c.Changes.All() {
		var err error
		switch {
		case change.Row[0] == 0:
		case !change.Retracts():
			bounds, err = readCells(nil, slices.Clone(change.Row), len(o.tests))
		case bounds == nil:
			bounds = slices.Repeat([][]byte{nullCell}, len(o.tests))
		}
		if err != nil {
			return opstate.Corrupt(err)
		}
	}
	for i, bound := range bounds {
		o.tests[i].is = bound
	}
	return nil
}

// moveBounds replaces the results of the rows that a bound has crossed.
func (o *ordered) moveBounds() error {
	for i, t := range o.tests {
		for _, crossed := range t.crossed() {
			if err := o.scan(t, crossed, func(rows copies) error { return o.cross(i, rows) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// cross replaces the results of the current row, unless a test before test i has already found it.
func (o *ordered) cross(i int, rows copies) (err error) {
	for earlier, t := range o.tests[:i] {
		if t.flipped(o.cells[earlier]) {
			return nil
		}
	}
	if o.oldOutcome, err = o.appendOutcomes(o.oldOutcome[:0], func(t *comparison) []byte { return t.was }); err != nil {
		return err
	}
	return o.replace(rows, o.oldOutcome, o.outcomes)
}

// scan opens each row whose cell for a test is in a range, and calls f with it.
func (o *ordered) scan(t *comparison, cells index.Span, f func(copies) error) error {
	for entry, weight := range t.rows.Within(cells) {
		_, row, err := splitEntry(entry)
		if err != nil {
			return opstate.Corrupt(err)
		}
		if err := o.open(row); err != nil {
			return err
		}
		if err := f(copies{row, 1, index.Weight(weight)}); err != nil {
			return err
		}
	}
	return nil
}

// settle finds out which cells the bounds can no longer reach, and forgets their entries if it may.
func (o *ordered) settle() error {
	if !o.FollowsClock {
		return nil
	}
	for _, t := range o.tests {
		settled := t.settle(o.c.Now)
		if !o.Forgets || o.entries == 0 {
			continue
		}
		for _, cells := range settled {
			if err := o.scan(t, cells, func(rows copies) error { return o.forget(t, rows) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// forget deletes the entry of the current row for a test that has settled. If the row can never match, it also deletes
// its other entries and its results.
func (o *ordered) forget(settled *comparison, rows copies) error {
	hopeless, final := o.neverMatches(), true
	for i, t := range o.tests {
		followed := !t.isSettled(o.cells[i])
		if t == settled || followed && hopeless {
			t.rows.Delete(o.entryOf(i, rows.row))
			o.entries -= rows.n
		} else if followed {
			final = false
		}
	}
	switch {
	case hopeless:
		return o.remove(rows, o.outcomes)
	case final:
		return o.announce(Final, rows)
	}
	return nil
}

// neverMatches reports whether a required test can never hold for the current row.
func (o *ordered) neverMatches() bool {
	for i, t := range o.tests[:o.Required] {
		if t.neverHolds(o.cells[i]) {
			return true
		}
	}
	return false
}

func (o *ordered) insertAll() error {
	for change := range o.c.Changes.All() {
		if change.Row[0] != 0 || change.Retracts() {
			continue
		}
		if err := o.add(copies{change.Row, 1, change.Count()}); err != nil {
			return err
		}
	}
	return nil
}

func (o *ordered) add(rows copies) error {
	if err := o.open(rows.row); err != nil {
		return err
	}
	if o.neverMatches() {
		return nil
	}
	stored := false
	for i, t := range o.tests {
		if t.isSettled(o.cells[i]) {
			continue
		}
		entry := o.entryOf(i, rows.row)
		if o.Identifies && !stored {
			rows.first += uint64(t.rows.Weight(entry))
		}
		t.rows.Add(entry, rows.n)
		o.entries, stored = o.entries+rows.n, true
	}
	if stored || !o.Identifies {
		return o.insert(rows, o.outcomes)
	}
	if o.unused == 0 {
		o.unused = o.unusedNumber()
	}
	rows.first, o.unused = o.unused, o.unused+uint64(rows.n)
	if err := o.insert(rows, o.outcomes); err != nil {
		return err
	}
	return o.announce(Final, rows)
}

// setTimer finds the next crossing. A timer that has not fired is still right if the nearest rows are the same.
func (o *ordered) setTimer() {
	o.nearest = o.nearest[:0]
	for _, t := range o.tests {
		t.findNearest()
		o.nearest = enc.AppendList(o.nearest, t.nearest, func(dst, cell []byte) []byte { return append(dst, cell...) })
	}
	if o.wake > o.c.Now && bytes.Equal(o.nearest, o.awaited) {
		return
	}
	o.wake, o.awaited = sqlfunc.Never, o.nearest
	for _, t := range o.tests {
		o.wake = min(o.wake, t.nextCrossing(o.c.Now))
	}
}

// Wake implements plan.Operator.
func (*ordered) Wake(val []byte) int64 { return wakeOf(val) }

// Results implements plan.Enumerating. It lacks the rows that have been forgotten.
func (o *ordered) Results(c *plan.KeyContext, _, val []byte) error {
	if err := o.load(c, val); err != nil {
		return err
	}
	return o.scan(o.tests[0], index.Span{}, func(rows copies) error { return o.insert(rows, o.outcomes) })
}
