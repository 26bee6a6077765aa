package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Some functions make a large result from small arguments. An ad hoc query must reserve that memory first, so it calls
// them only while it runs, and they announce their size.

// expansionOf returns an estimate of the most bytes that a function allocates for some arguments. It is nil for a function
// whose result is about as large as its arguments.
func expansionOf(name string) func(args list) float64 {
	const perMatch = 48 // of a regular expression
	switch name {
	case "repeat":
		return func(args list) float64 { return lengthOfText(args[0]) * float64(args[1].Int()) }
	case "lpad", "rpad":
		return func(args list) float64 { return 2 * float64(args[1].Int()) }
	case "replace":
		return func(args list) float64 {
			return lengthOfText(args[0]) + occurrences(args[0], args[1])*lengthOfText(args[2])
		}
	case "string_to_array":
		return func(args list) float64 { return 2 * value.Size * occurrences(args[0], args[1]) }
	case "regexp_replace":
		return func(args list) float64 { return lengthOfText(args[0]) * (perMatch + lengthOfText(args[2])) }
	case "regexp_matches", "regexp_split_to_array":
		return func(args list) float64 { return lengthOfText(args[0]) * (perMatch + value.Size) }
	case "generate_series":
		return seriesBytes
	case "local_series":
		return func(args list) float64 { return seriesBytes(args[1:]) }
	}
	return nil
}

func textOrEmpty(v value.Value) string {
	if v.IsNull() {
		return ""
	}
	return v.Str()
}

func lengthOfText(v value.Value) float64 { return float64(len(textOrEmpty(v))) }

func occurrences(text, part value.Value) float64 {
	return float64(strings.Count(textOrEmpty(text), textOrEmpty(part)))
}

func seriesBytes(args list) float64 {
	distance, step := 0.0, 1.0
	if args[0].Kind() == value.Int {
		distance = float64(args[1].Int()) - float64(args[0].Int())
		if len(args) > 2 {
			step = float64(args[2].Int())
		}
	} else {
		const daysPerMonth, microsPerDay = 30, 24 * 60 * 60 * 1e6
		i := decodeInterval(args[2].Str())
		distance = float64(stampOf(args[1].Instant())) - float64(stampOf(args[0].Instant()))
		step = float64(i.Months*daysPerMonth+i.Days)*microsPerDay + float64(i.Micros)
	}
	if step == 0 {
		return 0
	}
	return 2 * value.Size * distance / step
}

// announcing returns a kernel that first calls Caller.Expect, if the function has an expansion.
func (f *function) announcing(k kernel) kernel {
	expansion, inner := expansionOf(f.name), k.loop
	if expansion == nil {
		return k
	}
	k.loop = func(call *scalar.Expr) scalar.Loop {
		loop, values := inner(call), make(list, len(call.Args))
		return func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			c.Expect(func() int {
				total := 0.0
				for _, r := range sel {
					for i, a := range args {
						values[i] = a.Value(int(r))
					}
					total += max(expansion(values), 0)
				}
				return int(min(total, scalar.MaxTotalMemory))
			})
			loop(c, args, sel, out)
		}
	}
	return k
}

// deferred returns its argument. It is never folded, and so neither is an expression that has it.
var deferred = helper("deferred(any) any", columns(func(_ scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
	out.CopyRows(args[0], sel)
}))

// maxFolded is the largest expansion that an ad hoc query computes while it is bound.
const maxFolded = 16 << 10

// deferringLarge returns the arguments of a call in a form that is not folded, if they are constants with a large result.
func (f *function) deferringLarge(args []Value) []Value {
	expansion := expansionOf(f.name)
	if expansion == nil || f.scalar == nil {
		return args
	}
	var values list
	for _, a := range args {
		if !isConstant(a.X) || isNull(a.X) && !f.takesNulls {
			return args
		}
		values = append(values, a.X.Value.Value)
	}
	if expansion(values) <= maxFolded {
		return args
	}
	args = slices.Clone(args)
	args[0].X = deferred.call("", args[0].X.Type.Type, []*scalar.Expr{args[0].X})
	return args
}
