package over

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
)

// Ordered computes an OVER window in any order, over rows that may arrive in any order and be retracted. It emits a Framed
// for each row whose results a batch changes, so a change costs as much as the frames that contain it.
//
// A row is its sort values, the arguments of all functions and its fields, in the row encoding. The arguments and
// fields break ties, and equal rows are numbered from 1.
type Ordered struct {
	plan.HoldsNothing
	values   frameValues
	sortKeys int
	order    rowOrder
	// resumes says that the frame is cumulative, and that a row's aggregates follow from the cells of the row before it.
	// A repair then ends where the changes cancel out. With a horizon, that row may have been forgotten.
	resumes bool

	// rows holds the cells that were emitted for each row. A key is the row followed by its number in 8 bytes.
	rows    opstate.Map
	changed opstate.Marks
	scratch opstate.Scratch // the temporary index of the accumulators, unless the frame is cumulative

	horizon opstate.Horizon
	wake    int64 // with a horizon, the clock at which it passes the last row

	marks opstate.Cursor
	frame slidingFrame

	val, out, position, totals []byte
}

// newOrdered returns an Ordered with one sort value for each element of descending. All aggregates must retract. With a
// Range or a horizon, the first sort value is an ascending timestamp. With a Range, it may be null.
func newOrdered(f Frame, descending []bool, h opstate.Horizon) *Ordered {
	order := rowOrder{descending}
	return &Ordered{
		values: newFrameValues(f), sortKeys: len(descending), order: order, horizon: h,
		resumes: f.Cumulative() && f.sums() && h.Retention == 0,
		rows:    opstate.Map{Order: order}, changed: opstate.Marks{Map: opstate.Map{Order: order}},
	}
}

// KeptInFrame implements accum.Sliding.
func (o *Ordered) KeptInFrame() int64 {
	switch {
	case !slices.ContainsFunc(o.values.accumulators, accum.KeepsValues):
		return 0
	case o.values.Range > 0:
		return math.MaxInt64
	}
	return o.values.Rows
}

type overRow struct {
	key, args, cells []byte
	at               value.Value // the first sort value
}

func numbered(row []byte, n uint64) []byte { return enc.AppendUint64(slices.Clip(row), n) }

func splitNumbered(key []byte) (row []byte, n uint64) {
	return key[:len(key)-8], binary.BigEndian.Uint64(key[len(key)-8:])
}

// rowOrder orders numbered rows.
type rowOrder struct{ rows opstate.ByValues }

func (o rowOrder) Compare(a, b []byte) int {
	x, m := splitNumbered(a)
	y, n := splitNumbered(b)
	return cmp.Or(o.rows.Compare(x, y), cmp.Compare(m, n))
}

func (o rowOrder) AppendSortKey(dst, key []byte) []byte {
	row, _ := splitNumbered(key)
	return o.rows.AppendSortKey(dst, row)
}

// Key implements plan.Operator.
func (o *Ordered) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	o.changed.Restart(c.Index)
	defer o.changed.Restart(c.Index)
	defer o.scratch.Restart(c.Index)
	if err = o.load(c, old); err == nil {
		err = o.apply(c, key)
	}
	if err == nil {
		err = o.repairAll(c)
	}
	if err == nil && o.horizon.Retention > 0 {
		err = o.forget(c)
	}
	if err != nil {
		return nil, false, accum.Failure(key, "over", err)
	}
	val := o.save()
	return val, !o.rows.Empty(), nil
}

func (o *Ordered) save() []byte {
	o.val = o.val[:0]
	if o.horizon.Retention > 0 {
		o.val = enc.AppendVarint(o.val, o.wake)
	}
	o.val = o.rows.AppendSaved(o.val)
	if o.values.Cumulative() {
		o.val = o.values.save(o.val)
	}
	return o.val
}

// Results implements plan.Enumerating.
func (o *Ordered) Results(c *plan.KeyContext, _, val []byte) error {
	if err := o.load(c, val); err != nil {
		return err
	}
	for e := range o.rows.All() {
		if err := o.emit(c, e.Key, nil, e.Value); err != nil {
			return err
		}
	}
	return nil
}

func (o *Ordered) load(c *plan.KeyContext, old []byte) error {
	o.wake = plan.NoWake
	if old == nil {
		o.rows.Open(c.Index, 0, nil)
		return o.values.load(c.Index, nil)
	}
	r := enc.NewReader(old)
	if o.horizon.Retention > 0 {
		o.wake = r.Varint()
	}
	o.rows.Open(c.Index, 0, r.Bytes())
	if o.values.Cumulative() {
		return cmp.Or(o.values.load(c.Index, r), r.Done())
	}
	return r.Done()
}

// apply makes the changes to the rows, marks them, and emits the deletes.
func (o *Ordered) apply(c *plan.KeyContext, key []byte) error {
	for change := range c.Changes.All() {
		if o.horizon.Retention > 0 {
			at, _, err := value.ViewBinary(change.Row)
			if err != nil {
				return err
			}
			if at.Nanos() < o.horizon.Start(c.Now) {
				o.horizon.Reject(c, key, change, at.Nanos())
				continue
			}
			o.wake = max(o.wake, o.horizon.Passes(opstate.Plus(at.Nanos(), o.values.Range)))
		}
		had := o.count(change.Row)
		has := had + change.Count()
		if has < 0 && o.horizon.Retention == 0 { // otherwise a new source may have lowered the watermark
			return index.ErrNotInserted
		}
		for n := max(min(had, has), 0) + 1; n <= max(had, has); n++ {
			if err := o.change(c, numbered(change.Row, uint64(n)), has < had); err != nil {
				return err
			}
		}
	}
	return nil
}

// change adds or removes one copy of a row.
func (o *Ordered) change(c *plan.KeyContext, key []byte, removes bool) error {
	o.changed.Mark(key)
	if removes {
		cells, _ := o.rows.Get(key)
		o.rows.Delete(key)
		if err := o.emit(c, key, cells, nil); err != nil {
			return err
		}
	} else {
		o.rows.Set(key, nil)
	}
	if !o.values.Cumulative() {
		return nil
	}
	r, err := o.decode(key, nil)
	if err != nil {
		return err
	}
	return o.add(&r, removes)
}

// add moves a row into the frame, or out of it.
func (o *Ordered) add(r *overRow, retract bool) error {
	if o.values.positional {
		o.position = append(o.order.AppendSortKey(o.position[:0], r.key), r.key...)
	}
	return o.values.add(r.args, value.BytesOf(o.position), retract)
}

// count returns how many stored rows equal row.
func (o *Ordered) count(row []byte) int64 {
	if _, exists := o.rows.Get(numbered(row, 1)); !exists { // the scan would step over all deleted rows before it
		return 0
	}
	for e := range o.rows.Before(numbered(row, math.MaxUint64)) {
		if stored, n := splitNumbered(e.Key); bytes.Equal(stored, row) {
			return int64(n)
		}
		break
	}
	return 0
}

func (o *Ordered) decode(key, cells []byte) (r overRow, err error) {
	r.key, r.cells = key, cells
	if o.values.Range > 0 {
		if r.at, _, err = value.ViewBinary(key); err != nil {
			return r, err
		}
	}
	r.args, err = skipValues(key, o.sortKeys)
	return r, err
}

// inRange reports whether the frame is a Range and the frame of row later reaches back to row earlier.
func (o *Ordered) inRange(earlier, later *overRow) bool {
	switch {
	case o.values.Range == 0:
		return false
	case earlier.at.IsNull() || later.at.IsNull():
		return later.at.IsNull()
	}
	return !earlier.at.Time().Before(later.at.Time().Add(-time.Duration(o.values.Range)))
}

// peers reports whether the frame is a Range and two rows have the same time, and so the same frame.
func (o *Ordered) peers(a, b *overRow) bool {
	return o.values.Range > 0 && value.Compare(a.at, b.at) == 0
}

// reach returns how many rows after a row depend on it, apart from those in its Range.
func (o *Ordered) reach() int64 { return max(o.values.Rows-1, o.values.maxLag) }

// forget removes the rows that no frame within the horizon has. A cumulative frame keeps them in its accumulators.
func (o *Ordered) forget(c *plan.KeyContext) error {
	now := c.Now
	if o.wake <= now {
		o.wake = plan.NoWake
	}
	if e, ok := o.rows.Front(); !ok || o.isWithinHorizon(e.Key, now) {
		return nil
	}
	first := overRow{at: value.TimeOf(o.horizon.Start(now))}
	first.key = numbered(value.AppendBinary(nil, first.at), 0)
	needed, kept := o.reach(), first.key
	if o.values.Cumulative() {
		needed = max(needed, 1) // a key without rows has no value
	}
	for e := range o.rows.Before(first.key) {
		r, err := o.decode(e.Key, nil)
		if err != nil {
			return err
		}
		needed--
		if needed < 0 && !o.inRange(&r, &first) {
			break
		}
		kept = e.Key
	}
	for e, ok := o.rows.Front(); ok && o.order.Compare(e.Key, kept) < 0; e, ok = o.rows.Front() {
		o.rows.Delete(e.Key)
		f := Framed{Final: true}
		f.Row, f.Number = splitNumbered(e.Key)
		o.out = f.append(o.out[:0])
		if err := c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}

// isWithinHorizon reports whether a row can change.
func (o *Ordered) isWithinHorizon(row []byte, now int64) bool {
	at, _, err := value.ViewBinary(row)
	return err == nil && at.Nanos() >= o.horizon.Start(now)
}

// emit replaces the results of a row. was is empty for a new row, and cells is nil for a deleted one.
func (o *Ordered) emit(c *plan.KeyContext, key, was, cells []byte) error {
	f := Framed{Cells: was}
	f.Row, f.Number = splitNumbered(key)
	if len(was) > 0 && c.Retract != nil {
		o.out = f.append(o.out[:0])
		if err := c.Retract(o.out); err != nil {
			return err
		}
	}
	f.Deleted, f.Cells = cells == nil, cells
	o.out = f.append(o.out[:0])
	return c.Emit(o.out)
}

// Wake implements plan.Operator.
func (o *Ordered) Wake(val []byte) int64 {
	if o.horizon.Retention == 0 {
		return plan.NoWake
	}
	return opstate.WakeAt(enc.NewReader(val).Varint())
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *Ordered) DescribeRetention() (waiting, output string) {
	if o.horizon.Retention > 0 {
		return o.horizon.DescribeRetention(), ""
	}
	return "all rows, until they are retracted", ""
}

// Grows implements plan.Growing.
func (o *Ordered) Grows(keyed bool) string {
	switch {
	case o.horizon.Retention == 0:
		return updating.GrowsWithRows
	case o.values.Cumulative():
		return accum.Growth(o.values.Functions, keyed)
	}
	return plan.GrowsWithKeys(keyed && o.reach() > 0)
}
