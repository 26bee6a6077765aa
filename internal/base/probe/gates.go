package probe

import "reflect"

// An observed call goes through reflection, which is too slow for a pipeline that checks only some of its batches. So
// each signature has a gate, which calls the plain function directly while there is no observer.

func newFunction(variable, gate any) *Function {
	return &Function{variable: reflect.ValueOf(variable).Elem(), gate: gate}
}

// Func1 describes a variable whose function has one argument and a result.
func Func1[A, R any](f *func(A) R) *Function {
	return newFunction(f, gateFunc1[A, R])
}

func gateFunc1[A, R any](s *Set, plain, observed func(A) R) func(A) R {
	return func(a A) R {
		if s.isObserved() {
			return observed(a)
		}
		return plain(a)
	}
}

// Func2 describes a variable whose function has two arguments and a result.
func Func2[A, B, R any](f *func(A, B) R) *Function {
	return newFunction(f, gateFunc2[A, B, R])
}

func gateFunc2[A, B, R any](s *Set, plain, observed func(A, B) R) func(A, B) R {
	return func(a A, b B) R {
		if s.isObserved() {
			return observed(a, b)
		}
		return plain(a, b)
	}
}

// Func3 describes a variable whose function has three arguments and a result.
func Func3[A, B, C, R any](f *func(A, B, C) R) *Function {
	return newFunction(f, gateFunc3[A, B, C, R])
}

func gateFunc3[A, B, C, R any](s *Set, plain, observed func(A, B, C) R) func(A, B, C) R {
	return func(a A, b B, c C) R {
		if s.isObserved() {
			return observed(a, b, c)
		}
		return plain(a, b, c)
	}
}

// Func4 describes a variable whose function has four arguments and a result.
func Func4[A, B, C, D, R any](f *func(A, B, C, D) R) *Function {
	return newFunction(f, gateFunc4[A, B, C, D, R])
}

func gateFunc4[A, B, C, D, R any](s *Set, plain, observed func(A, B, C, D) R) func(A, B, C, D) R {
	return func(a A, b B, c C, d D) R {
		if s.isObserved() {
			return observed(a, b, c, d)
		}
		return plain(a, b, c, d)
	}
}

// Try2 describes a variable whose function has two arguments, a result and an error.
func Try2[A, B, R any](f *func(A, B) (R, error)) *Function {
	return newFunction(f, gateTry2[A, B, R])
}

func gateTry2[A, B, R any](s *Set, plain, observed func(A, B) (R, error)) func(A, B) (R, error) {
	return func(a A, b B) (R, error) {
		if s.isObserved() {
			return observed(a, b)
		}
		return plain(a, b)
	}
}

// Void2 describes a variable whose function has two arguments and no result.
func Void2[A, B any](f *func(A, B)) *Function {
	return newFunction(f, gateVoid2[A, B])
}

func gateVoid2[A, B any](s *Set, plain, observed func(A, B)) func(A, B) {
	return func(a A, b B) {
		if s.isObserved() {
			observed(a, b)
		} else {
			plain(a, b)
		}
	}
}

// Void3 describes a variable whose function has three arguments and no result.
func Void3[A, B, C any](f *func(A, B, C)) *Function {
	return newFunction(f, gateVoid3[A, B, C])
}

func gateVoid3[A, B, C any](s *Set, plain, observed func(A, B, C)) func(A, B, C) {
	return func(a A, b B, c C) {
		if s.isObserved() {
			observed(a, b, c)
		} else {
			plain(a, b, c)
		}
	}
}
