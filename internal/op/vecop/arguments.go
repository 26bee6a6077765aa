package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
)

// arguments evaluates the arguments of aggregate functions on one path.
type arguments struct {
	site
	values    []dataflow.Value
	keys      []*vec.Column
	args, bys []argument    // the first and second argument of each function
	stored    []*vec.Column // the keys, and the arguments that the functions may copy
}

// argument is one argument of an aggregate function.
type argument struct {
	program *expr.Program // nil if column belongs to the frame
	column  *vec.Column   // nil if the function has no such argument
}

func (t *task) newArguments(d dataflow.Site, keys []int, values []dataflow.Value) arguments {
	s := arguments{site: t.site(d), values: values}
	s.keys = s.f.columns(keys)
	s.stored = slices.Clone(s.keys)
	for i, v := range values {
		s.args = append(s.args, s.newArgument(d.Scope, v.Call, 0, v.Arg))
		s.bys = append(s.bys, s.newArgument(d.Scope, v.Call, 1, v.By))
		if len(v.Call.Args) > 0 && !v.Call.Fn.Hashes {
			s.stored = append(s.stored, s.args[i].column, s.bys[i].column)
		}
	}
	return s
}

// argumentColumns lists the arguments of all functions.
func (s *arguments) argumentColumns() (all []*vec.Column) {
	for i, v := range s.values {
		all = append(all, []*vec.Column{s.args[i].column, s.bys[i].column}[:len(v.Call.Args)]...)
	}
	return all
}

// newArgument returns argument n of a call, as values of the given kind. A plain field of that kind is read in place.
func (s *arguments) newArgument(scope *expr.Scope, call *expr.Aggregate, n int, kind vec.Kind) argument {
	if n >= len(call.Args) {
		return argument{}
	}
	x := call.Args[n]
	if name, ok := x.Name(); ok {
		if field, ok := scope.Lookup(name); ok && field.Type.Kind == kind {
			return argument{column: s.f.rows.Cols[field.Index]}
		}
	}
	if kind == vec.Any {
		return argument{compiled(expr.Compile(x, scope)), new(vec.Column)}
	}
	return argument{compiled(expr.CompileAs(x, scope, call.Fn.Name+"()", vec.Type{Kind: kind})), new(vec.Column)}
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
	for i := range s.args {
		if v := &s.values[i]; v.Arg == vec.Any && v.Call.Fn.Takes[0] == aggfunc.Number {
			sel = s.onlyNumbers(sel, s.args[i].column, v.Text)
		}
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
	}
	return false
}
