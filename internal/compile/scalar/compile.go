package scalar

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Compile returns a new program for a valid expression. slot returns the index of a column in vec.Rows.Cols. An
// expression that is always null gives a column of kind Any.
func Compile(e *Expr, slot func(ColumnID) int) *Program {
	if e.Type.Kind == vec.Null {
		e = new(Builder).convert(e, tAny, "")
	}
	return &Program{root: newKernel(e, &columns{slot: slot}), typ: e.Type}
}

// columns says where a kernel finds its input. Within a lambda there is one row for each element of the list: column 0
// holds the element, and the others hold the enclosing columns that the body reads.
type columns struct {
	slot     func(ColumnID) int // outside any lambda
	outer    *columns           // within a lambda
	captured []int              // the enclosing index of each column after the first

	sharesInvariants bool  // the lambda is a Select or a Where
	reads            []int // each result of index that is in captured
}

// index returns the position of a Column or of the Element that is depth levels further out.
func (c *columns) index(e *Expr, depth int) int {
	switch {
	case c.outer == nil:
		return c.slot(e.Column)
	case e.Op == Element && depth == 0:
		return 0
	}
	outer := c.outer.index(e, depth-1)
	if !slices.Contains(c.captured, outer) {
		c.captured = append(c.captured, outer)
	}
	i := 1 + slices.Index(c.captured, outer)
	c.reads = append(c.reads, i)
	return i
}

func newKernel(e *Expr, in *columns) kernel {
	if e.Op == Lambda {
		return newLambdaKernel(e, in)
	}
	t, n := e.Type.Type, len(e.Args)
	args := make([]kernel, n)
	for i, a := range e.Args {
		args[i] = newOperandKernel(a, e, in)
	}
	switch e.Op {
	case Column, Element:
		return &fieldKernel{index: in.index(e, e.N), t: t, name: e.Text}
	case Constant:
		return &constKernel{t: t, v: e.Value.Value}
	case Parameter:
		return &parameterKernel{n: e.N, constant: constKernel{t: t}}
	case Convert:
		return &convertKernel{x: args[0], t: t, need: e.Name, name: e.Args[0].Subject()}
	case Not:
		return &notKernel{x: args[0]}
	case And, Or:
		return &logicKernel{l: args[0], r: args[1], and: e.Op == And, strict: e.N == ThreeValued || !e.Args[0].Type.Nullable}
	case If:
		return &conditionalKernel{cond: args[0], yes: args[1], no: args[2], t: t}
	case Coalesce:
		return &orElseKernel{l: args[0], r: args[1], t: t}
	case IsNull, NotNull:
		return &nullKernel{x: args[0], want: e.Op == IsNull}
	case Try:
		return &tryKernel{x: args[0], mode: e.N}
	case Compare:
		return newCompareKernel(e, args[0], args[1])
	case In:
		k := &inKernel{x: args[0], list: args[1], threeValued: e.N == ThreeValued}
		if e.Args[1].constant() {
			k.prepare(e.Args[0].Type.Kind, e.Args[1].Value.Value)
		}
		return k
	case List:
		return &listKernel{t: t, elems: args, bufs: make([]vec.Column, n), cols: make([]*vec.Column, n)}
	case Object:
		return &objectKernel{parts: args, text: e.Text, bufs: make([]vec.Column, n), cols: make([]*vec.Column, n)}
	case Member:
		return &memberKernel{base: args[0], index: args[1], t: t, optional: e.Name != "", text: e.Text}
	case Apply:
		return newCallKernel(e, args)
	case Invalid, Lambda:
	}
	panic(fmt.Sprintf("scalar: the operation %q of %s does not compile", e.Op, e.Text))
}

// Null returns an untyped null. A front end uses it in place of an expression whose mistakes it has reported.
func Null() *Expr { return NewConstant(Source{Text: "nil"}, types.Any.Type, value.NullValue()) }
