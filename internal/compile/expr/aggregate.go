package expr

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/expr/ast"
)

// The functions that can be called on the rows of a group, and on the frame of an OVER window.
var aggregates, overFunctions = aggfunc.Available(aggfunc.Groups), aggfunc.Available(aggfunc.Frames)

type aggregateForm = *aggfunc.Func

// Aggregate is a call of an aggregate. It is immutable.
type Aggregate struct {
	Fn *aggfunc.Func
	// Args are the arguments that are computed for each row. The offsets of their errors count from the start of the call.
	Args []*Expr
	// Param is the constant argument, in its canonical form; empty if there is none.
	Param string
}

// ParseAggregate parses a call of an aggregate: count(), count_if(dep_delay > 15), sum(distance), top(page, 10, views).
// The error is of type Errors.
func ParseAggregate(src string) (*Aggregate, error) { return parseCall(src, aggregates) }

func parseCall(src string, forms map[string]aggregateForm) (*Aggregate, error) {
	e, err := Parse(src)
	if err != nil {
		return nil, err
	}
	var errs Errors
	call, ok := e.node.(*ast.CallNode)
	if !ok {
		errs.add(&Error{
			Offset: e.Offset(), Msg: "expected an aggregate: count(), sum(x), …",
			Hint: "to compute a value per row, set a field in an earlier step",
		})
		return nil, errs
	}
	name := call.Callee.(*ast.IdentifierNode).Value
	fn, ok := forms[name]
	if !ok {
		errs.add(&Error{
			Offset: e.at(call), Msg: name + "() is not an aggregate",
			Hint: didYouMean(name, slices.Sorted(maps.Keys(forms))),
		})
		return nil, errs
	}
	if least, most := fn.Arity(); len(call.Arguments) < least || len(call.Arguments) > most {
		errs.add(arityError(e.at(call), name, least, most, len(call.Arguments)))
		return nil, errs
	}
	a := &Aggregate{Fn: fn}
	for i, n := range call.Arguments {
		if i != 1 || fn.Constant == "" {
			a.Args = append(a.Args, &Expr{src: e.src, offsets: e.offsets, node: n})
			continue
		}
		var need string
		if a.Param, need = fn.Constant.Check(literalNumber(n)); need != "" {
			errs.add(&Error{Offset: e.at(leftmost(n)), Msg: fmt.Sprintf("%s() needs %s here, written as a number", name, need)})
			return nil, errs
		}
	}
	return a, nil
}

// literalNumber returns the value of a number literal. For any other node it returns 0, which no constant accepts.
func literalNumber(n ast.Node) (x float64, integer bool) {
	switch n := n.(type) {
	case *ast.IntegerNode:
		return float64(n.Value), true
	case *ast.FloatNode:
		return n.Value, false
	}
	return 0, false
}

// Name is the function's name with its constant argument, as state.Column.Agg has it.
func (a *Aggregate) Name() string {
	if a.Param == "" {
		return a.Fn.Name
	}
	return a.Fn.Name + "(" + a.Param + ")"
}

// Check checks the arguments against a scope and returns the type of the result.
func (a *Aggregate) Check(s *Scope) (Type, Errors) {
	var types []aggfunc.Type
	var all Errors
	for _, arg := range a.Args {
		t, errs := arg.Check(s)
		if len(errs) == 0 && t.Kind == vec.Null {
			errs = Errors{{Offset: arg.Offset(), Msg: a.Fn.Name + "() of nil has no value"}}
		}
		types, all = append(types, aggfunc.Type(t)), append(all, errs...)
	}
	if len(all) > 0 {
		return Type{}, all
	}
	if i := a.Fn.Mismatch(types...); i >= 0 {
		return Type{}, Errors{a.Args[i].mismatch(a.Args[i].node, a.Fn.Name, string(a.Fn.Takes[i]), types[i].Type)}
	}
	return Type(a.Fn.Result(types...)), nil
}

func number(k vec.Kind) bool { return k == vec.Int || k == vec.Float || k == vec.Decimal }

func arityError(offset int, fn string, least, most, have int) *Error {
	var need string
	switch {
	case most < 0:
		need = fmt.Sprintf("%d or more arguments", least)
	case least == most && least == 1:
		need = "one argument"
	case least == most && least == 0:
		need = "no argument"
	case least == most:
		need = fmt.Sprintf("%d arguments", least)
	case least+1 == most:
		need = fmt.Sprintf("%d or %d arguments", least, most)
	default:
		need = fmt.Sprintf("%d to %d arguments", least, most)
	}
	return &Error{Offset: offset, Msg: fmt.Sprintf("%s() takes %s, not %d", fn, need, have)}
}

// mismatch reports that the argument n of fn has the wrong type t.
func (e *Expr) mismatch(n ast.Node, fn, need string, t vec.Type) *Error {
	return &Error{Offset: e.at(leftmost(n)), Msg: fmt.Sprintf("%s() needs %s, %s is %s", fn, need, nameOf(n), article(t))}
}

// article writes a type with its article.
func article(t vec.Type) string {
	switch t.Kind {
	case vec.Null:
		return "nil"
	case vec.Any:
		return "a value of unknown type"
	}
	return t.Article()
}
