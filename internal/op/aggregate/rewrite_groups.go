package aggregate

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

var accumulatorName = regexp.MustCompile(`^(\w+)\((.*)\)/(\d)( of all values)?$`)

// CallsOf is the inverse of AccumulatorColumn, for each column.
func CallsOf(accumulators []state.Column) (all []aggfunc.Call, _ error) {
	for _, c := range accumulators {
		m := accumulatorName.FindStringSubmatch(c.Name)
		if m == nil || aggfunc.Named(m[1]) == nil {
			return nil, fmt.Errorf("this build has no accumulator %s", c.Name)
		}
		all = append(all, aggfunc.Call{
			Func: aggfunc.Named(m[1]), Type: c.Type, Param: m[2], Args: int(m[3][0] - '0'), KeepsAll: m[4] != "",
		})
	}
	return all, nil
}

// SavedResult returns the cell of an accumulator that has no rows in the index. saved is nil for an empty one.
func SavedResult(f aggfunc.Call, saved []byte) ([]byte, error) {
	a := accum.NewRetracting(f)
	if err := a.Load(new(index.Index), 0, saved); err != nil {
		return nil, err
	}
	return a.Result(nil)
}

// SavedFrom returns an accumulator of append-only rows that has the given result. Only counts, sums, means and extremes
// can have another one than that of an empty accumulator.
func SavedFrom(f aggfunc.Call, cell []byte) ([]byte, error) {
	a := accum.NewRetracting(f)
	err := a.Load(new(index.Index), 0, nil)
	if err != nil {
		return nil, err
	}
	switch f.Func {
	case aggfunc.Count, aggfunc.CountIf, aggfunc.Sum, aggfunc.Avg:
		_, err = a.(accum.Summing).AddCell(cell, false)
	case aggfunc.Min, aggfunc.Max:
		var results []value.Value
		if results, err = aggcell.CountedResults(cell, 1); err == nil {
			err = a.Add(results[0], value.NullValue(), false)
		}
	}
	return a.Save(), err
}

// GroupsEdit converts the states of a Retracting whose functions change. It is not for sessions, count windows and periods.
type GroupsEdit struct {
	Was, Is []aggfunc.Call
	// Origins has the previous position of each function, or plan.Added.
	Origins []int
	// Cell converts the stored result of the function at a new position. That of an added function is nil.
	Cell func(position int, stored []byte) ([]byte, error)

	KeyColumns         int
	HasWindows, HasTTL bool
}

// Group converts a value of the groups.
func (e *GroupsEdit) Group(val []byte) ([]byte, error) {
	r := enc.NewReader(val)
	if e.HasWindows {
		r.Varint() // when the group is dropped
	}
	if e.HasTTL {
		r.Varint() // when it expires
		readInstant(r)
	}
	r.Uvarint() // the number of rows
	out := slices.Clone(val[:len(val)-len(r.Rest())])
	stored := make([][]byte, len(e.Was))
	for i := range stored {
		stored[i] = r.Bytes()
	}
	for i := range e.Is {
		saved, err := e.accumulator(i, stored)
		if err != nil {
			return nil, err
		}
		out = enc.AppendBytes(out, saved)
	}
	return out, r.Done()
}

func (e *GroupsEdit) accumulator(i int, stored [][]byte) (_ []byte, err error) {
	var cell []byte
	if from := e.Origins[i]; from != plan.Added {
		if e.Was[from] == e.Is[i] {
			return stored[from], nil
		}
		if cell, err = SavedResult(e.Was[from], stored[from]); err != nil {
			return nil, err
		}
	}
	if cell, err = e.Cell(i, cell); err != nil {
		return nil, err
	}
	return SavedFrom(e.Is[i], cell)
}

// NewGroup returns the group with the given results, for an aggregate of append-only rows that has had no groups.
func (e *GroupsEdit) NewGroup(results []byte) ([]byte, error) {
	cells, err := aggcell.Split(results)
	out := enc.AppendUvarint(nil, 1) // without retractions, it matters only that there are rows
	for i := 0; i < len(cells) && err == nil; i++ {
		var saved []byte
		saved, err = SavedFrom(e.Is[i], cells[i])
		out = enc.AppendBytes(out, saved)
	}
	return out, err
}

// IndexKey converts a key of the index. It returns plan.ErrRowDeleted for that of a removed function.
func (e *GroupsEdit) IndexKey(key []byte) ([]byte, error) {
	_, row, err := opstate.SplitIndexKey(key, e.KeyColumns)
	if err != nil {
		return nil, err
	}
	r := enc.NewReader(row)
	position := slices.Index(e.Origins, int(r.Uvarint()))
	if position < 0 {
		return nil, plan.ErrRowDeleted
	}
	return slices.Concat(key[:len(key)-len(row)], enc.AppendUvarint(nil, uint64(position)), r.Rest()), r.Err()
}

// Input converts a row in the copy of the aggregate's input. No function may be added.
func (e *GroupsEdit) Input(row []byte) (_ []byte, err error) {
	r := enc.NewReader(row)
	if e.HasWindows {
		readHead(r)
	}
	head := len(row) - len(r.Rest())
	if e.isStamped(e.Was) {
		readInstant(r)
		r.Varint() // the event time
	}
	rest := r.Rest()
	if e.isStamped(e.Is) {
		head = len(row) - len(rest)
	}
	arguments := make([][]byte, len(e.Was))
	for i, f := range e.Was {
		start := rest
		for range f.Args {
			if rest, err = value.SkipBinary(rest); err != nil {
				return nil, err
			}
		}
		arguments[i] = start[:len(start)-len(rest)]
	}
	out := slices.Clone(row[:head])
	for _, from := range e.Origins {
		out = append(out, arguments[from]...)
	}
	return out, r.Err()
}

func (e *GroupsEdit) isStamped(functions []aggfunc.Call) bool {
	return e.HasTTL || Retracting{Functions: functions}.Stamped()
}
