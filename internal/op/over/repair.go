package over

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// slidingFrame is the position of an Ordered that recomputes consecutive rows. Only a few rows around each cursor are in
// memory, however many there are. Rows are numbered from the first that the cursors start at.
type slidingFrame struct {
	// The accumulators hold the rows from oldest to before next. row is the one whose results are computed.
	oldest, row, next opstate.Cursor
	left, at, entered int64    // the numbers of those rows
	earlier           [][]byte // for lag: the arguments of the latest rows, by their numbers modulo the longest lag
}

// repairAll recomputes the rows that the marks affect. The accumulators of a cumulative frame hold all rows of the key,
// before and afterwards.
func (o *Ordered) repairAll(c *plan.KeyContext) error {
	if o.resumes {
		o.totals = o.values.save(o.totals[:0])
	}
	for o.marks.Seek(&o.changed.Map, nil); o.marks.Valid(); {
		if err := o.repair(c, o.marks.Entry().Key); err != nil {
			return err
		}
	}
	if o.resumes {
		return o.values.load(c.Index, enc.NewReader(o.totals))
	}
	return nil
}

// repair recomputes the consecutive rows that the first mark affects, together with those of the next marks if their
// effects touch. It passes those marks.
func (o *Ordered) repair(c *plan.KeyContext, mark []byte) error {
	last, err := o.decode(mark, nil) // the latest mark that has been passed
	if err != nil {
		return err
	}
	skipped, err := o.rewind(c, &last)
	if err != nil {
		return err
	}
	var previous overRow
	var distance int64 // how far the current row is from the last change
	for f := &o.frame; f.row.Valid(); f.row.Next() {
		r, err := o.decode(f.row.Entry().Key, f.row.Entry().Value)
		for distance++; err == nil && o.marks.Valid() && o.order.Compare(o.marks.Entry().Key, r.key) <= 0; o.marks.Next() {
			mark, distance = nil, 1
			if bytes.Equal(o.marks.Entry().Key, r.key) {
				distance = 0
			}
			last, err = o.decode(o.marks.Entry().Key, nil)
		}
		if err != nil {
			return err
		}
		beyondReach := mark == nil && distance > o.reach()
		unaffected := beyondReach && !o.values.Cumulative() && !o.inRange(&last, &r)
		if unaffected && (f.at == skipped || !o.peers(&previous, &r)) {
			return nil
		}
		if f.at >= skipped {
			changed, err := o.publish(c, &r)
			if err != nil {
				return err
			}
			if o.resumes && beyondReach && !changed { // no row changes before the next mark
				return nil
			}
		}
		f.remember(r.args, o.values.maxLag)
		previous = r
	}
	o.marks = opstate.Cursor{}
	return nil
}

// rewind moves the frame to the first row that is needed to recompute the rows which a change affects. It returns how many
// rows precede those.
func (o *Ordered) rewind(c *plan.KeyContext, change *overRow) (skipped int64, _ error) {
	start := change.key
	var preceding []byte // the cells of the row before the change
	for e := range o.rows.Before(change.key) {
		if preceding == nil {
			preceding = e.Value
		}
		r, err := o.decode(e.Key, nil)
		if err != nil {
			return 0, err
		}
		if !o.peers(&r, change) {
			if skipped >= o.reach() && !o.inRange(&r, change) {
				break
			}
			skipped++
		}
		start = e.Key
	}
	f := &o.frame
	f.left = 0
	f.at = 0
	f.entered = 0
	f.earlier = f.earlier[:0]
	f.row.Seek(&o.rows, start)
	if !o.values.Cumulative() {
		f.oldest.Seek(&o.rows, start)
		f.next.Seek(&o.rows, start)
		o.scratch.Restart(c.Index)
		return skipped, o.values.load(&o.scratch.Index, nil)
	}
	f.next.Seek(&o.rows, change.key)
	f.entered = skipped
	if o.resumes {
		return skipped, o.values.resume(preceding)
	}
	// The accumulators hold all rows of the key, and will again after its last row.
	for e := range o.rows.From(change.key) {
		r, err := o.decode(e.Key, nil)
		if err == nil {
			err = o.add(&r, true)
		}
		if err != nil {
			return 0, err
		}
	}
	return skipped, nil
}

// remember keeps the arguments of the current row for the next n rows, and moves on to the next number.
func (f *slidingFrame) remember(args []byte, n int64) {
	if f.at < n {
		f.earlier = append(f.earlier, args)
	} else if n > 0 {
		f.earlier[f.at%n] = args
	}
	f.at++
}

// slide makes the accumulators hold the frame of the current row.
func (o *Ordered) slide(current *overRow) error {
	f, v := &o.frame, &o.values
	for ; f.next.Valid(); f.next.Next() {
		r, err := o.decode(f.next.Entry().Key, nil)
		if err == nil && f.entered > f.at && !o.peers(current, &r) {
			break
		}
		f.entered++
		if err == nil {
			err = o.add(&r, false)
		}
		if err != nil {
			return err
		}
	}
	for ; !v.Cumulative(); f.oldest.Next() {
		r, err := o.decode(f.oldest.Entry().Key, nil)
		if err == nil && (f.at-f.left < v.Rows || o.inRange(&r, current)) {
			break
		}
		f.left++
		if err == nil {
			err = o.add(&r, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// publish stores and emits the results of the current row, unless they are unchanged.
func (o *Ordered) publish(c *plan.KeyContext, r *overRow) (changed bool, _ error) {
	if err := o.slide(r); err != nil {
		return false, err
	}
	f := &o.frame
	cells, err := o.values.appendCells(nil, func(n int64) []byte {
		if n > f.at {
			return nil
		}
		return f.earlier[(f.at-n)%o.values.maxLag]
	})
	if err != nil || bytes.Equal(cells, r.cells) {
		return false, err
	}
	o.rows.Set(r.key, cells)
	return true, o.emit(c, r.key, r.cells, cells)
}
