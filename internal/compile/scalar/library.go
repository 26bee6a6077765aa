package scalar

import (
	"errors"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Definition describes a function that another package implements. That package also checks the types of a call and
// makes its node, so the function has no overloads, and a Builder cannot call it.
type Definition struct {
	ID       string // identifies the function in stored plans
	Name     string // how plans print it
	Operator bool   // it is printed between its two operands
	// TakesNulls says that the loop also gets the rows with a null argument. Otherwise their result is null.
	TakesNulls bool
	// Zoned says that the first argument names a time zone.
	Zoned bool
	// Checks says that the function returns its only argument unchanged, or fails.
	Checks bool
	// Imports says that the function reads its only argument, a stored column, as the column's declared type.
	Imports bool
	// Volatile says that each call may have another result, or an effect. Only ad hoc queries have such functions.
	Volatile bool
	// Size estimates the bytes that a call builds from arguments of the given total size. It is nil if it builds none.
	Size func(call *Expr, args float64) float64
	// Loop returns the loop of a call. Each program has its own, so it may hold scratch memory.
	Loop func(call *Expr) Loop
}

// Loop computes a function for the rows in sel. out has been reset to the type of the result.
type Loop func(c Caller, args []*vec.Column, sel []int32, out *vec.Column)

// Caller is the evaluation that runs a Loop.
type Caller struct{ k *callKernel }

// Fail makes a row fail.
func (c Caller) Fail(row int32, err error) {
	if errors.Is(err, ErrTooLarge) {
		c.Charge(row, MaxMemory+1)
		return
	}
	c.k.fail(row, err)
}

// Charge accounts for n bytes that are built for a row. If the record cannot afford them, Charge fails the row and
// returns false.
func (c Caller) Charge(row int32, n int) bool { return c.k.m.charge(row, n, c.k.out) }

// library holds the defined functions by ID. It is filled during initialization and not changed later.
var library = map[string]*Function{}

// Define adds a function that stored plans can refer to. It must be called during initialization.
func Define(d Definition) *Function {
	if library[d.ID] != nil {
		panic("scalar: two functions " + d.ID)
	}
	library[d.ID] = Unlisted(d)
	return library[d.ID]
}

// Unlisted returns a function that stored plans cannot refer to. It may be called at any time.
func Unlisted(d Definition) *Function {
	f := &Function{name: d.Name, operator: d.Operator, nulls: nullPasses, impure: d.Volatile, defined: &d}
	if d.TakesNulls {
		f.nulls = nullIsGiven
	}
	return f
}

// IsVolatileCall reports whether the node itself calls a function that is Definition.Volatile.
func (e *Expr) IsVolatileCall() bool {
	return e.Op == Apply && e.Func.defined != nil && e.Func.defined.Volatile
}

// Volatile reports whether any node of the expression IsVolatileCall.
func (e *Expr) Volatile() bool {
	return !e.walk(func(n *Expr) bool { return !n.IsVolatileCall() })
}

// SameAs returns the column whose value the expression has in every row for which it does not fail, or 0.
func (e *Expr) SameAs() ColumnID {
	if e.Op == Apply && e.Func.defined != nil && e.Func.defined.Checks {
		return e.Args[0].SameAs()
	}
	return e.Column
}

// StandsFor is like SameAs, but also accepts the conversion of a stored column to its declared type, if that keeps the
// kind of the value. It is exact enough only for messages.
func (e *Expr) StandsFor() ColumnID {
	if e.Op == Apply && e.Func.defined != nil && e.Func.defined.Imports && e.Type.Kind == e.Args[0].Type.Kind {
		return e.Args[0].SameAs()
	}
	return e.SameAs()
}

func (d *Definition) loop(call *Expr) loop {
	run := d.Loop(call)
	return func(c *callKernel, _ *machine, args []*vec.Column, sel []int32, out *vec.Column) {
		run(Caller{c}, args, sel, out)
	}
}

// maxFolding is the number of steps, as Caller.Spend counts them, that Evaluate may take.
const maxFolding = 1 << 25

// Evaluate returns the value of an expression that reads no column, as a constant. It returns ErrLimit for one that is
// too costly to compute while a query is compiled, where no timeout could end it. That depends only on the expression.
func Evaluate(e *Expr) (*Expr, error) {
	p := Program{root: newKernel(e, new(columns)), typ: e.Type}
	ctx := Context{Limit: &Limit{counted: true, steps: maxFolding}}
	var out vec.Column
	p.Eval(&ctx, &vec.Rows{N: 1}, nil, &out)
	switch {
	case len(ctx.Errs) == 0:
		return NewConstant(e.Source, e.Type.Type, out.Value(0).Clone()), nil
	case errors.Is(ctx.Errs[0].Err, ErrLimit):
		return nil, ErrLimit
	}
	return nil, pgerror.New(ctx.Errs[0].Code, ctx.Errs[0].Msg)
}
