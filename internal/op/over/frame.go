// Package over computes OVER windows, which add to each row the values of functions over the rows that precede it.
// [Timed] takes an append-only stream in the order of event time. [Ordered] takes any order, and retractions.
//
// # Stored layout
//
// Maps (opstate.Map) and accumulators (package accum) have their length in front. The maps of accumulators are numbered
// from 2.
//
//   - Timed: the fields of timeOverHeader, the maps of the waiting rows and of the past rows, and the accumulators.
//   - Ordered: the varint timer if it has a horizon, the map of the rows, and the accumulators of all rows if the frame is cumulative.
package over

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Frame describes the functions of an OVER window and the rows that they cover. Without Rows and Range, the frame of a
// row is all rows of its key up to it.
type Frame struct {
	// Functions are aggregates, and "lag", whose Param says how many rows it looks back, regardless of the frame.
	Functions []aggfunc.Call
	// Rows is the size of the frame: the row and those before it.
	Rows int64
	// Range is the length of the frame in nanoseconds: it holds the rows whose times are at most this much before the
	// row's. As in SQL, that includes the later rows with the same time.
	Range int64
}

// Cumulative reports whether the frame has aggregates that cover all earlier rows.
func (f Frame) Cumulative() bool { return f.Rows == 0 && f.Range == 0 && f.aggregates() }

func (f Frame) aggregates() bool {
	return slices.ContainsFunc(f.Functions, func(c aggfunc.Call) bool { return !c.LooksBack })
}

// sums reports whether the cells of all aggregates are their whole states, as those of counts and exact sums are.
func (f Frame) sums() bool {
	return !slices.ContainsFunc(f.Functions, func(c aggfunc.Call) bool { return !c.LooksBack && !accum.Sums(c) })
}

// InstallTimed makes e the exchange of a Timed. It returns the state of the rows; the caller sets its TimeSources.
func InstallTimed(e *plan.Exchange, rows state.Schema, f Frame) *plan.State {
	return InstallSorted(e, rows, f, Sorting{})
}

// Sorting makes a Timed independent of the order in which its rows arrive.
type Sorting struct {
	// Descending has the direction of each sort value. They take the place of a row's time, which is the first of them.
	Descending []bool
	// Closes is how far the watermark must be past the time of a row to release it.
	Closes time.Duration
	// Spread is the most by which the event times of rows with the same time can differ.
	Spread time.Duration
	// ClosesKeys says that all rows of a key have the same time, so that it is forgotten once they are released. All
	// aggregates must then retract.
	ClosesKeys bool
}

// InstallSorted is InstallTimed with a Sorting.
func InstallSorted(e *plan.Exchange, rows state.Schema, f Frame, s Sorting) *plan.State {
	if s.ClosesKeys && f.Cumulative() {
		f.Rows = math.MaxInt64 // the rows are kept, so that they can leave the accumulators
	}
	st := opstate.Install(e, rows, plan.AsArrived, func() plan.Operator { return &Timed{values: newFrameValues(f), sorting: s} })
	st.Reach = opstate.Plus(f.Range, int64(s.Spread))
	st.Delay = int64(s.Spread)
	// Any other frame can reach back indefinitely, so no time separates the complete ones from the others.
	st.Withholds = f.Range > 0 || s.ClosesKeys
	return st
}

// InstallOrdered makes e the exchange of an Ordered. descending has the direction of each sort value. It returns the
// state of the rows; with a horizon, the caller sets its TimeSources.
func InstallOrdered(e *plan.Exchange, rows state.Schema, f Frame, descending []bool, h opstate.Horizon) *plan.State {
	return opstate.Install(e, rows, plan.Consolidated, func() plan.Operator { return newOrdered(f, descending, h) })
}

// frameValues computes the functions of a Frame for one key at a time.
type frameValues struct {
	Frame
	accumulators []accum.Retracting // nil for lag
	lags         []int64            // 0 for an aggregate
	maxLag       int64
	args         int  // the total number of arguments of all functions
	positional   bool // a function needs the positions of the rows
}

func newFrameValues(f Frame) frameValues {
	if !f.aggregates() {
		f.Rows, f.Range = 1, 0
	}
	v := frameValues{Frame: f, accumulators: make([]accum.Retracting, len(f.Functions)), lags: make([]int64, len(f.Functions))}
	for i, fn := range f.Functions {
		v.args += fn.Args
		if !fn.LooksBack {
			v.accumulators[i], v.positional = accum.NewRetracting(fn), v.positional || fn.NeedsPosition()
			continue
		}
		n, _ := strconv.ParseInt(fn.Param, 10, 64)
		v.lags[i] = max(n, 1)
		v.maxLag = max(v.maxLag, v.lags[i])
	}
	return v
}

// ownMaps is how many maps of a key precede those of the accumulators.
const ownMaps = 2

// load reads what save has appended. A nil reader starts with an empty frame.
func (v *frameValues) load(x *index.Index, r *enc.Reader) error {
	for i, a := range v.accumulators {
		if a == nil {
			continue
		}
		var b []byte
		if r != nil {
			b = r.Bytes()
		}
		if err := a.Load(x, ownMaps+i, b); err != nil {
			return err
		}
	}
	return nil
}

// resume makes the accumulators hold the frame for which appendCells has returned the cells. Without cells, they are
// empty. It requires Frame.sums.
func (v *frameValues) resume(cells []byte) error {
	err := v.load(nil, nil)
	for i := 0; i < len(v.accumulators) && len(cells) > 0 && err == nil; i++ {
		if a := v.accumulators[i]; a != nil {
			cells, err = a.(accum.Summing).AddCell(cells, false)
		} else {
			cells, err = skipValues(cells[1:], 1) // a tag and the value of lag
		}
	}
	return err
}

func (v *frameValues) save(dst []byte) []byte {
	for _, a := range v.accumulators {
		if a != nil {
			dst = enc.AppendBytes(dst, a.Save())
		}
	}
	return dst
}

// add moves a row into the frame, or out of it. args begins with the arguments of all functions. position sorts
// as the rows do.
func (v *frameValues) add(args []byte, position value.Value, retract bool) (err error) {
	for i, a := range v.accumulators {
		x := [2]value.Value{1: position}
		for n := range v.Functions[i].Args {
			if x[n], args, err = value.ViewBinary(args); err != nil {
				return err
			}
		}
		if a != nil {
			if err := a.Add(x[0], x[1], retract); err != nil {
				return accum.Overflow(v.Functions[i], err)
			}
		}
	}
	return nil
}

// appendCells appends the results of a row. earlier returns the arguments of the row n before it; nil if there is none.
func (v *frameValues) appendCells(dst []byte, earlier func(n int64) []byte) (_ []byte, err error) {
	at := 0
	for i, a := range v.accumulators {
		if a != nil {
			if dst, err = a.Result(dst); err != nil {
				return dst, accum.Overflow(v.Functions[i], err)
			}
		} else {
			var x value.Value
			if args := earlier(v.lags[i]); args != nil {
				if args, err = skipValues(args, at); err == nil {
					x, _, err = value.ViewBinary(args)
				}
			}
			dst = aggcell.AppendFirst(dst, x)
			if err != nil {
				return dst, err
			}
		}
		at += v.Functions[i].Args
	}
	return dst, nil
}

// skipValues returns what follows the first n values of a row.
func skipValues(row []byte, n int) (_ []byte, err error) {
	for ; n > 0 && err == nil; n-- {
		_, row, err = value.ViewBinary(row)
	}
	return row, err
}

// Framed is a result of Ordered or of Timed.
type Framed struct {
	Deleted bool
	Final   bool   // marks a notice, not a change: the result with this identity can no longer change
	Number  uint64 // tells equal rows apart
	Row     []byte // as the operator received it
	Origin  []byte // of a row of Timed that has one: see AppendOrigin
	Cells   []byte // one for each function: see aggcell.Results
}

func (f *Framed) append(dst []byte) []byte {
	dst = enc.AppendUvarint(enc.AppendBool(enc.AppendBool(dst, f.Deleted), f.Final), f.Number)
	dst = enc.AppendBytes(enc.AppendBytes(dst, f.Row), f.Origin)
	return append(dst, f.Cells...)
}

// ReadFramed decodes what Ordered and Timed emit.
func ReadFramed(b []byte) (Framed, error) {
	r := enc.NewReader(b)
	return Framed{r.Bool(), r.Bool(), r.Uvarint(), r.Bytes(), r.Bytes(), r.Rest()}, r.Err()
}

// AppendIdentity appends, in the key encoding, what distinguishes a result of Ordered from the others of its key.
func (f *Framed) AppendIdentity(dst []byte) []byte {
	return updating.AppendIdentity(dst, [2]uint64{f.Number}, [2][]byte{f.Row})
}
