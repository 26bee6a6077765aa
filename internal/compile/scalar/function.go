package scalar

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// nullRule is what a function does at a row where an argument is null.
type nullRule uint8

const (
	nullFails   nullRule = iota // the row fails: the rule for functions
	nullPasses                  // the result is null: the rule for arithmetic
	nullIsFalse                 // the result is false: the rule for comparisons
	nullIsGiven                 // the overload is called with the nulls
)

// Function is the entry of a function or an operator. The types of the arguments select one of its overloads.
type Function struct {
	name      string
	operator  bool
	nulls     nullRule
	impure    bool   // depends on more than its arguments
	custom    bool   // a user's function, which is never called at compile time
	version   string // the version of a custom function; may be empty
	nullable  bool   // can return null although no argument is null
	extra     bool   // see registerExtra
	reduces   bool   // with more than two arguments of one type, it is applied to them in turn
	growth    growth // nil if it allocates nothing
	overloads []overload
	// untyped, if it is set, computes the function for a single argument of unknown type, without converting it.
	untyped loop
	defined *Definition // nil unless another package implements the function
}

// overload is a function for one list of argument types. A function's overloads are tried in order: first for an
// exact match, then with ints widened to floats or decimals.
type overload struct {
	params   []vec.Type
	variadic bool // the last parameter may be repeated
	zoned    bool // the last parameter names a time zone
	result   vec.Type
	run      loop
	// prepare makes the loop from an argument that has to be a constant, the one with index constant.
	prepare  func(v value.Value) (loop, error)
	constant int
}

// loop computes an overload for the rows in sel. No argument is null in those rows, unless the function accepts nulls.
// out has been reset to the result's type. A failed row is reported with call.fail.
type loop func(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column)

// functions are the functions by name. It is filled by init functions and not changed later.
var functions = map[string]*Function{}

func register(fs ...*Function) {
	for _, f := range fs {
		if functions[f.name] != nil {
			panic("scalar: two functions " + f.name)
		}
		functions[f.name] = f
	}
}

// registerExtra registers functions whose names are not reserved. A program may have a function of its own with such a
// name, which takes precedence, so adding one breaks no program.
func registerExtra(fs ...*Function) {
	for _, f := range fs {
		f.extra = true
	}
	register(fs...)
}

// extra returns a function that gives nil for a nil argument.
func extra(name string, overloads ...overload) *Function {
	return &Function{name: name, nulls: nullPasses, overloads: overloads}
}

func (o *overload) param(i int) vec.Type { return o.params[min(i, len(o.params)-1)] }

func (o *overload) takes(n int) bool {
	return n == len(o.params) || o.variadic && n >= len(o.params)
}

// match returns the cost of passing an argument of type arg to a parameter: 0 if it fits exactly, 1 if it must be
// widened, seenLater if its type is known only at run time, and -1 if it does not fit.
func match(arg, param vec.Type) int {
	lists := arg.Kind == vec.List && param.Kind == vec.List
	switch {
	case arg == param || param.Kind == vec.Any || lists && param.Elem == vec.Any:
		return 0
	case arg.Kind == vec.Null, lists && arg.Elem == vec.Null:
		return 0
	case types.Widens(arg.Kind, param.Kind):
		return 1
	case arg.Kind == vec.Any, lists && arg.Elem == vec.Any:
		return seenLater
	}
	return -1
}

// pick returns the overloads that may apply to the argument types. There are several only if a type is not known until
// run time.
func (f *Function) pick(args []vec.Type) []*overload {
	var fitting []*overload
	dynamic := false
	for i := range f.overloads {
		o := &f.overloads[i]
		if !o.takes(len(args)) {
			continue
		}
		if cost := o.cost(args); cost >= 0 {
			fitting = append(fitting, o)
			dynamic = dynamic || cost >= seenLater
		}
	}
	if dynamic || len(fitting) == 0 {
		return fitting
	}
	return []*overload{fittest(fitting, args)}
}

// fittest returns the overload that the types suit best, the first one of several; nil if they suit none.
func fittest(os []*overload, args []vec.Type) (best *overload) {
	least := 0
	for _, o := range os {
		if cost := o.cost(args); cost >= 0 && (best == nil || cost < least) {
			best, least = o, cost
		}
	}
	return best
}

// seenLater is the cost of an argument whose type is known only at run time. It exceeds the cost of widening any number
// of arguments.
const seenLater = 1 << 16

// cost adds up the results of match for all arguments, so 0 is an exact fit. It returns -1 if any argument does not
// fit.
func (o *overload) cost(args []vec.Type) int {
	sum := 0
	for i, a := range args {
		c := match(a, o.param(i))
		if c < 0 {
			return -1
		}
		sum += c
	}
	return sum
}

// plan decides how a call with arguments of the given types is computed: by one overload, or else by a loop that
// examines each row. Both are nil if no overload takes the arguments.
func (f *Function) plan(args []*Expr) (o *overload, run loop, result vec.Type) {
	have := make([]vec.Type, len(args))
	for i, a := range args {
		have[i] = a.Type.Type
	}
	switch candidates := f.pick(have); {
	case len(candidates) == 0:
		return nil, nil, result
	case f.untyped != nil && have[0].Kind == vec.Any:
		return nil, f.untyped, candidates[0].result
	case len(candidates) == 1:
		return candidates[0], nil, candidates[0].result
	default:
		result = candidates[0].result
		if slices.ContainsFunc(candidates, func(o *overload) bool { return o.result != result }) {
			result = tAny
		}
		return nil, (&dynamicCall{candidates: candidates}).run, result
	}
}

// Builtin returns the built-in function with the given name, or nil.
func Builtin(name string) *Function { return functions[name] }

// Operator returns the operator with the given spelling and number of operands, or nil.
func Operator(name string, operands int) *Function {
	if operands == 1 {
		return prefixOperators[name]
	}
	return operators[name]
}

// Reserved reports whether a program's own function cannot have the name of f.
func (f *Function) Reserved() bool { return !f.extra }

// Deterministic reports whether the result depends only on the arguments.
func (f *Function) Deterministic() bool { return !f.impure }

func (f *Function) title() string {
	if f.operator {
		return f.name
	}
	return f.name + "()"
}

// needs begins the message for argument i of n: "lower() needs a string".
func (f *Function) needs(i, n int) string {
	var kinds []vec.Kind
	for j := range f.overloads {
		if o := &f.overloads[j]; o.takes(n) && !slices.Contains(kinds, o.param(i).Kind) {
			kinds = append(kinds, o.param(i).Kind)
		}
	}
	var alternatives []string
	if !slices.ContainsFunc([]vec.Kind{vec.Int, vec.Float, vec.Decimal}, func(k vec.Kind) bool { return !slices.Contains(kinds, k) }) {
		alternatives = append(alternatives, "a number")
		kinds = slices.DeleteFunc(kinds, types.IsNumber)
	}
	for _, k := range kinds {
		alternatives = append(alternatives, types.Article(vec.Type{Kind: k}))
	}
	last := len(alternatives) - 1
	if last == 0 {
		return f.title() + " needs " + alternatives[0]
	}
	return f.title() + " needs " + strings.Join(alternatives[:last], ", ") + " or " + alternatives[last]
}

func (f *Function) together() string {
	if f.operator {
		return "operands of one type"
	}
	return "arguments of one type"
}

func (f *Function) takesAt(i, n int, t vec.Type) bool {
	for j := range f.overloads {
		if o := &f.overloads[j]; o.takes(n) && match(t, o.param(i)) >= 0 {
			return true
		}
	}
	return false
}
