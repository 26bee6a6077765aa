package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// narrowElements keeps a document out of the rows that are made of its elements. Reading or storing it for each of them
// would cost the square of its size.
//
//   - What a later node reads of the document, such as doc ->> 'customer', is computed as early as possible: before the
//     Unnest, or else before the first operator.
//   - In the key of an operator, a short surrogate replaces the document.
//   - If the results of an aggregate or a top-N need the whole document, they look it up by that surrogate.
func narrowElements(n *node, columns *algebra.Columns) *node {
	if !listUnnests.Finds(n) || n.Contains(isRecursive) {
		return n
	}
	n = n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		n.In[i] = narrowElements(in, columns)
	}
	if n.Op != algebra.View {
		return n
	}
	rows := n.In[0]
	w := &narrower{documents: findDocuments(rows), columns: columns, used: map[id]bool{}}
	w.use(n.Uses())
	n.In[0] = w.rewrite(w.withDeterminedAsKeys(rows), computed{})
	if !columns.Once {
		n.In[0] = withKeys(n.In[0], keysAmong(rows, n.Columns[0]))
	}
	return n
}

// narrower rewrites the tree of one view, from the top.
type narrower struct {
	*documents
	columns *algebra.Columns
	used    map[id]bool // the columns that the nodes above the current one read
}

// computed is a list of columns with their values.
type computed struct {
	into   []algebra.Column
	values []*expr
}

func (c *computed) add(column algebra.Column, value *expr) {
	c.into = append(c.into, column)
	c.values = append(c.values, value)
}

func (w *narrower) use(columns []id) {
	for _, c := range columns {
		w.used[c] = true
	}
}

// columnFor returns the column of a list that has a value, and adds it if necessary.
func (w *narrower) columnFor(value *expr, list *computed) *expr {
	i := slices.IndexFunc(list.values, value.Equal)
	if i < 0 {
		i = len(list.values)
		list.add(w.columns.New("part", value.Type.Type), value)
		w.isDocument[list.into[i].ID] = w.isLarge(value)
	}
	ref := list.into[i].Ref()
	ref.Source = value.Source
	return ref
}

// rewrite returns a tree that also has the wanted columns.
func (w *narrower) rewrite(n *node, wanted computed) *node {
	if !w.hasElements(n) {
		return project(n, wanted.into, wanted.values)
	}
	here, below := w.distribute(n, wanted)
	w.use(algebra.ColumnsOf(here.values...))
	if n.Op == algebra.Union {
		return project(w.rewriteUnion(n, below[0]), here.into, here.values)
	}
	if restored := w.withLookup(n); restored != nil {
		return w.rewrite(restored, wanted)
	}

	n = w.withoutUnusedDocuments(n)
	if n.Op == algebra.Project && len(n.Into) == 0 && n.Known == nil {
		return project(w.rewrite(n.In[0], below[0]), here.into, here.values)
	}
	passed := algebra.IDs(below[0].into)
	n = w.withSurrogateKeys(n, below)
	if n.Op == algebra.Aggregate { // they follow from the other keys, so the groups stay the same
		n.Keys = algebra.Distinct(slices.Concat(n.Keys, passed)...)
	}
	if n.Op != algebra.Track { // the operator depends on the form of its conditions
		n = n.WithExpressions(func(e *expr) *expr { return w.narrowOwn(n, e, below) })
	}
	w.use(n.Uses())
	n = n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		n.In[i] = w.rewrite(in, below[i])
	}
	return project(n, here.into, here.values)
}

// distribute divides the wanted columns of a node into those that are computed after it, and those of each input.
func (w *narrower) distribute(n *node, wanted computed) (here computed, below []computed) {
	below = make([]computed, len(n.In))
	for i, value := range wanted.values {
		if side, there := w.moveBelow(n, value); side >= 0 {
			below[side].add(wanted.into[i], there)
			continue
		}
		here.add(wanted.into[i], replaceParts(value, func(part *expr) *expr {
			if side, there := w.moveBelow(n, part); side >= 0 {
				return w.columnFor(there, &below[side])
			}
			return nil
		}))
	}
	return here, below
}

// narrowOwn returns one of a node's own expressions without the parts that its inputs should compute.
func (w *narrower) narrowOwn(n *node, e *expr, below []computed) *expr {
	for side, in := range n.In {
		e = replaceParts(w.withFailuresDeferred(e, in), func(part *expr) *expr {
			if !in.Computes(part) {
				return nil
			}
			// A join stores the columns that its conditions read.
			savesState := n.Op == algebra.Join && w.isWorthMoving(part) && w.canPassOperator(part)
			if further, _ := w.moveBelow(in, part); further < 0 && !savesState {
				return nil
			}
			return w.columnFor(part, &below[side])
		})
	}
	return e
}

// replaceParts replaces the largest parts of an expression for which f does not return nil.
func replaceParts(e *expr, f func(*expr) *expr) *expr {
	if replaced := f(e); replaced != nil {
		return replaced
	}
	return withOperands(e, func(x *expr) *expr { return replaceParts(x, f) })
}

// moveBelow is inputFor, if moving the expression takes it below an Unnest or an operator that elements pass through.
func (w *narrower) moveBelow(n *node, e *expr) (int, *expr) {
	if !w.hasElements(n) || !w.isWorthMoving(e) {
		return -1, nil
	}
	if n.Op == algebra.Union && w.canPassOperator(e) {
		return 0, e // rewriteUnion translates it for each input
	}
	side, there := inputFor(n, e)
	var moves bool
	switch {
	case side < 0:
	case n.Op == algebra.Filter, n.Op == algebra.Project:
		further, _ := w.moveBelow(n.In[0], there)
		moves = further >= 0
	case n.Op == algebra.Unnest:
		moves = !failsOutsideTry(e) || isPartOfList(n, e)
	default:
		moves = w.canPassOperator(e)
	}
	if !moves {
		return -1, nil
	}
	return side, there
}

func (w *narrower) isWorthMoving(e *expr) bool { return w.readsDocument(e) && isMovable(e) }

func (w *narrower) canPassOperator(e *expr) bool { return !w.isLarge(e) && !failsOutsideTry(e) }

// isPartOfList reports whether an Unnest evaluates an expression for each of its input rows anyway. That holds for the
// lists of the set-returning functions in one SELECT list.
func isPartOfList(unnest *node, e *expr) bool {
	in := unnest.In[0]
	for i, list := range in.Exprs {
		if in.Op == algebra.Project && slices.Contains(unnest.Uses(), in.Into[i].ID) && alwaysEvaluates(list, e) {
			return true // see expandOrdinality
		}
	}
	return alwaysEvaluates(unnest.Exprs[0], e)
}

// alwaysEvaluates reports whether each evaluation of e includes that of part.
func alwaysEvaluates(e, part *expr) bool {
	inOperand := func(x *expr) bool { return alwaysEvaluates(x, part) }
	return e.Equal(part) || e.Op == scalar.Apply && slices.ContainsFunc(e.Args, inOperand)
}

// withoutUnusedDocuments removes the documents that a Project computes and that nothing reads any more.
func (w *narrower) withoutUnusedDocuments(n *node) *node {
	if n.Op != algebra.Project {
		return n
	}
	var kept computed
	for i, c := range n.Into {
		if w.used[c.ID] || !w.has(c.ID) {
			kept.add(c, n.Exprs[i])
		}
	}
	n = n.Copy()
	n.Into, n.Exprs = kept.into, kept.values
	return n
}
