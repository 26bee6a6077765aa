package sqlfunc

import (
	"errors"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file makes loops over columns from Go functions over single values. The Go types of a function's parameters and
// result select how the columns are read and written. Operations that most queries run for every row have loops of
// their own.
//
// The constructors are not inlined, because each use would get its own copy of their closures.

// kernel is how a function is computed.
type kernel struct {
	loop       func(call *scalar.Expr) scalar.Loop
	takesNulls bool
}

func (k kernel) takingNulls() kernel {
	k.takesNulls = true
	return k
}

// errNull is what a Go function returns in order to give null.
var errNull = errors.New("null")

func nullUnless(ok bool) error {
	if ok {
		return nil
	}
	return errNull
}

type (
	getter[T any] = func(c *vec.Column, r int32) T
	setter[T any] = func(c scalar.Caller, out *vec.Column, r int32, v T) error
)

// accessor finds the getter or setter of type F.
func accessor[F any]() F {
	for _, a := range accessors {
		if f, ok := a.(F); ok {
			return f
		}
	}
	panic("sqlfunc: a kernel has a parameter or a result of a type that no column holds")
}

var accessors = []any{
	func(c *vec.Column, r int32) bool { return c.Bool[r] },
	func(c *vec.Column, r int32) int64 { return c.Int[r] },
	func(c *vec.Column, r int32) float64 { return c.Float[r] },
	func(c *vec.Column, r int32) decimal.Decimal { return c.Dec[r] },
	func(c *vec.Column, r int32) string { return vec.Text(c.Str[r]) },
	func(c *vec.Column, r int32) pgtext.JSON { return document(vec.Text(c.Str[r])) },
	func(c *vec.Column, r int32) pgtext.JSONText { return pgtext.JSONText(vec.Text(c.Str[r])) },
	func(c *vec.Column, r int32) pgtext.TimeOfDay { return parseTimeOfDay(vec.Text(c.Str[r])) },
	func(c *vec.Column, r int32) pgtext.Numeric { return parseScaled(vec.Text(c.Str[r])) },
	func(c *vec.Column, r int32) pgtext.Interval { return decodeInterval(vec.Text(c.Str[r])) },
	func(c *vec.Column, r int32) pgtext.Stamp { return stampOf(c.Instant(int(r))) },
	func(c *vec.Column, r int32) value.Value { return c.Value(int(r)) },
	func(c *vec.Column, r int32) []value.Value { return c.Value(int(r)).List() },

	func(_ scalar.Caller, out *vec.Column, r int32, v bool) error { out.Bool[r] = v; return nil },
	func(_ scalar.Caller, out *vec.Column, r int32, v int64) error { out.Int[r] = v; return nil },
	func(_ scalar.Caller, out *vec.Column, r int32, v float64) error { out.Float[r] = v; return nil },
	func(_ scalar.Caller, out *vec.Column, r int32, v decimal.Decimal) error { out.Dec[r] = v; return nil },
	setString,
	func(c scalar.Caller, out *vec.Column, r int32, v pgtext.JSON) error {
		return setString(c, out, r, string(v))
	},
	func(c scalar.Caller, out *vec.Column, r int32, v pgtext.JSONText) error {
		return setString(c, out, r, string(v))
	},
	func(c scalar.Caller, out *vec.Column, r int32, v pgtext.TimeOfDay) error {
		return setString(c, out, r, v.String())
	},
	func(c scalar.Caller, out *vec.Column, r int32, v pgtext.Numeric) error {
		return setString(c, out, r, v.String())
	},
	func(c scalar.Caller, out *vec.Column, r int32, v pgtext.Interval) error {
		if err := v.Check(); err != nil {
			return err
		}
		return setString(c, out, r, encodeInterval(v))
	},
	func(_ scalar.Caller, out *vec.Column, r int32, v pgtext.Stamp) error {
		t, err := instantOf(v)
		out.SetInstant(int(r), t)
		return err
	},
	setValue,
	func(c scalar.Caller, out *vec.Column, r int32, v []value.Value) error {
		return setValue(c, out, r, value.ListOf(v))
	},
}

func setString(c scalar.Caller, out *vec.Column, r int32, s string) error {
	if c.Charge(r, len(s)) {
		out.Str[r] = vec.Raw(s)
	}
	return nil
}

func setValue(c scalar.Caller, out *vec.Column, r int32, v value.Value) error {
	if size, _ := value.Measure(v, scalar.MaxMemory); size > value.Size && !c.Charge(r, size) {
		return nil
	}
	return out.SetValue(int(r), v)
}

// affordable returns an error if a result of n bytes would exceed scalar.MaxMemory.
func affordable(n int64) error {
	if n > scalar.MaxMemory {
		return scalar.ErrTooLarge
	}
	return nil
}

// columns is a kernel that needs no memory of its own.
func columns(loop scalar.Loop) kernel {
	return kernel{loop: func(*scalar.Expr) scalar.Loop { return loop }}
}

// perCall is a kernel that depends on its call, or that has memory of its own.
//
//go:noinline
func perCall(build func(call *scalar.Expr) kernel) kernel {
	return kernel{loop: func(call *scalar.Expr) scalar.Loop { return build(call).loop(call) }}
}

// generically is a kernel that depends on the type that "any" stands for.
//
//go:noinline
func generically(build func(t Type) kernel) kernel {
	return perCall(func(call *scalar.Expr) kernel { return build(sqltype.MustDecode(call.Name)) })
}

// costly is a kernel whose work for one row can far exceed the size of its arguments. It must call Spend of the running
// evaluation, which c points to.
//
//go:noinline
func costly(build func(c *scalar.Caller) kernel) kernel {
	return kernel{loop: func(call *scalar.Expr) scalar.Loop {
		current := new(scalar.Caller)
		loop := build(current).loop(call)
		return func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			*current = c
			loop(c, args, sel, out)
		}
	}}
}

// costly2 is fn2 for a costly function.
//
//go:noinline
func costly2[A, B, R any](f func(scalar.Caller, A, B) (R, error)) kernel {
	return costly(func(c *scalar.Caller) kernel { return fn2(func(a A, b B) (R, error) { return f(*c, a, b) }) })
}

// compiled is a kernel with a text argument that is costly to interpret, such as a pattern. build gets a version of
// compile that remembers its last result.
//
//go:noinline
func compiled[P any](compile func(string) (P, error), build func(func(string) (P, error)) kernel) kernel {
	return perCall(func(*scalar.Expr) kernel {
		var last *string
		var p P
		var err error
		return build(func(s string) (P, error) {
			if last == nil || *last != s {
				own := strings.Clone(s)
				p, err = compile(own)
				last = &own // only now, because a Limit may end compile
			}
			return p, err
		})
	})
}

//go:noinline
func rows[R any](row func(args []*vec.Column, r int32) (R, error)) kernel {
	set := accessor[setter[R]]()
	return columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
		limited := c.Limited()
		for _, r := range sel {
			if limited {
				c.Spend(1)
			}
			v, err := row(args, r)
			if err == nil {
				err = set(c, out, r, v)
			}
			if err != nil {
				settle(c, out, r, err)
			}
		}
	})
}

func settle(c scalar.Caller, out *vec.Column, r int32, err error) {
	if errors.Is(err, errNull) {
		out.SetNull(int(r))
	} else {
		c.Fail(r, err)
	}
}

//go:noinline
func fn1[A, R any](f func(A) (R, error)) kernel {
	a := accessor[getter[A]]()
	return rows(func(args []*vec.Column, r int32) (R, error) { return f(a(args[0], r)) })
}

// argument returns the getter for an argument of a call. It decodes a constant only once.
//
//go:noinline
func argument[T any](e *scalar.Expr) getter[T] {
	get := accessor[getter[T]]()
	if !isConstant(e) || isNull(e) {
		return get
	}
	var c vec.Column
	c.Reset(e.Type.Type, 1)
	_ = c.SetValue(0, e.Value.Value) // a constant is of its type
	v := get(&c, 0)
	return func(*vec.Column, int32) T { return v }
}

//go:noinline
func fn2[A, B, R any](f func(A, B) (R, error)) kernel {
	return perCall(func(call *scalar.Expr) kernel {
		a, b := argument[A](call.Args[0]), argument[B](call.Args[1])
		return rows(func(args []*vec.Column, r int32) (R, error) { return f(a(args[0], r), b(args[1], r)) })
	})
}

//go:noinline
func fn3[A, B, C, R any](f func(A, B, C) (R, error)) kernel {
	return perCall(func(call *scalar.Expr) kernel {
		a := argument[A](call.Args[0])
		b := argument[B](call.Args[1])
		c := argument[C](call.Args[2])
		return rows(func(args []*vec.Column, r int32) (R, error) { return f(a(args[0], r), b(args[1], r), c(args[2], r)) })
	})
}

//go:noinline
func pure1[A, R any](f func(A) R) kernel {
	a := accessor[getter[A]]()
	return rows(func(args []*vec.Column, r int32) (R, error) { return f(a(args[0], r)), nil })
}

//go:noinline
func pure2[A, B, R any](f func(A, B) R) kernel {
	return fn2(func(a A, b B) (R, error) { return f(a, b), nil })
}

// fnN is for any number of arguments. The slice is valid only during the call.
//
//go:noinline
func fnN[R any](f func(args []value.Value) (R, error)) kernel {
	return perCall(func(call *scalar.Expr) kernel {
		values := make([]value.Value, len(call.Args))
		return rows(func(args []*vec.Column, r int32) (R, error) {
			size := 0
			for i, a := range args {
				values[i] = a.Value(int(r))
				if values[i].Kind() == value.String {
					size += len(values[i].Str())
				}
			}
			if err := affordable(int64(size)); err != nil {
				var zero R
				return zero, err
			}
			return f(values)
		})
	})
}

// withNulls is fnN for a function that also gets null arguments.
//
//go:noinline
func withNulls[R any](f func(args []value.Value) (R, error)) kernel { return fnN(f).takingNulls() }
