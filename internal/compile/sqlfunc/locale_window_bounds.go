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
	Zone        string
	Size, Slide time.Duration
}

// Start returns the start of the last window that holds a time.
func (w LocalWindows) Start(at *scalar.Expr) *scalar.Expr { return w.call(localWindowStart, at) }

// Starts returns the list of the starts of all windows that hold a time.
func (w LocalWindows) Starts(at *scalar.Expr) *scalar.Expr { return w.call(localWindowStarts, at) }

// End returns the end of the window with a start.
func (w LocalWindows) End(start *scalar.Expr) *scalar.Expr { return w.call(localWindowEnd, start) }

func (w LocalWindows) call(f *function, at *scalar.Expr) *scalar.Expr {
	nanos := func(d time.Duration) *scalar.Expr { return Constant(Int8, value.IntOf(int64(d))).X }
	return f.node(literal(w.Zone).X, at, nanos(w.Size), nanos(w.Slide))
}

var (
	localWindowStart = helper("local_window_start(text,timestamptz,int8,int8) timestamptz!",
		layoutKernel(func(l *window.Layout, at int64) value.Value { return value.TimeOf(l.Start(at)) }))
	localWindowEnd = helper("local_window_end(text,timestamptz,int8,int8) timestamptz!",
		layoutKernel(func(l *window.Layout, start int64) value.Value { return value.TimeOf(l.End(start)) }))
	localWindowStarts = helper("local_window_starts(text,timestamptz,int8,int8) timestamptz[]!",
		layoutKernel(func(l *window.Layout, at int64) value.Value {
			var starts list
			for _, start := range l.Starts(nil, at) {
				starts = append(starts, value.TimeOf(start))
			}
			return value.ListOf(starts)
		}))
)

func init() { localWindowStarts.size = unbounded }

var errWindowRange = pgerror.New(pgerror.DatetimeFieldOverflow,
	"a window in a time zone must be within the years 1678 to 2261; for other times, use date_trunc()")

// layoutKernel is a kernel whose arguments are a zone, a time, a size and a slide. Only the time varies.
func layoutKernel(f func(l *window.Layout, nanos int64) value.Value) kernel {
	return perCall(func(*scalar.Expr) kernel {
		var l window.Layout
		return fnN(func(args list) (_ value.Value, err error) {
			if l.Zone == nil {
				l.Size, l.Slide = args[2].Int(), args[3].Int()
				if l.Zone, err = window.LoadZone(strings.Clone(args[0].Str())); err != nil {
					return value.Value{}, err
				}
			}
			const microsecond = int64(time.Microsecond)
			micros := int64(stampOf(args[1].Instant()))
			if limit := (math.MaxInt64-l.Size)/microsecond - 2*pgtext.Day; max(micros, -micros) > limit {
				return value.Value{}, errWindowRange
			}
			return f(&l, micros*microsecond), nil
		})
	})
}
