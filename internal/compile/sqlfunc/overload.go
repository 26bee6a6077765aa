package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
)

// This file resolves calls of the functions that a file declares.

// ChooseOverload returns the index of the list of parameters that a call means, and the type that sqltype.Any stands
// for in that list.
func ChooseOverload(name string, overloads [][]Type, args []Type) (index int, element Type, _ error) {
	var all []*function
	for _, params := range overloads {
		all = append(all, &function{name: name, params: params})
	}
	const anyFunction = "f" // a declared name need not begin with a letter, and is still no operator
	best := narrow(anyFunction, accepting(all, args), args)
	if len(best) != 1 {
		return 0, element, unresolved(name, all, args, len(best) > 1)
	}
	element, _ = best[0].element(args)
	return slices.Index(all, best[0]), element, nil
}

// PrefersDeclared reports whether a declared function with the given parameters fits the arguments of a call better
// than every built-in function of its name.
func PrefersDeclared(name string, params, args []Type) bool {
	declared := &function{name: name, params: params}
	all := slices.Concat(offered(name, byName[name], args), []*function{declared})
	if variadics[name] != nil {
		all = append(all, &function{name: name, params: slices.Repeat([]Type{sqltype.Any}, len(args))})
	}
	return slices.Equal(narrow(name, accepting(all, args), args), []*function{declared})
}

// MayPreferComparison reports whether a declared comparison may fit its operands better than the built-in one, although
// one of them needs a cast. A literal takes the type of the other operand, so it needs none.
func MayPreferComparison(params, args []Type) bool {
	if len(params) != 2 || len(args) != 2 || slices.Contains(args, Unknown) || comparesExactly(args[0], args[1]) {
		return false
	}
	fits := len(accepting([]*function{{params: params}}, args)) > 0
	return fits && !params[0].Is(params[1]) && (params[0].Is(args[0]) || params[1].Is(args[1]))
}

// comparesExactly reports whether PostgreSQL has a comparison of two types that needs no cast.
func comparesExactly(a, b Type) bool {
	return a.Is(b) || a.IsInt() && b.IsInt() || a.IsFloat() && b.IsFloat() || a.IsTime() && b.IsTime()
}

// Rivals reports whether a declared function with the given parameters fits the arguments of a call at least as well as
// the built-in functions of its name. One with the same parameters hides it, unless winsTies is set.
func Rivals(name string, params, args []Type, winsTies bool) bool {
	declared := &function{name: name, params: params}
	builtins := accepting(offered(name, overloadsOf(name), args), args)
	if overloadsOf(name) == nil || IsOrderedSet(name) { // it has no complete signatures, and checks its arguments itself
		builtins = []*function{{name: name, params: slices.Repeat([]Type{sqltype.Any}, len(args))}}
	}
	hides := func(f *function) bool {
		return slices.EqualFunc(f.params, params, func(a, b Type) bool { return a.Extension().Is(b.Extension()) })
	}
	if !winsTies && slices.ContainsFunc(builtins, hides) {
		return false
	}
	all := slices.Concat(builtins, accepting([]*function{declared}, args))
	return slices.Contains(narrow(name, all, args), declared)
}

// RefusesCount reports whether a name is that of a built-in function or aggregate that never takes n arguments.
func RefusesCount(name string, n int) bool {
	overloads := byName[name]
	switch {
	case variadics[name] != nil, name == "unnest": // which takes several arrays in FROM
		return false
	case IsAggregate(name):
		overloads = aggregates[name].overloads
	case IsSetReturning(name):
		overloads = setFunctions[name].overloads
	}
	return overloads != nil && !slices.ContainsFunc(overloads, func(f *function) bool { return len(f.params) == n })
}

// Instantiate replaces sqltype.Any in the type of a parameter or a result.
func Instantiate(t, element Type) Type { return instantiate(t, element) }
