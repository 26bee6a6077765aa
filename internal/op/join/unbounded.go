package join

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/btree"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Unbounded matches the rows of two sides by key, without a time bound.
//
// A row is its side in one byte, followed by its fields. Rows of a side that are equal are numbered from 1. The identity
// of a result is made of its key, its rows and their numbers, so it does not depend on the history of the join.
//
// With a TTL, the fields begin with a stamp (AppendStamp). A row is retracted when the clock of the state is TTL
// past its stamp, and a later retraction of it is ignored.
type Unbounded struct {
	Pairs bool    // emit matching rows together
	Outer [2]bool // the sides whose rows are emitted alone while the other side has none
	Semi  bool    // emit the rows of side 0 alone while the other side has any
	TTL   int64   // in nanoseconds; 0 means that rows do not expire

	noDeletes bool // nothing takes the deletes of results, so they are not computed
	index     opstate.Trees
	changes   []updating.Change
	val, out  []byte
}

// InstallUnbounded makes e the exchange of a join with the settings of op. followed reports, once the whole pipeline is
// known, whether anything takes the deletes of results. It returns the state of the rows; with a TTL, the caller sets its
// Clock and TimeSources.
func InstallUnbounded(e *plan.Exchange, rows state.Schema, op Unbounded, followed func() bool) *plan.State {
	return opstate.Install(e, rows, func() plan.Operator {
		o := new(op)
		o.noDeletes = !followed()
		return o
	})
}

// Result is what an Unbounded emits. A side whose number is 0 is absent.
type Result struct {
	Deleted bool
	Numbers [2]uint64
	Rows    [2][]byte
}

// AppendIdentity appends, in the key encoding, what distinguishes a result from the others of its key.
func (j *Result) AppendIdentity(dst []byte) []byte {
	return updating.AppendIdentity(dst, j.Numbers, j.Rows)
}

// AppendStamp appends the stamp of a row for an Unbounded with a TTL. at must not be earlier than the join's clock.
func AppendStamp(dst []byte, at int64) []byte { return opstate.AppendTime(dst, at) }

// DropStamps removes the stamps from the rows of an Unbounded with a TTL. The identity must be taken first.
func (j *Result) DropStamps() {
	for side, row := range j.Rows {
		j.Rows[side] = row[min(len(row), opstate.TimeSize):]
	}
}

// ReadResult decodes what an Unbounded emits.
func ReadResult(b []byte) (Result, error) {
	r := enc.NewReader(b)
	return Result{r.Bool(), [2]uint64{r.Uvarint(), r.Uvarint()}, [2][]byte{r.Bytes(), r.Bytes()}}, r.Done()
}

// storedRow is a key in the tree of a side: the fields with their length, then the complement of the row's
// number in 8 bytes, so that the highest comes first.
type storedRow []byte

func (r storedRow) number() uint64 { return ^binary.BigEndian.Uint64(r[len(r)-8:]) }
func (r storedRow) fields() []byte { return enc.NewReader(r).Bytes() }

// joinSide is one side of the current key.
type joinSide struct {
	rows                *btree.Tree // between the retractions and the inserts, those that stay
	retracted, inserted []storedRow
	hadRows             bool
}

func (s *joinSide) hasRows() bool { return !s.rows.Empty() || len(s.inserted) > 0 }

func (s *joinSide) staying(yield func(storedRow) bool) {
	for row := range s.rows.All() {
		if !yield(row) {
			return
		}
	}
}

// Key implements plan.Operator.
func (o *Unbounded) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	var lastID uint64
	var roots [2][]byte
	if old != nil {
		r := enc.NewReader(old)
		if o.TTL > 0 {
			r.Varint()
		}
		if lastID, roots = r.Uvarint(), [2][]byte{r.Bytes(), r.Bytes()}; r.Done() != nil {
			return nil, false, r.Err()
		}
	}
	o.index.Begin(c, key, lastID)
	var sides [2]joinSide
	order := bytes.Compare
	if o.TTL > 0 {
		order = updating.ByFields
	}
	for i := range sides {
		sides[i] = joinSide{rows: o.index.Open(roots[i], order), hadRows: len(roots[i]) > 0}
		o.expire(&sides[i], c.Now)
	}
	if o.changes, err = updating.ReadChanges(o.changes[:0], deltas...); err != nil {
		return nil, false, err
	}
	for _, change := range o.changes {
		if change.Retract && !sides[change.Row[0]].retract(change.Row[1:]) && o.TTL == 0 {
			return nil, false, cmp.Or[error](o.index.Err, updating.ErrNotInserted)
		}
	}
	numbers := map[string]uint64{} // the highest that this batch has given to a row
	for _, change := range o.changes {
		if !change.Retract {
			numbers[string(change.Row)] = sides[change.Row[0]].insert(change.Row[1:], numbers[string(change.Row)])
		}
	}
	for j := range o.results(&sides) {
		o.out = enc.AppendUvarint(enc.AppendUvarint(enc.AppendBool(o.out[:0], j.Deleted), j.Numbers[0]), j.Numbers[1])
		o.out = enc.AppendBytes(enc.AppendBytes(o.out, j.Rows[0]), j.Rows[1])
		if err := c.Emit(o.out); err != nil {
			return nil, false, err
		}
	}
	for i, s := range sides {
		for _, row := range s.inserted {
			s.rows.Set(row, nil)
		}
		roots[i] = s.rows.Save()
	}
	if o.val = o.val[:0]; o.TTL > 0 {
		o.val = enc.AppendVarint(o.val, min(o.nextExpiry(&sides[0]), o.nextExpiry(&sides[1])))
	}
	o.val = enc.AppendUvarint(o.val, o.index.LastID)
	o.val = enc.AppendBytes(enc.AppendBytes(o.val, roots[0]), roots[1])
	return o.val, len(roots[0])+len(roots[1]) > 0, o.index.Err
}

// expire retracts the rows whose TTL has ended.
func (o *Unbounded) expire(s *joinSide, now int64) {
	if o.TTL == 0 {
		return
	}
	for row := range s.staying {
		if opstate.Plus(opstate.TimeOf(row.fields()), o.TTL) > now {
			break
		}
		s.retracted = append(s.retracted, row)
	}
	for _, row := range s.retracted {
		s.rows.Delete(row)
	}
}

func (o *Unbounded) nextExpiry(s *joinSide) int64 {
	for row := range s.staying {
		return opstate.Plus(opstate.TimeOf(row.fields()), o.TTL)
	}
	return math.MaxInt64
}

// Wake implements plan.Operator.
func (o *Unbounded) Wake(val []byte) int64 {
	if o.TTL == 0 {
		return plan.NoWake
	}
	return opstate.WakeAt(enc.NewReader(val).Varint())
}

// highest returns the stored row with the given fields that has the highest number; nil if there is none.
func (s *joinSide) highest(fields []byte) storedRow {
	prefix := enc.AppendBytes(nil, fields)
	for row := range s.rows.From(prefix) {
		if bytes.HasPrefix(row, prefix) {
			return row
		}
		break
	}
	return nil
}

// retract removes a row with the given fields, and reports whether there is one.
func (s *joinSide) retract(fields []byte) bool {
	row := s.highest(fields)
	if row != nil {
		s.rows.Delete(row)
		s.retracted = append(s.retracted, row)
	}
	return row != nil
}

// insert adds a row and returns its number. last is that of the previous equal row in this batch, or 0.
func (s *joinSide) insert(fields []byte, last uint64) uint64 {
	if last == 0 {
		if row := s.highest(fields); row != nil {
			last = row.number()
		}
	}
	s.inserted = append(s.inserted, enc.AppendUint64(enc.AppendBytes(nil, fields), ^(last+1)))
	return last + 1
}

// results yields what the batch changes in the results of a key, all deletes first.
func (o *Unbounded) results(sides *[2]joinSide) iter.Seq[Result] {
	return func(yield func(Result) bool) {
		for _, deleted := range [...]bool{true, false} {
			if deleted && o.noDeletes {
				continue
			}
			emit := func(side int, row, other storedRow) bool {
				j := Result{Deleted: deleted}
				if j.Numbers[side], j.Rows[side] = row.number(), row.fields(); other != nil {
					j.Numbers[1-side], j.Rows[1-side] = other.number(), other.fields()
				}
				return yield(j)
			}
			if o.Pairs && !pairs(sides, deleted, emit) || !o.alone(sides, 0, deleted, emit) || !o.alone(sides, 1, deleted, emit) {
				return
			}
		}
	}
}

// changed returns the rows that the batch retracts, or those that it inserts.
func (s *joinSide) changed(deleted bool) []storedRow {
	if deleted {
		return s.retracted
	}
	return s.inserted
}

// pairs emits each pair of which at least one row has changed.
func pairs(sides *[2]joinSide, deleted bool, emit func(side int, row, other storedRow) bool) bool {
	for side := range sides {
		for _, row := range sides[side].changed(deleted) {
			for other := range sides[1-side].staying {
				if !emit(side, row, other) {
					return false
				}
			}
		}
	}
	for _, left := range sides[0].changed(deleted) {
		for _, right := range sides[1].changed(deleted) {
			if !emit(0, left, right) {
				return false
			}
		}
	}
	return true
}

// alone emits the results that consist of a row of one side only.
func (o *Unbounded) alone(sides *[2]joinSide, side int, deleted bool, emit func(side int, row, other storedRow) bool) bool {
	s, other := &sides[side], &sides[1-side]
	shown := func(otherHasRows bool) bool {
		return o.Outer[side] && !otherHasRows || o.Semi && side == 0 && otherHasRows
	}
	now, then := shown(other.hasRows()), shown(other.hadRows)
	if deleted {
		now, then = then, now
	}
	if !now {
		return true
	}
	for _, row := range s.changed(deleted) {
		if !emit(side, row, nil) {
			return false
		}
	}
	if !then {
		for row := range s.staying {
			if !emit(side, row, nil) {
				return false
			}
		}
	}
	return true
}

// Keeps implements plan.Keeping.
func (o *Unbounded) Keeps() (waiting, output string) {
	if o.TTL > 0 {
		return "each row until it is retracted, and at most for " + plan.Duration(time.Duration(o.TTL)), ""
	}
	return "all rows of both sides, until they are retracted", ""
}

// Grows implements plan.Growing.
func (o *Unbounded) Grows(bool) string {
	if o.TTL > 0 {
		return ""
	}
	return updating.GrowsWithRows
}
