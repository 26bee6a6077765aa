package agg

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Combine returns a custom aggregate. lift converts each value to an A, and combine merges two of them, the earlier one
// first. combine must be associative, because values are combined within a partition, then across partitions, then with
// the state. Both functions must depend only on their arguments. A struct A has one column per field, named as for any
// value type. Any other A has one column, called name.
//
// If combine panics, the key's values are added to its state one by one, and each that fails is a bad record. The first
// value of a key is stored without a call of combine, so check single values in lift.
func Combine[T, A any](name string, lift func(T) A, combine func(A, A) A) Aggregation[T] {
	c := &combiner[T, A]{name: name, lift: lift, combine: combine, mutable: isMutable(reflect.TypeFor[A]())}
	c.row, c.err = value.RowOf[A](scalarName[A](name)...)
	c.settler = newSettler(c.row)
	return c
}

// scalarName returns name as the column name if A is a scalar. It returns nil for a struct, whose fields name the
// columns.
func scalarName[A any](name string) []string {
	row, err := value.RowOf[A]()
	if err != nil || len(row.Columns()) != 1 || row.Columns()[0].Name != "value" {
		return nil
	}
	return []string{name}
}

func columnsOf[A any](row *value.Row[A], fn string) []state.Column {
	if row == nil {
		return nil
	}
	cols := row.Columns()
	for i := range cols {
		cols[i].Agg = fn
	}
	return cols
}

type combiner[T, A any] struct {
	name    string
	row     *value.Row[A]
	settler settler[A]
	err     error
	lift    func(T) A
	combine func(A, A) A
	mutable bool // combine can change its arguments in place
}

func (c *combiner[T, A]) Columns() []state.Column { return columnsOf(c.row, "combine") }
func (c *combiner[T, A]) Err() error              { return c.err }
func (c *combiner[T, A]) Exact() bool             { return false }
func (c *combiner[T, A]) NewTable() Table[T]      { return &combineTable[T, A]{c: c} }

func (c *combiner[T, A]) Merge(dst, a, b []byte) ([]byte, error) {
	return c.UpdateAll(dst, a, [][]byte{b})
}

func (c *combiner[T, A]) Update(dst, old, delta []byte) ([]byte, error) {
	if old == nil {
		return append(dst, delta...), nil
	}
	return c.Merge(dst, old, delta)
}

// guard calls a user's function and converts a panic to an error.
func guard(name string, f func()) (err error) {
	defer func() {
		if r := recover(); r != nil {
			cause, ok := r.(error)
			if !ok {
				cause = fmt.Errorf("%v", r)
			}
			cause = fmt.Errorf("its function panicked: %w%s", cause, usercode.PanicSite())
			err = batch.NewError(batch.Permanent, batch.CodeUserError, "aggregate "+name, cause,
				"fix the function; nothing of this batch was applied")
		}
	}()
	f()
	return nil
}

func readCustom[A any](name string, row *value.Row[A], cells []byte) (a A, err error) {
	b, err := aggcell.Open(cells, aggcell.TagCustom)
	if err == nil {
		var rest []byte
		if b, rest, err = aggcell.ReadSized(b); err == nil && len(rest) > 0 {
			err = errors.New("other aggregates follow it")
		}
	}
	if err == nil {
		a, err = row.Decode(b)
	}
	if err != nil {
		return a, aggcell.Damaged([]string{name}, 0, err)
	}
	return a, nil
}

func appendCustom[A any](dst []byte, name string, row *value.Row[A], a A) ([]byte, error) {
	dst, err := appendSizedRow(append(dst, byte(aggcell.TagCustom)), row, a)
	if err != nil {
		return dst, batch.NewError(batch.Permanent, batch.CodeUserError, "aggregate "+name, err, "make the function return a value that can be stored")
	}
	return dst, nil
}

// appendSizedRow appends a row, prefixed with its length.
func appendSizedRow[A any](dst []byte, row *value.Row[A], a A) ([]byte, error) {
	// Reserve one byte for the length. If the length needs more, move the row afterwards.
	start := len(dst)
	dst, err := row.Encode(append(dst, 0), a)
	if err != nil {
		return dst[:start], err
	}
	n := len(dst) - start - 1
	if n < 0x80 {
		dst[start] = byte(n)
		return dst, nil
	}
	var size [binary.MaxVarintLen64]byte
	w := binary.PutUvarint(size[:], uint64(n))
	dst = append(dst, size[:w-1]...)
	copy(dst[start+w:], dst[start+1:start+1+n])
	copy(dst[start:], size[:w])
	return dst, nil
}

type combineTable[T, A any] struct {
	c     *combiner[T, A]
	slots []combined[A]
	saved combined[A]

	logs        []undoLog[A] // by slot; empty unless A is mutable and Save is called
	savedValues int          // the length of the saved slot's log
	loggedBytes int          // of the values in all logs
}

type combined[A any] struct {
	a       A
	has     bool
	isLarge bool // see settler.settle
}

func (t *combineTable[T, A]) Reset() {
	clear(t.slots)
	t.slots = t.slots[:0]
	clear(t.logs)
	t.logs = t.logs[:0]
	t.loggedBytes = 0
}

func (t *combineTable[T, A]) New() int {
	t.slots = append(t.slots, combined[A]{})
	return len(t.slots) - 1
}

func (t *combineTable[T, A]) Add(slot int, v T) error {
	a := t.c.lift(v)
	if slot < len(t.logs) {
		t.log(slot, a)
	}
	t.add(&t.slots[slot], a)
	return nil
}

func (t *combineTable[T, A]) add(s *combined[A], a A) {
	if s.has {
		sum := s.a
		if t.c.settler.isNeeded() {
			a, _ = t.c.settler.settle(a)
			if !s.isLarge {
				sum, s.isLarge = t.c.settler.settle(sum)
			}
		}
		a = t.c.combine(sum, a)
	}
	s.a, s.has = a, true
}

func (t *combineTable[T, A]) Append(dst []byte, slot int) []byte {
	dst, err := appendCustom(dst, t.c.name, t.c.row, t.slots[slot].a)
	if err != nil {
		panic(err)
	}
	return dst
}

// Reduce returns a custom aggregate that processes values one at a time, ordered by batch, source partition and offset.
// A key starts with its first value, and f combines the current result with each further value. f need not be
// associative, so there is no pre-aggregation: all values of a batch are sent to the state.
//
// If f panics, or returns a result that cannot be stored, the value is a bad record. The result stays as it was, even if f
// has already changed a map or a slice in it.
func Reduce[T any](name string, f func(acc, v T) T) Aggregation[T] {
	return newFolder(name, "reduce", func(acc *T, has bool, v T) {
		if !has {
			*acc = v
			return
		}
		*acc = f(*acc, v)
	}, f)
}

// Fold is like Reduce, with an accumulator of another type, which init creates for each new key.
func Fold[T, A any](name string, init func() A, f func(A, T) A) Aggregation[T] {
	fold := newFolder(name, "fold", func(acc *A, has bool, v T) {
		if !has {
			*acc = init()
		}
		*acc = f(*acc, v)
	}, f, init)
	fold.init = init
	return fold
}

func newFolder[T, A any](name, fn string, step func(acc *A, has bool, v T), declared ...any) *folder[T, A] {
	f := &folder[T, A]{name: name, fn: fn, step: step, declared: declared}
	var err error
	f.row, f.err = value.RowOf[A](scalarName[A](name)...)
	f.settler = newSettler(f.row)
	if f.items, err = value.RowOf[T](); f.err == nil {
		f.err = err
	}
	return f
}

type folder[T, A any] struct {
	name, fn string
	row      *value.Row[A]
	items    *value.Row[T]
	settler  settler[A]
	err      error
	step     func(acc *A, has bool, v T) // has is false for the first value of a key
	declared []any                       // see probe.Function
	init     func() A                    // nil for Reduce
}

// InitialCells implements aggport.Initial.
func (f *folder[T, A]) InitialCells() ([]byte, error) {
	if f.init == nil {
		return nil, nil
	}
	return appendCustom(nil, f.name, f.row, f.init())
}

func (f *folder[T, A]) Columns() []state.Column { return columnsOf(f.row, f.fn) }
func (f *folder[T, A]) Err() error              { return f.err }
func (f *folder[T, A]) Exact() bool             { return false }
func (f *folder[T, A]) NewTable() Table[T]      { return &foldTable[T, A]{f: f} }

// Merge concatenates the values of two deltas.
func (f *folder[T, A]) Merge(dst, a, b []byte) ([]byte, error) {
	return aggcell.MergeNamed(dst, a, b, []string{f.name})
}

// Update folds the values of delta into old, one by one. Unlike in other aggregations, the two have different formats:
// a delta is a list of input values, and a state's value is the accumulator.
func (f *folder[T, A]) Update(dst, old, delta []byte) ([]byte, error) {
	var acc A
	var err error
	if old != nil {
		if acc, err = readCustom(f.name, f.row, old); err != nil {
			return dst, err
		}
	}
	items, err := aggcell.Open(delta, aggcell.TagList)
	if err == nil {
		var rest []byte
		if _, items, rest, err = aggcell.ReadList(aggcell.TagList, items); err == nil && len(rest) > 0 {
			err = errors.New("other aggregates follow it")
		}
	}
	if err == nil {
		if panicked := guard(f.name, func() { err = f.fold(&acc, old != nil, items) }); panicked != nil {
			return dst, panicked
		}
	}
	if err != nil {
		return dst, aggcell.Damaged([]string{f.name}, 0, err)
	}
	return f.settler.appendChecked(dst, f.name, acc)
}

// fold applies encoded values to acc. has is false for a new key.
func (f *folder[T, A]) fold(acc *A, has bool, items []byte) error {
	var v, zero T
	settles := f.settler.isNeeded()
	for ; len(items) > 0; has = true {
		encoded, rest, err := aggcell.ReadSized(items)
		if err != nil {
			return err
		}
		v = zero
		if err := f.items.DecodeInto(encoded, &v); err != nil {
			return err
		}
		f.step(acc, has, v)
		items = rest
		if settles && len(items) > 0 {
			var isLarge bool
			*acc, isLarge = f.settler.settle(*acc)
			settles = !isLarge
		}
	}
	return nil
}

// foldTable keeps the encoded values of each slot.
type foldTable[T, A any] struct {
	f     *folder[T, A]
	slots []folded
	saved folded
}

type folded struct {
	n     uint64
	items []byte
}

func (t *foldTable[T, A]) Reset() { t.slots = t.slots[:0] }

func (t *foldTable[T, A]) New() int {
	if len(t.slots) < cap(t.slots) {
		t.slots = t.slots[:len(t.slots)+1]
		s := &t.slots[len(t.slots)-1]
		s.n, s.items = 0, s.items[:0]
	} else {
		t.slots = append(t.slots, folded{})
	}
	return len(t.slots) - 1
}

func (t *foldTable[T, A]) Add(slot int, v T) (err error) {
	s := &t.slots[slot]
	if s.items, err = appendSizedRow(s.items, t.f.items, v); err != nil {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, "aggregate "+t.f.name, err, "filter such values out before they are aggregated")
	}
	s.n++
	return nil
}

// Save needs only a shallow copy, because Add only appends to items.
func (t *foldTable[T, A]) Save(slot int)    { t.saved = t.slots[slot] }
func (t *foldTable[T, A]) Restore(slot int) { t.slots[slot] = t.saved }

func (t *foldTable[T, A]) Append(dst []byte, slot int) []byte {
	s := &t.slots[slot]
	return appendValues(dst, s.n, s.items)
}
