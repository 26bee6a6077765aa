package expr

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr/ast"
)

// The functions that can be called on the rows of a group, and on the frame of an OVER window.
var aggregates, overFunctions = callable(aggfunc.Groups), callable(aggfunc.Frames)

// estimatedCount is what users call aggfunc.Distinct. Its own name, which plans and stores have, does not say that the
// result is an estimate.
const estimatedCount = "approx_count_distinct"

// callable returns the functions that are available in a place, by the names that users write.
func callable(p aggfunc.Place) map[string]*aggfunc.Func {
	byName := aggfunc.Available(p)
	delete(byName, aggfunc.Distinct.Name)
	byName[estimatedCount] = aggfunc.Distinct
	return byName
}

// Aggregate is a call of an aggregate. It is immutable.
type Aggregate struct {
	Fn *aggfunc.Func
	// Called is the name by which the call refers to Fn.
	Called string
	// PlanText is the text of the call with the name of Fn in place of Called.
	PlanText string
	// Args are the arguments that are computed for each row. The offsets of their errors count from the start of the call.
	Args []*Expr
	// Param is the constant argument, in its canonical form; empty if there is none.
	Param string
}

// ParseAggregate parses a call of an aggregate: count(), count_if(dep_delay > 15), sum(distance), top(page, 10, views).
// The error is of type scalar.Errors.
func ParseAggregate(src string) (*Aggregate, error) { return parseCall(src, aggregates) }

func parseCall(src string, forms map[string]*aggfunc.Func) (*Aggregate, error) {
	e, err := Parse(src)
	if err != nil {
		return nil, err
	}
	var errs scalar.Errors
	call, ok := e.node.(*ast.CallNode)
	if !ok {
		errs.Add(&scalar.Error{
			Offset: e.Offset(), Msg: "expected an aggregate: count(), sum(x), …",
			Hint: "to compute a value per row, set a field in an earlier step",
		})
		return nil, errs
	}
	name := call.Callee.(*ast.IdentifierNode).Value
	fn, ok := forms[name]
	if name == aggfunc.Distinct.Name {
		errs.Add(&scalar.Error{
			Offset: e.at(call), Msg: name + "() does not say whether the count may be an estimate",
			Hint: "write count_distinct() for the exact count, or " + estimatedCount + "() for an estimate, " +
				"which keeps the rows of an existing state",
		})
		return nil, errs
	}
	if !ok {
		errs.Add(&scalar.Error{
			Offset: e.at(call), Msg: name + "() is not an aggregate",
			Hint: didYouMean(name, slices.Sorted(maps.Keys(forms))),
		})
		return nil, errs
	}
	if least, most := fn.Arity(); len(call.Arguments) < least || len(call.Arguments) > most {
		errs.Add(&scalar.Error{Offset: e.at(call), Msg: scalar.Arity(name, least, most, len(call.Arguments))})
		return nil, errs
	}
	a := &Aggregate{Fn: fn, Called: name, PlanText: strings.Replace(src, name, fn.Name, 1)}
	for i, n := range call.Arguments {
		if i != 1 || fn.Constant == "" {
			a.Args = append(a.Args, &Expr{src: e.src, offsets: e.offsets, node: n})
			continue
		}
		var need string
		a.Param, need = fn.Constant.Check(literalNumber(n))
		if need != "" {
			errs.Add(&scalar.Error{Offset: e.at(leftmost(n)), Msg: fmt.Sprintf("%s() needs %s here, written as a number", name, need)})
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

// Bind translates the arguments, and returns them with the type of the result.
func (a *Aggregate) Bind(s *Scope) (args []*scalar.Expr, result types.Type, all scalar.Errors) {
	var have []types.Type
	for _, arg := range a.Args {
		x, errs := arg.Bind(s)
		switch {
		case len(errs) > 0:
			all = append(all, errs...)
		case x.Type.Kind == vec.Null:
			all = append(all, &scalar.Error{Offset: arg.Offset(), Msg: a.Called + "() of nil has no value"})
		default:
			args = append(args, x)
			have = append(have, x.Type)
		}
	}
	if len(all) > 0 {
		return nil, result, all
	}
	if i := a.Fn.Mismatch(have...); i >= 0 {
		msg := fmt.Sprintf("%s() needs %s, %s", a.Called, a.Fn.Takes[i], args[i].Describe())
		return nil, result, scalar.Errors{{Offset: a.Args[i].Offset(), Msg: msg}}
	}
	for i := range args {
		if a.Fn.Takes[i] == aggfunc.Condition {
			args[i], all = a.Args[i].BindAs(s, a.Called+"()", types.Bool.Type)
			if len(all) > 0 {
				return nil, result, all
			}
		}
	}
	return args, a.Fn.Result(have...), nil
}
