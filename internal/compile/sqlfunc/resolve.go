package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// Call is Locale.Call in the zero Locale.
func Call(name string, args ...Value) (Value, error) { return Locale{}.Call(name, args...) }

// Call applies a function or an operator. It chooses the overload and converts the arguments by the rules in the chapter
// "Type Conversion" of PostgreSQL's manual.
func (l Locale) Call(name string, args ...Value) (Value, error) {
	args = l.spelled(name, args)
	switch {
	case IsComparison(name) && len(args) == 2:
		return l.compare(name, args[0], args[1])
	case variadics[name] != nil:
		return variadics[name](args)
	case name == "||" && len(args) == 2:
		args = l.concatenands(args[0], args[1])
	case name == "to_char" && len(args) == 2 && args[0].Type == Unknown: // ambiguous in PostgreSQL, but released files have it
		at, err := l.Cast(args[0], Timestamptz, Implicit)
		if err != nil {
			return Value{}, err
		}
		args = []Value{at, args[1]}
	}
	l = l.forArguments(args)
	f, args, element, err := l.resolve(name, byName[name], args)
	if err != nil {
		return Value{}, err
	}
	return l.apply(f, args, element)
}

// concatenands converts a scalar of any type to text if the other operand of || is text.
func (l Locale) concatenands(x, y Value) []Value {
	joinsText := func(a, b Type) bool {
		return !b.Array && (a.IsString() || isCitext(a) || a == Unknown && b != JSONB && b != Bytea)
	}
	if joinsText(x.Type, y.Type) || joinsText(y.Type, x.Type) {
		return []Value{must(l.Cast(x, Text, Explicit)), must(l.Cast(y, Text, Explicit))}
	}
	return []Value{x, y}
}

// comparingElements are the functions that compare the elements of arrays.
var comparingElements = []string{"@>", "<@", "&&", "array_position", "array_remove", "min", "max", "width_bucket"}

// resolve returns the overload for the arguments, the converted arguments, and the type that "any" stands for.
func (l Locale) resolve(name string, overloads []*function, args []Value) (_ *function, _ []Value, element Type, err error) {
	have := Types(args)
	overloads = offered(name, overloads, have)
	candidates := narrow(name, accepting(overloads, have), have)
	if len(candidates) != 1 {
		return nil, nil, element, unresolved(name, overloads, have, len(candidates) > 1)
	}
	f := candidates[0]
	element, _ = f.element(have)
	if slices.Contains(comparingElements, name) {
		if err := CheckComparable(element); err != nil {
			return nil, nil, element, err
		}
	}
	args = slices.Clone(args)
	var scales []Value
	for i, p := range f.params {
		if args[i], err = l.Cast(args[i], instantiate(p, element), Implicit); err != nil {
			return nil, nil, element, err
		}
		if p.Kind == generic.Kind {
			scales = append(scales, Value{X: args[i].X, Type: args[i].Type.Elem()})
		}
	}
	if element == Numeric && !slices.ContainsFunc(scales, func(v Value) bool { return v.Type.Scale != scales[0].Type.Scale }) {
		element.Scale = scales[0].Type.Scale
	}
	return f, args, element, nil
}

// element returns the type that "any" stands for in a call, or the zero Type if the signature has none.
func (f *function) element(args []Type) (t Type, ok bool) {
	var all []Type
	for i, p := range f.params {
		if p.Kind == generic.Kind {
			if args[i] != Unknown && args[i].Array != p.Array {
				return t, false
			}
			all = append(all, args[i].Elem())
		}
	}
	if all == nil {
		return t, true
	}
	t, conflict := CommonType(all...)
	return t, conflict < 0
}

func (f *function) param(i int) Type { return instantiate(f.params[i], generic) }

// accepting returns the overloads to whose parameters the arguments convert implicitly.
func accepting(overloads []*function, args []Type) []*function {
	return slices.DeleteFunc(slices.Clone(overloads), func(f *function) bool {
		if len(f.params) != len(args) {
			return true
		}
		for i, a := range args {
			if p := f.param(i); p.Kind != generic.Kind && !coerces(a, p) {
				return true
			}
		}
		_, ok := f.element(args)
		return !ok
	})
}

// narrow keeps the best of the overloads that accept the arguments.
func narrow(name string, all []*function, args []Type) []*function {
	// best keeps the overloads that have the most parameters with some property.
	best := func(good func(i int, param Type) bool) {
		score := func(f *function) (n int) {
			for i := range args {
				if good(i, f.param(i)) {
					n++
				}
			}
			return n
		}
		most := 0
		for _, f := range all {
			most = max(most, score(f))
		}
		all = slices.DeleteFunc(all, func(f *function) bool { return score(f) < most })
	}
	known := slices.DeleteFunc(slices.Clone(args), func(t Type) bool { return t == Unknown })
	if isOperator(name) && len(args) == 2 && len(known) == 1 {
		same := func(p Type) bool {
			return p.Extension().Is(known[0].Extension()) || p == generic.ArrayOf() && known[0].Array
		}
		if i := slices.IndexFunc(all, func(f *function) bool { return same(f.param(0)) && same(f.param(1)) }); i >= 0 {
			return all[i : i+1]
		}
	}
	best(func(i int, p Type) bool { return p.Extension().Is(args[i].Extension()) })
	best(func(i int, p Type) bool {
		return p.Extension().Is(args[i].Extension()) || p.IsPreferred() && p.Category() == args[i].Category()
	})
	for at, a := range args {
		if a != Unknown || len(all) < 2 {
			continue
		}
		best(func(i int, p Type) bool { return i == at && p.Is(Text) })
		if !slices.ContainsFunc(all, func(f *function) bool { return f.param(at).Category() != all[0].param(at).Category() }) {
			best(func(i int, p Type) bool { return i == at && p.IsPreferred() })
		}
	}
	if len(all) > 1 && len(known) > 0 && !slices.ContainsFunc(known, func(t Type) bool { return !t.Is(known[0]) }) {
		if last := accepting(all, slices.Repeat(known[:1], len(args))); len(last) == 1 {
			return last
		}
	}
	return all
}

func unresolved(name string, overloads []*function, args []Type, ambiguous bool) error {
	if ambiguous {
		return mistake(pgerror.AmbiguousFunction, "cast an argument to the type that you mean",
			"%s is ambiguous", describeCall(name, args))
	}
	hint := "cast an argument"
	var forms []string
	for _, f := range overloads {
		form := describeCall(name, f.params)
		if !isOperator(name) || len(args) > 0 && f.param(0).Is(args[0]) {
			forms = append(forms, form)
		}
	}
	if len(forms) > 0 {
		hint = "write " + strings.Join(forms[:min(len(forms), 6)], " or ") + ", with a cast if needed"
	}
	if isOperator(name) {
		return mistake(pgerror.UndefinedFunction, hint, "there is no operator %s", describeCall(name, args))
	}
	return mistake(pgerror.UndefinedFunction, hint, "there is no function %s", describeCall(name, args))
}

func describeCall(name string, args []Type) string {
	titles := make([]string, len(args))
	for i, t := range args {
		titles[i] = t.Plain().String()
	}
	if isOperator(name) && len(args) == 2 {
		return titles[0] + " " + name + " " + titles[1]
	}
	return name + "(" + strings.Join(titles, ", ") + ")"
}
