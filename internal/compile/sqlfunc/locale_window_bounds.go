package sqlfunc

import (
	"math"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/window"
)

// LocalWindows builds the expressions for the bounds of windows in a time zone. They use the same window.Layout as a
// windowed aggregate, so the result does not depend on which of the two the planner chooses.
type LocalWindows struct {
	Zone                string
	Size, Slide, Offset time.Duration
	Calendar            bool // see window.Layout
}

// Start returns the start of the last window that holds a time.
func (w LocalWindows) Start(at *scalar.Expr) *scalar.Expr { return w.call(localWindowStart, at) }

// Starts returns the list of the starts of all windows that hold a time.
func (w LocalWindows) Starts(at *scalar.Expr) *scalar.Expr { return w.call(localWindowStarts, at) }

// End returns the end of the window with a start.
func (w LocalWindows) End(start *scalar.Expr) *scalar.Expr { return w.call(localWindowEnd, start) }

// Longest returns an upper limit on the length of a window.
func (w LocalWindows) Longest() time.Duration {
	const clockChange = 3 * time.Hour
	if w.Slide%fullDay == 0 {
		return w.Size + clockChange
	}
	return w.Size + w.Slide + clockChange // the clocks can skip a boundary
}

// ConsistOf reports whether each of the inner windows that starts in a window of w also ends in it.
func (w LocalWindows) ConsistOf(inner LocalWindows) bool {
	size := inner.Size
	if inner.Calendar && (!w.Calendar || w.Offset != inner.Offset) {
		return false
	}
	if w.Calendar && !inner.Calendar && fullDay%size != 0 { // months have different numbers of days
		return false
	}
	isAligned := w.Size%size == 0 && w.Slide%size == 0 && (w.Offset-inner.Offset)%size == 0
	survivesChanges := size%fullDay == 0 || time.Hour%size == 0 && inner.Offset == 0
	return w.Zone == inner.Zone && inner.Slide == size && isAligned && survivesChanges
}

func (w LocalWindows) call(f localBound, at *scalar.Expr) *scalar.Expr {
	nanos := func(d time.Duration) *scalar.Expr { return Constant(Int8, value.IntOf(int64(d))).X }
	if w.Calendar {
		return f.ofMonths.node(literal(w.Zone).X, at, nanos(w.Size), nanos(w.Slide), nanos(w.Offset))
	}
	if w.Offset == 0 {
		return f.plain.node(literal(w.Zone).X, at, nanos(w.Size), nanos(w.Slide))
	}
	return f.withOffset.node(literal(w.Zone).X, at, nanos(w.Size), nanos(w.Slide), nanos(w.Offset))
}

// AsLocalBound recognizes what Start, Starts or End of LocalWindows has returned for x.
func AsLocalBound(e *scalar.Expr) (x *scalar.Expr, w LocalWindows, isEnd, ok bool) {
	isEnd = localWindowEnd.isCalledBy(e)
	if !isEnd && !localWindowStart.isCalledBy(e) && !localWindowStarts.isCalledBy(e) {
		return nil, w, false, false
	}
	var lengths [3]time.Duration
	for i, arg := range e.Args[2:] {
		lengths[i] = time.Duration(arg.Value.Int())
	}
	w = LocalWindows{Zone: e.Args[0].Value.Str(), Size: lengths[0], Slide: lengths[1], Offset: lengths[2]}
	for _, f := range []localBound{localWindowStart, localWindowStarts, localWindowEnd} {
		w.Calendar = w.Calendar || e.Func == f.ofMonths.scalar
	}
	return e.Args[1], w, isEnd, true
}

// localBound is a function of LocalWindows. Stored plans call its form without an offset.
type localBound struct{ plain, withOffset, ofMonths *function }

func newLocalBound(name, result string, f func(l *window.Layout, nanos int64) value.Value) localBound {
	return localBound{
		plain:      helper(name+"(text,timestamptz,int8,int8) "+result, layoutKernel(false, f)),
		withOffset: helper(name+"(text,timestamptz,int8,int8,int8) "+result, layoutKernel(false, f)),
		ofMonths:   helper(name+"_months(text,timestamptz,int8,int8,int8) "+result, layoutKernel(true, f)),
	}
}

func (f localBound) isCalledBy(e *scalar.Expr) bool {
	return e.Func == f.plain.scalar || e.Func == f.withOffset.scalar || e.Func == f.ofMonths.scalar
}

var (
	localWindowStart = newLocalBound("local_window_start", "timestamptz!",
		func(l *window.Layout, at int64) value.Value { return value.TimeOf(l.Start(at)) })
	localWindowEnd = newLocalBound("local_window_end", "timestamptz!",
		func(l *window.Layout, start int64) value.Value { return value.TimeOf(l.End(start)) })
	localWindowStarts = newLocalBound("local_window_starts", "timestamptz[]!",
		func(l *window.Layout, at int64) value.Value {
			var starts list
			for _, start := range l.Starts(nil, at) {
				starts = append(starts, value.TimeOf(start))
			}
			return value.ListOf(starts)
		})
)

func init() {
	localWindowStarts.plain.size = unbounded
	localWindowStarts.withOffset.size = unbounded
	localWindowStarts.ofMonths.size = unbounded
}

var errWindowRange = pgerror.New(pgerror.DatetimeFieldOverflow,
	"a window in a time zone must be within the years 1678 to 2261; for other times, use date_trunc()")

var errMonthsRange = pgerror.New(pgerror.DatetimeFieldOverflow,
	"a window of months must be within the years 1678 to 2261; for other times, use date_trunc()")

// layoutKernel is a kernel whose arguments are a zone, a time, a size, a slide and perhaps an offset. Only the time
// varies.
func layoutKernel(calendar bool, f func(l *window.Layout, nanos int64) value.Value) kernel {
	return perCall(func(*scalar.Expr) kernel {
		l := window.Layout{Calendar: calendar}
		return fnN(func(args list) (_ value.Value, err error) {
			if l.Zone == nil {
				l.Size, l.Slide = args[2].Int(), args[3].Int()
				if len(args) > 4 {
					l.Offset = args[4].Int()
				}
				if l.Zone, err = window.LoadZone(strings.Clone(args[0].Str())); err != nil {
					return value.Value{}, err
				}
			}
			const microsecond = int64(time.Microsecond)
			micros := int64(stampOf(args[1].Instant()))
			if limit := (math.MaxInt64-l.Size)/microsecond - 2*pgtext.Day; max(micros, -micros) > limit {
				if calendar {
					return value.Value{}, errMonthsRange
				}
				return value.Value{}, errWindowRange
			}
			return f(&l, micros*microsecond), nil
		})
	})
}
