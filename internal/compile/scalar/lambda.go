package scalar

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Lambda applies filter, map, any or all to a list. body translates the expression for one element, given its type.
// weight is how many values the evaluation of one element counts as: see MaxMemory.
func (b *Builder) Lambda(s Source, name string, list *Expr, weight int, body func(element types.Type) *Expr) *Expr {
	if list.Type.Kind != vec.List || list.Type.Elem == vec.Null {
		list = b.Coerce(list, tList, name+"()", "a list")
	}
	if list.bad() {
		return &Expr{Source: s}
	}
	x, t := body(types.Of(list.Type.Elem)), tBool
	switch {
	case name != "map":
		x = b.Coerce(x, tBool, name+"()", "a condition")
	case x.Type.Kind == vec.List || x.Type.Kind == vec.Null:
		x = b.convert(x, tAny, "")
	}
	switch {
	case x.bad():
		return &Expr{Source: s}
	case name == "filter":
		t = list.Type.Type
	case name == "map":
		t = vec.ListOf(x.Type.Kind)
	}
	e := node(s, Lambda, t, list.Type.Nullable, list, x)
	e.Name, e.N = name, weight
	return e
}

func newLambdaKernel(e *Expr, in *columns) kernel {
	inner := &columns{outer: in, sharesInvariants: e.Name == Select || e.Name == Where}
	k := &lambdaKernel{
		list: newOperandKernel(e.Args[0], e, in), body: newOperandKernel(e.Args[1], nil, inner),
		t: e.Type.Type, rowSize: value.Size * e.N,
		finish: (*lambdaKernel).quantify, all: e.Name == "all",
	}
	k.captured = inner.captured
	switch e.Name {
	case "filter", Where:
		k.finish = (*lambdaKernel).keep
	case "map", Select:
		k.finish = (*lambdaKernel).collect
	}
	for range 1 + len(k.captured) {
		k.rows.Cols = append(k.rows.Cols, new(vec.Column))
	}
	return k
}

// lambdaKernel evaluates its body for the elements of all selected lists at once. A null list gives null. If the body
// fails for an element, the row fails.
type lambdaKernel struct {
	list, body kernel
	t          vec.Type
	captured   []int
	rowSize    int // the memory that one element takes in the body's columns
	all        bool
	// finish computes row r of out from the results of its elements, which are the rows from..to of the body.
	finish func(k *lambdaKernel, m *machine, r int32, results *vec.Column, from, to int, out *vec.Column)

	inner            machine
	ctx              Context
	rows             vec.Rows
	bufList, bufBody vec.Column
	expanded         []int32 // the enclosing rows that have a list
	parents          []int32 // for each row of the body, its enclosing row
	elements         []int32 // and its index among the elements of the lists
	sel              []int32
}

func (k *lambdaKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	lists := k.list.eval(m, sel, &k.bufList)
	out.Reset(k.t, m.n)
	k.expand(m, lists, sel, out)
	var results *vec.Column
	if len(k.parents) > 0 {
		results = k.evalBody(m, lists)
	}
	from := 0
	for _, r := range k.expanded {
		to := from + int(lists.List[r].Len)
		k.finish(k, m, r, results, from, to, out)
		from = to
	}
	return out
}

func (k *lambdaKernel) expand(m *machine, lists *vec.Column, sel []int32, out *vec.Column) {
	k.expanded = k.expanded[:0]
	k.parents = k.parents[:0]
	k.elements = k.elements[:0]
	for _, r := range sel {
		if lists.IsNull(int(r)) {
			out.SetNull(int(r))
			continue
		}
		span := lists.List[r]
		if !m.charge(r, int(span.Len)*k.rowSize, out) {
			continue
		}
		k.expanded = append(k.expanded, r)
		for i := range span.Len {
			k.parents = append(k.parents, r)
			k.elements = append(k.elements, span.Start+i)
		}
	}
}

func (k *lambdaKernel) evalBody(m *machine, lists *vec.Column) *vec.Column {
	k.rows.N = len(k.parents)
	k.rows.Cols[0].Gather(lists.Elems, k.elements)
	for i, column := range k.captured {
		k.rows.Cols[1+i].Share(m.in.Cols[column], k.parents)
	}
	k.ctx = Context{
		Batch: m.ctx.Batch, Partition: m.ctx.Partition, Step: m.ctx.Step, Limit: m.ctx.Limit, Parameters: m.ctx.Parameters,
		Offsets: k.ctx.Offsets[:0], Records: k.ctx.Records[:0], Errs: k.ctx.Errs[:0],
	}
	for _, r := range k.parents {
		k.ctx.Records = append(k.ctx.Records, m.record(r))
		if m.ctx.Offsets != nil {
			k.ctx.Offsets = append(k.ctx.Offsets, m.ctx.Offsets[r])
		}
	}
	k.inner.begin(&k.ctx, &k.rows, m.budget)
	k.sel = vec.Iota(k.sel, k.rows.N)
	results := k.body.eval(&k.inner, k.sel, &k.bufBody)
	for _, e := range k.ctx.Errs {
		m.failWith(k.parents[e.Row], e.Code, e.Err, func() string { return e.Msg })
	}
	return results
}

func isTrue(c *vec.Column, i int) bool { return c.Bool[i] && !c.IsNull(i) }

// quantify finishes any and all. A null condition is not true.
func (k *lambdaKernel) quantify(_ *machine, r int32, results *vec.Column, from, to int, out *vec.Column) {
	for from < to && isTrue(results, from) == k.all {
		from++
	}
	out.Bool[r] = (from == to) == k.all
}

// keep finishes filter.
func (k *lambdaKernel) keep(_ *machine, r int32, results *vec.Column, from, to int, out *vec.Column) {
	start := out.Elems.Len()
	for i := from; i < to; i++ {
		if isTrue(results, i) {
			out.Elems.AppendFrom(k.rows.Cols[0], i)
		}
	}
	out.EndList(int(r), start)
}

// collect finishes map.
func (*lambdaKernel) collect(m *machine, r int32, results *vec.Column, from, to int, out *vec.Column) {
	start := out.Elems.Len()
	for i := from; i < to; i++ {
		if !m.chargeNested(r, results.Value(i), out) {
			return
		}
		out.Elems.AppendFrom(results, i)
	}
	out.EndList(int(r), start)
}
