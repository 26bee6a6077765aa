package planner

import "github.com/tridentd/tridentd/internal/compile/algebra"

// overBranch returns an expression over a Union as one over its input i.
func overBranch(union *node, i int, e *expr) *expr {
	return algebra.Rename(algebra.IDs(union.Into), union.Columns[i]).Expr(e)
}

// branchRepeats reports whether n is a Union with an input that has the value of an expression for each element.
func (d *documents) branchRepeats(n *node, e *expr) bool {
	if n.Op != algebra.Union {
		return false
	}
	for i, in := range n.In {
		if d.isRepeated(in, overBranch(n, i, e)) {
			return true
		}
	}
	return false
}

// rewriteUnion makes each input of a Union compute the wanted columns, and drops the documents that nothing reads then.
func (w *narrower) rewriteUnion(n *node, wanted computed) *node {
	kept, _ := split(n.Into, func(c algebra.Column) bool { return w.used[c.ID] || !w.has(c.ID) })
	union := &node{Op: algebra.Union, Into: append(kept, wanted.into...), OthersFail: n.OthersFail}
	for i, in := range n.In {
		columns := algebra.Rename(algebra.IDs(n.Into), n.Columns[i]).All(algebra.IDs(kept))
		var parts computed
		for _, value := range wanted.values {
			columns = append(columns, w.columnFor(overBranch(n, i, value), &parts).Column)
		}
		w.use(columns)
		union.In = append(union.In, w.rewrite(in, parts))
		union.Columns = append(union.Columns, columns)
	}
	return union
}

// allOrigins is origin, except that it continues into the inputs of a Union, and returns the union of their origins. It
// returns nil if the values may not be computed for further rows.
func (w *narrower) allOrigins(n *node, e *expr) (*node, *expr) {
	source, there := w.origin(n, e)
	if source == nil || !harmless(there) {
		return nil, nil
	}
	if !w.branchRepeats(source, there) {
		return source, there
	}
	document := w.columns.New("document", there.Type.Type)
	union := &node{Op: algebra.Union, Into: []algebra.Column{document}}
	for i, in := range source.In {
		value := overBranch(source, i, there)
		if w.isRepeated(in, value) {
			in, value = w.allOrigins(in, value)
		}
		if in == nil || tellsEqualKeysApart(value, in) {
			return nil, nil
		}
		in, columns := w.columns.Compute(in, document.Name, value)
		union.In = append(union.In, in)
		union.Columns = append(union.Columns, columns)
	}
	return union, document.Ref()
}
