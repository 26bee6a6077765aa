package sqlfunc

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// The kernels of functions over dates and timestamps see only finite ones. This file decides the other rows for them.

// errInfinite ends the error of a function that has no result for an infinite argument.
var errInfinite = pgerror.New(pgerror.DatetimeFieldOverflow,
	"an infinite date or timestamp; test it with isfinite() in a CASE")

// growingFields are the fields of extract that PostgreSQL makes an infinite numeric. The others are null.
var growingFields = []string{"year", "isoyear", "decade", "century", "millennium", "epoch"}

// writtenNames has the names by which users call the helpers that fail for an infinite time.
var writtenNames = map[string]string{
	"local_age": "age", "local_series": "generate_series", "local_window_starts": "hop with a time zone",
}

func init() {
	finite := helper("isfinite(any) bool", pure1(func(s stamp) bool { return !s.IsInfinite() }))
	for _, t := range []string{"date", "timestamp", "timestamptz"} {
		rewrite("isfinite("+t+") bool", func(args []Value) (Value, error) { return Value{X: finite.node(args[0].X), Type: Bool}, nil })
	}
	define("isfinite(interval) bool", pure1(func(interval) bool { return true }))
}

// isInfinite reports whether v is a constant that is an infinite date or timestamp.
func isInfinite(v Value) bool {
	at, ok := v.known()
	return ok && v.Type.IsTime() && at.Instant().IsInfinite()
}

// withInfinities returns a kernel that passes only the rows with finite times to k.
func (f *function) withInfinities(k kernel) kernel {
	var times []int
	for i, p := range f.params {
		if p.IsTime() {
			times = append(times, i)
		}
	}
	if times == nil {
		return k
	}
	return kernel{takesNulls: k.takesNulls, loop: func(call *scalar.Expr) scalar.Loop {
		loop := k.loop(call)
		var finite []int32
		return func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			if !slices.ContainsFunc(times, func(i int) bool { return len(args[i].Era) > 0 }) {
				loop(c, args, sel, out)
				return
			}
			finite = finite[:0]
			for _, r := range sel {
				n := slices.IndexFunc(times, func(i int) bool { return !args[i].IsNull(int(r)) && args[i].Instant(int(r)).IsInfinite() })
				switch {
				case n < 0:
					finite = append(finite, r)
				case n == 0 && call.Type.Kind == vec.Time:
					out.SetInstant(int(r), args[times[0]].Instant(int(r)))
				default:
					settle(c, out, r, f.atInfinity(call))
				}
			}
			loop(c, args, finite, out)
		}
	}}
}

// atInfinity decides the outcome of a call that has an infinite argument and does not simply return it. It returns
// errNull for a null result, and otherwise the call's error. Stored plans assume that extract is null only if its
// argument is, so extract fails instead of returning null if its argument is not nullable.
func (f *function) atInfinity(call *scalar.Expr) error {
	switch {
	case f.givesNull, f.name == "extract" && call.Type.Nullable && !slices.Contains(growingFields, call.Name):
		return errNull
	case isOperator(f.name):
		return fmt.Errorf("the operator %s cannot take %w", f.name, errInfinite)
	}
	return fmt.Errorf("%s cannot take %w", cmp.Or(writtenNames[f.name], f.name), errInfinite)
}

// hasField reports whether an expression extracts a field of a time, which an infinite time lacks.
func hasField(e *scalar.Expr) bool {
	for n := range e.Nodes() {
		if n.Func == timeField.scalar {
			return true
		}
	}
	return false
}
