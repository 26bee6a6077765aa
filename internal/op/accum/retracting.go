package accum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Retracting computes one function for one group at a time. Unless the call Retracts, it ignores retractions.
type Retracting interface {
	// Load starts a group from what Save returned, or from nil. id is the number of its opstate.Map in the index.
	Load(x *index.Index, id int, b []byte) error
	// Add inserts or retracts a row. The values are valid only during the call.
	Add(x, by value.Value, retract bool) error
	// Result appends the function's cell.
	Result(dst []byte) ([]byte, error)
	// Save returns the state, which is valid until the next call.
	Save() []byte
	// Clear removes all rows.
	Clear()
}

// Summing is a Retracting that also takes the partial results of a Grouped, if Sums holds for its call.
type Summing interface {
	// AddCell inserts or retracts the rows of the first cell, and returns the other cells.
	AddCell(cells []byte, retract bool) (rest []byte, err error)
}

// Sums reports whether the Retracting of a call is a Summing.
func Sums(c aggfunc.Call) bool {
	exact := c.Type == vec.Int.String() || c.Type == vec.Decimal.String()
	counts := c.Func == aggfunc.Count || c.Func == aggfunc.CountIf || c.Func == aggfunc.SumCounts
	return counts || exact && (c.Func == aggfunc.Sum || c.Func == aggfunc.Avg)
}

func newCounter(c aggfunc.Call) Retracting    { return &counter{conditional: c.Args > 0} }
func newTotals(c aggfunc.Call) Retracting     { return &totals{Call: c} }
func leastFirst(c aggfunc.Call) Retracting    { return newOrdered(c, nil) }
func greatestFirst(c aggfunc.Call) Retracting { return newOrdered(c, opstate.ByValues{true}) }
func newDistinct(aggfunc.Call) Retracting     { return &distinct{values: opstate.Map{Counted: true}} }

type counter struct {
	conditional bool
	n           int64
	buf         []byte
}

func (a *counter) Load(_ *index.Index, _ int, b []byte) error {
	a.n, _ = binary.Varint(b)
	return nil
}

func (a *counter) Add(x, _ value.Value, retract bool) error {
	switch {
	case a.conditional && (x.IsNull() || !x.Bool()):
	case retract:
		a.n--
	default:
		a.n++
	}
	return nil
}

func (a *counter) AddCell(cells []byte, retract bool) (rest []byte, err error) {
	n, rest, err := ReadCount(cells)
	if retract {
		n = -n
	}
	a.n += n
	return rest, err
}

// ReadCount returns the count in the first cell, and the other cells.
func ReadCount(cells []byte) (n int64, rest []byte, err error) {
	r := enc.NewReader(cells)
	r.Byte()
	return r.Varint(), r.Rest(), r.Err()
}

func (a *counter) Result(dst []byte) ([]byte, error) { return aggcell.AppendCount(dst, a.n), nil }
func (a *counter) Clear()                            { a.n = 0 }

func (a *counter) Save() []byte {
	a.buf = binary.AppendVarint(a.buf[:0], a.n)
	return a.buf
}

// countSum is a counter to which each row adds its argument.
type countSum struct{ counter }

func newCountSum(aggfunc.Call) Retracting { return new(countSum) }

func (a *countSum) Add(x, _ value.Value, retract bool) error {
	a.n += weightOf(retract) * x.Int()
	return nil
}

type totals struct {
	aggfunc.Call
	sums aggcell.Totals
	buf  []byte
}

func (a *totals) Load(_ *index.Index, _ int, b []byte) error {
	a.Clear()
	return a.sums.Load(b)
}

func (a *totals) Add(x, _ value.Value, retract bool) error { return a.sums.Add(x, retract) }
func (a *totals) Result(dst []byte) ([]byte, error)        { return a.sums.AppendCell(dst), nil }
func (a *totals) Clear()                                   { a.sums = aggcell.NewTotals(a.Name, a.Type) }

func (a *totals) AddCell(cells []byte, retract bool) ([]byte, error) {
	return a.sums.AddCell(cells, retract)
}

func (a *totals) Save() []byte {
	a.buf = a.sums.Save(a.buf[:0])
	return a.buf
}

// ordered keeps all values of a group, best first. An entry is the value that decides the order, followed by the first
// argument if there are two. Of rows that tie, min_by and max_by therefore return the least first argument.
type ordered struct {
	aggfunc.Call
	values opstate.Map
	// inexact is set while the group has entries from a converted store, which may stand for equal values: see AddEqual.
	inexact bool
	buf     []byte
}

func newOrdered(c aggfunc.Call, order opstate.ByValues) *ordered {
	return &ordered{Call: c, values: opstate.Map{Order: order, Counted: true}}
}

func weightOf(retract bool) int64 {
	if retract {
		return -1
	}
	return 1
}

func (a *ordered) Load(x *index.Index, id int, b []byte) error {
	a.inexact = len(b) > 0 && b[0] == inexactMark
	if a.inexact {
		b = b[1:]
	}
	a.values.Open(x, id, b)
	return nil
}

func (a *ordered) Add(x, by value.Value, retract bool) error {
	a.buf = a.buf[:0]
	switch {
	case a.Args == 2 && by.IsNull(), x.IsNull() && (a.Args == 1 || a.Func == aggfunc.Top):
		return nil
	case a.Args == 2:
		a.buf = value.AppendBinary(a.buf, by)
	}
	a.buf = value.AppendBinary(a.buf, x)
	if retract && a.inexact {
		a.values.Add(a.equalEntry(a.buf), -1)
	} else {
		a.values.Add(a.buf, weightOf(retract))
	}
	return nil
}

func (a *ordered) Result(dst []byte) ([]byte, error) {
	best, err := a.best()
	if err != nil {
		return dst, err
	}
	if a.Func == aggfunc.Min || a.Func == aggfunc.Max {
		best = append(best, [2]value.Value{}) // null, for a group without values
		return aggcell.AppendMinMax(dst, a.Func == aggfunc.Max, best[0][0]), nil
	}
	return appendFed(dst, a.Call, best...)
}

// best returns the arguments of the rows that decide the result: one, or for top as many distinct ones as it keeps.
func (a *ordered) best() (rows [][2]value.Value, err error) {
	want := 1
	if a.Func == aggfunc.Top {
		if want, err = strconv.Atoi(a.Param); err != nil {
			return nil, err
		}
	}
	a.values.Front() // so that the next result need not read the index
	for e := range a.values.All() {
		entry := e.Key
		var row [2]value.Value
		for n := a.Args - 1; n >= 0; n-- {
			if row[n], entry, err = value.ViewBinary(entry); err != nil {
				return nil, err
			}
		}
		if !slices.ContainsFunc(rows, func(r [2]value.Value) bool { return value.Compare(r[0], row[0]) == 0 }) {
			rows = append(rows, row)
			if len(rows) == want {
				break
			}
		}
	}
	return rows, nil
}

func (a *ordered) Save() []byte {
	a.buf = a.buf[:0]
	if a.inexact {
		a.buf = append(a.buf, inexactMark)
	}
	a.buf = a.values.Save(a.buf)
	return a.buf
}

func (a *ordered) Clear() {
	a.values.Clear()
	a.inexact = false
}

// distinct counts the distinct values of a group. Equal numbers of different kinds are one value.
type distinct struct {
	values   opstate.Map
	n        int64
	deferred deferredChanges
	buf      []byte
}

func (a *distinct) Load(x *index.Index, id int, b []byte) error {
	r := enc.NewReader(b)
	a.n = 0
	if len(b) > 0 {
		a.n = r.Varint()
	}
	a.values.Open(x, id, r.Rest())
	a.deferred.open(x)
	return r.Err()
}

func (a *distinct) Add(x, _ value.Value, retract bool) error {
	if x.IsNull() {
		return nil
	}
	a.buf = value.AppendSortKey(a.buf[:0], x)
	if a.values.InTail(a.buf) && a.deferred.offer(a.buf, retract) {
		return nil
	}
	return a.apply(a.buf, weightOf(retract))
}

func (a *distinct) apply(key []byte, weight int64) error {
	switch before := a.values.Count(key); {
	case before+weight < 0:
		return index.ErrNotInserted
	case before == 0:
		a.n++
	case before+weight == 0:
		a.n--
	}
	a.values.Add(key, weight)
	return nil
}

func (a *distinct) Result(dst []byte) ([]byte, error) {
	a.deferred.flush(a)
	return aggcell.AppendCount(dst, a.n), nil
}

func (a *distinct) Save() []byte {
	a.deferred.flush(a)
	a.buf = a.values.Save(enc.AppendVarint(a.buf[:0], a.n))
	return a.buf
}

func (a *distinct) Clear() {
	a.deferred.discard()
	a.values.Clear()
	a.n = 0
}

// appendFed appends the cell that a function with an aggcell.Feed has for the given arguments.
func appendFed(dst []byte, f aggfunc.Call, rows ...[2]value.Value) ([]byte, error) {
	feed, err := aggcell.NewFeed(f.Name, f.Type, f.Param, f.Args == 2)
	if err != nil {
		return dst, err
	}
	for _, r := range rows {
		if err := feed.Add(r[0], r[1]); err != nil {
			return dst, err
		}
	}
	return feed.Append(dst), nil
}

// fold is a function over rows that are never retracted. Its state is its cell.
type fold struct {
	aggfunc.Call
	inPieces bool // the cell is small, so the inserts are merged into it whenever there are many
	cell     []byte
	inserts  [][2]value.Value // since the last merge
	memory   held             // the memory that the inserts take
	buf      []byte
}

// foldPiece is the number of inserts that a fold with inPieces merges at a time.
const foldPiece = 1024

func (a *fold) Load(x *index.Index, _ int, b []byte) error {
	a.cell = b
	a.inserts = a.inserts[:0]
	a.memory = held{ceiling: x.Ceiling()}
	return nil
}

func (a *fold) Add(x, _ value.Value, retract bool) error {
	if retract || x.IsNull() {
		return nil
	}
	a.inserts = append(a.inserts, [2]value.Value{x.Clone()})
	if a.inPieces && len(a.inserts) == foldPiece {
		return a.merge()
	}
	a.buf = value.AppendBinary(a.buf[:0], x)
	return a.memory.add(a.Call, len(a.buf))
}

func (a *fold) Result(dst []byte) ([]byte, error) {
	err := a.merge()
	return append(dst, a.cell...), err
}

// merge moves the inserts into the cell.
func (a *fold) merge() error {
	delta, err := a.delta()
	if err == nil && len(a.cell) > 0 {
		delta, err = aggcell.Merge(nil, a.cell, delta)
	}
	a.cell = delta
	a.inserts = a.inserts[:0]
	a.memory.bytes = 0
	return err
}

// delta returns the cell of the inserts.
func (a *fold) delta() ([]byte, error) {
	var first, last value.Value
	if n := len(a.inserts); n > 0 {
		first, last = a.inserts[0][0], a.inserts[n-1][0]
	}
	switch a.Func {
	case aggfunc.First:
		return aggcell.AppendFirst(nil, first), nil
	case aggfunc.Last:
		return aggcell.AppendLast(nil, last), nil
	case aggfunc.Collect:
		all := make([]value.Value, len(a.inserts))
		for i, r := range a.inserts {
			all[i] = r[0]
		}
		return aggcell.AppendCollect(nil, all), nil
	}
	return appendFed(nil, a.Call, a.inserts...)
}

func (a *fold) Save() []byte { return a.cell }
func (a *fold) Clear() {
	a.cell = nil
	a.inserts = a.inserts[:0]
	a.memory.bytes = 0
}

// Growth says what the accumulators of functions grow with.
func Growth(functions []aggfunc.Call, keyed bool) string {
	for _, f := range functions {
		if f.LooksBack {
			continue
		}
		if _, ordered := NewRetracting(f).(*ordered); ordered || f.OncePerValue || f.LongList || f.KeepsAll || f.Sorts {
			return "grows with the number of keys and values, because " + f.Name + "() keeps every value"
		}
	}
	return plan.GrowsWithKeys(keyed)
}

// functionError is the failure of an aggregate function, to which the operator adds the key.
type functionError struct {
	name string
	err  error
}

func (e *functionError) Error() string { return e.name + "(): " + e.err.Error() }

// Overflow attributes an error of an accumulator to its function. See Failure.
func Overflow(f aggfunc.Call, err error) error {
	if _, ok := errors.AsType[*batch.Error](err); ok {
		return err
	}
	return &functionError{f.Name, err}
}

// Failure returns the error of the work on a key, given the one that the operator has seen.
func Failure(key []byte, step string, err error) error {
	if e, ok := errors.AsType[*functionError](err); ok {
		return phrase.NewError(batch.Permanent, batch.CodeOverflow, step,
			fmt.Errorf("%s(), key %s: %w", e.name, value.KeyText(key), e.err), remedy.Overflow)
	}
	return err
}
