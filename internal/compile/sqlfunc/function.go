package sqlfunc

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// function is the entry of a function or an operator, for one list of parameter types.
type function struct {
	name   string
	id     string // the name with the parameters
	params []Type
	result Type

	fails, givesNull, takesNulls bool
	// seesSignOfZero says that the floats 0 and -0 can give numbers that are not equal.
	seesSignOfZero bool
	// usesCaseRules says that the result depends on lc_ctype.
	usesCaseRules bool

	scalar *scalar.Function
	// bind, if set, builds a call from the converted arguments, and there is no kernel.
	bind func(args []Value) (Value, error)
	// local, if set, is tried first. It builds the calls that depend on the Locale.
	local localFunc
	// check, if set, finds mistakes in the arguments that are constants.
	check func(args []Value) error
	// size, if set, replaces the usual estimate of the result's size.
	size func(call *scalar.Expr, args float64) float64

	// For a result of type scaled: plain, if set, computes the number alone, and scale returns its scale if that is the
	// same in all rows. The kernel then runs only where the trailing zeros matter.
	plain *function
	scale func(args []Value) int
}

// These are filled during initialization and not changed later.
var (
	byName = map[string][]*function{}
	byFunc = map[*scalar.Function]*function{}
	// variadics are the functions that take any number of arguments, of any types.
	variadics = map[string]func(args []Value) (Value, error){}
)

// parseSignature reads a text such as "substr(text,int4) text!". After the result, "?" says that it can be null although
// no argument is, and "!" that the function can fail. id is the name with the parameters.
func parseSignature(signature string) (f *function, id string) {
	id, result, _ := strings.Cut(signature, " ")
	name, params, _ := strings.Cut(strings.TrimSuffix(id, ")"), "(")
	f = &function{
		name: name, id: id, result: sqltype.MustDecode(strings.TrimRight(result, "?!")),
		fails: strings.Contains(result, "!"), givesNull: strings.Contains(result, "?"),
	}
	for p := range strings.FieldsFuncSeq(params, func(r rune) bool { return r == ',' }) {
		f.params = append(f.params, sqltype.MustDecode(p))
	}
	return f, id
}

func isOperator(name string) bool { return name[0] < 'a' || name[0] > 'z' }

// helper defines a function that users cannot call.
func helper(signature string, k kernel) *function {
	f, id := parseSignature(signature)
	f.takesNulls = k.takesNulls
	k = f.announcing(f.withInfinities(k))
	f.scalar = scalar.Define(scalar.Definition{
		ID: id, Name: f.name, Operator: isOperator(f.name), TakesNulls: k.takesNulls, Loop: k.loop, Size: f.estimate,
		Zoned: f.name == "timezone" || strings.HasPrefix(f.name, "local_"), Checks: f.name == "narrow",
		Imports: f.name == "input",
	})
	byFunc[f.scalar] = f
	return f
}

// define defines a function that users can call.
//
//go:noinline
func define(signature string, k kernel) *function {
	f := helper(signature, k)
	byName[f.name] = append(byName[f.name], f)
	return f
}

// rewrite defines a function in terms of others.
//
//go:noinline
func rewrite(signature string, bind func(args []Value) (Value, error)) {
	f, _ := parseSignature(signature)
	f.bind = bind
	byName[f.name] = append(byName[f.name], f)
}

// alias defines a function as the one of the given name, with further arguments after its own.
//
//go:noinline
func alias(signature, name string, more ...Value) *function {
	return localRewrite(signature, func(l Locale, args []Value) (Value, error) {
		return l.Call(name, slices.Concat(args, more)...)
	})
}

// commuted defines an operator as the same one with its operands exchanged.
//
//go:noinline
func commuted(signature, name string) {
	localRewrite(signature, func(l Locale, args []Value) (Value, error) { return l.Call(name, args[1], args[0]) })
}

// checks validates a text argument when the call is bound, if it is a constant.
func checks[P any](index int, compile func(string) (P, error)) func([]Value) error {
	return func(args []Value) (err error) {
		if v, ok := args[index].known(); ok {
			_, err = compile(v.Str())
		}
		return err
	}
}

func (f *function) estimate(call *scalar.Expr, args float64) float64 {
	const least = 64 // a number, a time or an interval as text
	switch kind := call.Type.Kind; {
	case f.size != nil:
		return f.size(call, args)
	case kind == vec.List:
		return (args + 1) * value.Size
	case kind == vec.String || kind == vec.Bytes || kind == vec.Any:
		return args + least
	}
	return 0
}

// unbounded is the size of a result that small arguments can make as large as is allowed.
func unbounded(*scalar.Expr, float64) float64 { return scalar.MaxMemory }

// node returns a call of the kernel.
func (f *function) node(args ...*scalar.Expr) *scalar.Expr { return f.typed("", f.result, args...) }

// typed returns a call of a kernel that has a parameter.
func (f *function) typed(parameter string, result Type, args ...*scalar.Expr) *scalar.Expr {
	return f.call(parameter, result.Column(), args)
}

func (f *function) call(parameter string, result vec.Type, args []*scalar.Expr) *scalar.Expr {
	var texts []string
	for _, a := range args {
		texts = append(texts, a.Text)
	}
	var text string
	switch {
	case isOperator(f.name) && len(args) >= 2:
		text = infix(texts[0], f.name, texts[1])
	case f.name == "local_add":
		text = infix(texts[1], "+", texts[2])
	case f.name == "local_trunc":
		text = "date_trunc(" + texts[1] + ", " + texts[2] + ")"
	case f.name == "local_age":
		text = "age(" + texts[1] + ", " + texts[2] + ")"
	case strings.HasPrefix(f.name, "local_"): // the user wrote neither it nor its first argument, the zone
		text = texts[1]
	case !slices.Contains(byName[f.name], f) && len(args) > 0 && !isOperator(f.name): // the user did not write it
		text = texts[0]
	default:
		text = f.name + "(" + strings.Join(texts, ", ") + ")"
	}
	e := node(scalar.Apply, result, text, args...)
	e.Func, e.Name = f.scalar, parameter
	return finish(e)
}

// apply returns a call with arguments that have been converted. element is the type that "any" stands for, if it occurs.
func (f *function) apply(args []Value, element Type) (Value, error) {
	if f.check != nil {
		if err := f.check(args); err != nil {
			return Value{}, err
		}
	}
	if f.bind != nil {
		return f.bind(args)
	}
	xs := exprs(args)
	for i, p := range f.params {
		if p == scaled {
			xs[i] = args[i].scaledText()
		}
	}
	switch t := instantiate(f.result, element); {
	case element != Type{}:
		return Value{X: f.typed(element.Encode(), t, xs...), Type: t}, nil
	case f.result != scaled:
		return Value{X: f.node(xs...), Type: t}, nil
	case f.plain == nil:
		text := f.node(xs...)
		return varying(withoutScale.node(text), text), nil
	case f.scale(args) == Varying:
		return varying(f.plain.node(exprs(args)...), f.node(xs...)), nil
	}
	return Value{X: f.plain.node(exprs(args)...), Type: numericOf(f.scale(args))}, nil
}

// instantiate returns the SQL type that a type of a signature stands for.
func instantiate(t, element Type) Type {
	switch t.Kind {
	case scaled.Kind:
		return Numeric
	case generic.Kind:
		element.Array = t.Array
		return element
	default:
		return t
	}
}

// Names lists the functions that users can call, without operators and aggregates.
func Names() []string {
	all := slices.Concat(slices.Sorted(maps.Keys(byName)), slices.Sorted(maps.Keys(variadics)))
	return slices.DeleteFunc(all, isOperator)
}

// Exists reports whether there is a function or an operator with the given name.
func Exists(name string) bool {
	return byName[name] != nil || variadics[name] != nil || IsComparison(name)
}

// must is for calls that this package builds from arguments that it knows to be valid.
func must(v Value, err error) Value {
	if err != nil {
		panic(fmt.Sprintf("sqlfunc: %v", err))
	}
	return v
}
