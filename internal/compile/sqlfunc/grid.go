package sqlfunc

import (
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

const fullDay = 24 * time.Hour

// Grid is the times that are Offset after a multiple of Stride since 1970. Both are whole microseconds, and Offset is from
// 0 to less than Stride.
type Grid struct{ Stride, Offset time.Duration }

// Shifted returns the grid whose times are later by a duration. The zero value stays as it is.
func (g Grid) Shifted(by time.Duration) Grid {
	if g.Stride > 0 {
		g.Offset = (g.Offset + by%g.Stride + g.Stride) % g.Stride
	}
	return g
}

// Floor rounds a time down to the grid.
func (g Grid) Floor(x *scalar.Expr) *scalar.Expr {
	origin := Constant(Timestamptz, value.TimeOf(int64(g.Offset)))
	return op("date_bin", IntervalOf(interval{Micros: g.Stride.Microseconds()}), Value{X: x, Type: Timestamptz}, origin).X
}

// truncationGrids has the units of date_trunc whose length is fixed in UTC.
var truncationGrids = map[string]Grid{
	"second": {Stride: time.Second}, "minute": {Stride: time.Minute}, "hour": {Stride: time.Hour},
	"day": {Stride: fullDay}, "week": {Stride: 7 * fullDay, Offset: 4 * fullDay},
}

// AsRounding recognizes a call of date_bin or date_trunc that rounds x down to a constant grid.
func AsRounding(e *scalar.Expr) (x *scalar.Expr, g Grid, ok bool) {
	isKnown := func(arg int) bool { return isConstant(e.Args[arg]) && !isNull(e.Args[arg]) }
	switch f := byFunc[e.Func]; {
	case f == nil:
	case f.name == "date_trunc" && len(e.Args) == 2 && isKnown(0):
		g, ok = truncationGrids[strings.ToLower(e.Args[0].Value.Str())]
		return e.Args[1], g, ok
	case f.name == "date_bin" && isKnown(2):
		g.Stride, ok = Duration(Value{X: e.Args[0], Type: Interval})
		if origin := stampOf(e.Args[2].Value.Instant()); ok && g.Stride > 0 && !origin.IsInfinite() {
			return e.Args[1], g.Shifted(time.Duration(int64(origin)%g.Stride.Microseconds()) * time.Microsecond), true
		}
	}
	return nil, Grid{}, false
}

// AsShiftOf recognizes any expression x plus or minus one constant interval of fixed length.
func AsShiftOf(e *scalar.Expr) (x *scalar.Expr, by time.Duration, ok bool) {
	sign := shifts[e.Func]
	if sign == 0 {
		return nil, 0, false
	}
	length, fixed := Duration(Value{X: e.Args[1], Type: Interval})
	return e.Args[0], sign * length, fixed
}
