package probe

import "reflect"

// An observed call goes through reflection, which is too slow for a pipeline that checks only some of its batches. So
// each signature has a gate, which calls the plain function directly while there is no observer.
//
// The functions are not inlined, because each caller would get a copy of the closure.

// gate has the variables of a closure that replaces a function of type F. Set.Install fills them.
type gate[F any] struct {
	set             *Set
	plain, observed F
}

// gateParts is a gate of any type.
type gateParts struct {
	set             **Set
	plain, observed any // pointers
	closure         any
}

func newFunction(variable any, g gateParts) *Function {
	return &Function{variable: reflect.ValueOf(variable).Elem(), gate: g}
}

// install makes the gate choose between two functions, and returns its closure.
func (g gateParts) install(s *Set, plain, observed reflect.Value) reflect.Value {
	*g.set = s
	reflect.ValueOf(g.plain).Elem().Set(plain)
	reflect.ValueOf(g.observed).Elem().Set(observed)
	return reflect.ValueOf(g.closure)
}

// Func1 describes a variable whose function has one argument and a result.
//
//go:noinline
func Func1[A, R any](f *func(A) R) *Function {
	g := new(gate[func(A) R])
	return newFunction(f, gateParts{&g.set, &g.plain, &g.observed, func(a A) R {
		call := g.plain
		if g.set.isObserved() {
			call = g.observed
		}
		return call(a)
	}})
}

// Func2 describes a variable whose function has two arguments and a result.
//
//go:noinline
func Func2[A, B, R any](f *func(A, B) R) *Function {
	g := new(gate[func(A, B) R])
	return newFunction(f, gateParts{&g.set, &g.plain, &g.observed, func(a A, b B) R {
		call := g.plain
		if g.set.isObserved() {
			call = g.observed
		}
		return call(a, b)
	}})
}

// Func3 describes a variable whose function has three arguments and a result.
//
//go:noinline
func Func3[A, B, C, R any](f *func(A, B, C) R) *Function {
	g := new(gate[func(A, B, C) R])
	return newFunction(f, gateParts{&g.set, &g.plain, &g.observed, func(a A, b B, c C) R {
		call := g.plain
		if g.set.isObserved() {
			call = g.observed
		}
		return call(a, b, c)
	}})
}

// Func4 describes a variable whose function has four arguments and a result.
//
//go:noinline
func Func4[A, B, C, D, R any](f *func(A, B, C, D) R) *Function {
	g := new(gate[func(A, B, C, D) R])
	return newFunction(f, gateParts{&g.set, &g.plain, &g.observed, func(a A, b B, c C, d D) R {
		call := g.plain
		if g.set.isObserved() {
			call = g.observed
		}
		return call(a, b, c, d)
	}})
}

// Try2 describes a variable whose function has two arguments, a result and an error.
//
//go:noinline
func Try2[A, B, R any](f *func(A, B) (R, error)) *Function {
	g := new(gate[func(A, B) (R, error)])
	return newFunction(f, gateParts{&g.set, &g.plain, &g.observed, func(a A, b B) (R, error) {
		call := g.plain
		if g.set.isObserved() {
			call = g.observed
		}
		return call(a, b)
	}})
}

// Void2 describes a variable whose function has two arguments and no result.
//
//go:noinline
func Void2[A, B any](f *func(A, B)) *Function {
	g := new(gate[func(A, B)])
	return newFunction(f, gateParts{&g.set, &g.plain, &g.observed, func(a A, b B) {
		call := g.plain
		if g.set.isObserved() {
			call = g.observed
		}
		call(a, b)
	}})
}

// Void3 describes a variable whose function has three arguments and no result.
//
//go:noinline
func Void3[A, B, C any](f *func(A, B, C)) *Function {
	g := new(gate[func(A, B, C)])
	return newFunction(f, gateParts{&g.set, &g.plain, &g.observed, func(a A, b B, c C) {
		call := g.plain
		if g.set.isObserved() {
			call = g.observed
		}
		call(a, b, c)
	}})
}
