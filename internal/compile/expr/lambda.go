package expr

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/expr/ast"
)

// lambdaScope describes the rows that the body of a lambda is evaluated over: one for each element of a list. Column 0
// holds the element, and the others hold the enclosing fields that the body names.
type lambdaScope struct {
	outer    *lambdaScope // nil in the outermost lambda
	param    string
	element  Type
	captured []int // the enclosing column of each column after the first
}

// lookup resolves a name within a lambda, or outside any if l is nil.
func (c *compiler) lookup(l *lambdaScope, name string) (Field, bool) {
	if l == nil {
		return c.s.Lookup(name)
	}
	if root, _, dotted := strings.Cut(name, "."); root == l.param {
		return Field{Type: l.element}, !dotted
	}
	f, ok := c.lookup(l.outer, name)
	if !ok {
		return f, false
	}
	i := slices.Index(l.captured, f.Index)
	if i < 0 {
		i, l.captured = len(l.captured), append(l.captured, f.Index)
	}
	f.Index = 1 + i
	return f, true
}

// overList compiles a call of filter, map, any or all.
func (c *compiler) overList(x *ast.CallNode, name string) operand {
	if len(x.Arguments) != 2 {
		c.errs.add(arityError(c.e.at(x), name, 2, 2, len(x.Arguments)))
		return operand{node: x}
	}
	list := c.expr(x.Arguments[0])
	if list.t.Kind != vec.List || list.t.Elem == vec.Null {
		list = c.coerce(list, tList, name+"()", "a list")
	}
	if list.bad() {
		return operand{node: x}
	}
	l := x.Arguments[1].(*ast.LambdaNode)
	scope := &lambdaScope{outer: c.lambda, param: l.Param, element: Type{vec.Type{Kind: list.t.Elem}, true}}
	c.lambda = scope
	body := c.expr(l.Body)
	k := &lambdaKernel{list: list.k, t: tBool, finish: (*lambdaKernel).quantify, all: name == "all"}
	switch {
	case name != "map":
		body = c.coerce(body, tBool, name+"()", "a condition")
	case body.t.Kind == vec.List || body.t.Kind == vec.Null:
		body = c.convert(body, tAny, "")
	}
	if c.lambda = scope.outer; body.bad() {
		return operand{node: x}
	}
	switch name {
	case "filter":
		k.t, k.finish = list.t.Type, (*lambdaKernel).keep
	case "map":
		k.t, k.finish = vec.ListOf(body.t.Kind), (*lambdaKernel).collect
	}
	k.body, k.captured, k.rowSize = body.k, scope.captured, value.Size*(1+countOperators(l.Body))
	for range 1 + len(k.captured) {
		k.rows.Cols = append(k.rows.Cols, new(vec.Column))
	}
	return operand{node: x, t: Type{k.t, list.t.Nullable}, k: k}
}

// countOperators returns the number of nodes of n that have operands. Each needs a column for its results.
func countOperators(n ast.Node) int {
	count, leaf := 0, true
	children(n, func(child ast.Node) { count, leaf = count+countOperators(child), false })
	if leaf {
		return 0
	}
	return count + 1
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
	k.expanded, k.parents, k.elements = k.expanded[:0], k.parents[:0], k.elements[:0]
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
			k.parents, k.elements = append(k.parents, r), append(k.elements, span.Start+i)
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
		Batch: m.ctx.Batch, Partition: m.ctx.Partition, Step: m.ctx.Step,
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
		m.failWith(k.parents[e.Row], e.Err, func() string { return e.Msg })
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
