package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// arguments evaluates the arguments of aggregate functions on one path.
type arguments struct {
	site
	values    []rel.Value
	keys      []*vec.Column
	args, bys []argument    // the first and second argument of each function
	all       []*vec.Column // the columns of all arguments, function by function
	untyped   []int         // the functions that need numbers and get untyped values
	stored    []*vec.Column // the keys, and the arguments that the functions may copy
}

// argument is one argument of an aggregate function.
type argument struct {
	program *scalar.Program // nil if column belongs to the frame
	column  *vec.Column     // nil if the function has no such argument
}

func newArguments(at site, in *rel.Input, values []rel.Value) arguments {
	s := arguments{site: at, values: values, keys: at.f.columns(in.Key)}
	s.stored = slices.Clone(s.keys)
	for i, v := range values {
		var both [2]argument
		for n, x := range in.Args[i] {
			if x.Op == scalar.Column { // read in place
				both[n].column = at.f.column(x.Column)
			} else {
				both[n] = argument{at.f.compile(x), new(vec.Column)}
			}
			s.all = append(s.all, both[n].column)
			if !v.Call().Hashes {
				s.stored = append(s.stored, both[n].column)
			}
		}
		s.args = append(s.args, both[0])
		s.bys = append(s.bys, both[1])
		if v.Arg == vec.Any && v.Call().Takes[0] == aggfunc.Number {
			s.untyped = append(s.untyped, i)
		}
	}
	return s
}

// evalArguments computes the arguments of all functions and returns the rows for which they are valid.
func (s *arguments) evalArguments(sel []int32) []int32 {
	for i := range s.args {
		for _, a := range [...]argument{s.args[i], s.bys[i]} {
			if a.program != nil {
				sel = s.eval(a.program, sel, a.column)
			}
		}
	}
	for _, i := range s.untyped {
		sel = s.onlyNumbers(sel, s.args[i].column, s.values[i].Text)
	}
	return s.withinRowLimit(sel, s.stored)
}

// onlyNumbers rejects the rows whose value in c is neither a number nor null.
func (s *arguments) onlyNumbers(sel []int32, c *vec.Column, call string) []int32 {
	for k, i := range sel {
		if isNumber(c, int(i)) {
			continue
		}
		kept := slices.Clone(sel[:k])
		for _, i := range sel[k:] {
			if isNumber(c, int(i)) {
				kept = append(kept, i)
				continue
			}
			s.reject(i, fmt.Sprintf("%s needs a number, here is a %s", call, c.Value(int(i)).Kind()))
		}
		return kept
	}
	return sel
}

func isNumber(c *vec.Column, i int) bool {
	if c.IsNull(i) {
		return true
	}
	switch c.Value(i).Kind() {
	case value.Int, value.Float, value.Decimal:
		return true
	default:
		return false
	}
}
