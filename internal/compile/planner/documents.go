package planner

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// documents knows which values of a query contain a list that it unnests, and are therefore at least as large as the
// list. A document can be a jsonb, an array or a text. A wrong guess affects only costs.
type documents struct {
	isDocument map[id]bool
	paths      map[string]bool      // the pathOf each part of a document that leads to a list
	stored     map[tableColumn]bool // the columns of tables that lists are computed from
	unnests    map[*node]bool       // the results of yieldsElements
}

type tableColumn struct{ table, name string }

// unnestsList reports whether a node makes a number of rows that depends on a value.
func unnestsList(n *node) bool {
	return n.Op == algebra.Unnest && n.Windows == algebra.Windows{} && !sqlfunc.HasFixedLength(n.Exprs[0])
}

var listUnnests = &algebra.Search{Matches: unnestsList}

// findDocuments surveys a tree. Of the views in it, it takes only where their lists come from.
func findDocuments(n *node) *documents {
	d := &documents{isDocument: map[id]bool{}, paths: map[string]bool{}, stored: map[tableColumn]bool{}, unnests: map[*node]bool{}}
	if d.yieldsElements(n) {
		d.learnFromViews(n)
		d.markSources(n, map[id]bool{})
		d.markResults(n)
	}
	return d
}

// yieldsElements reports whether a tree, or a view in it, has a node that unnestsList.
func (d *documents) yieldsElements(n *node) bool {
	has, known := d.unnests[n]
	if known {
		return has
	}
	if n.IsInput() {
		has = listUnnests.Finds(n)
	} else {
		has = unnestsList(n) || slices.ContainsFunc(n.In, d.yieldsElements)
	}
	d.unnests[n] = has
	return has
}

// hasElements is yieldsElements for the nodes that belong to the query itself, and so may be rewritten.
func (d *documents) hasElements(n *node) bool { return !n.IsInput() && d.yieldsElements(n) }

// learnFromViews notes where the views in a tree find their lists. A join may bring the elements back to those documents.
func (d *documents) learnFromViews(n *node) {
	type key struct{}
	var ofView *documents
	switch n.Op {
	case algebra.View:
		ofView = findDocuments(n.In[0])
	case algebra.Reference:
		ofView = algebra.Derive(n.Layer, key{}, func() *documents { return findDocuments(n.Layer.Root) })
	default:
		for _, in := range n.In {
			d.learnFromViews(in)
		}
		return
	}
	maps.Copy(d.paths, ofView.paths)
	maps.Copy(d.stored, ofView.stored)
}

func canBeLarge(t vec.Type) bool {
	return t.Kind == vec.String || t.Kind == vec.Bytes || t.Kind == vec.List || t.Kind == vec.Any
}

// pathOf returns a text that is the same for the copies of an expression over other columns.
func pathOf(e *expr) string { return e.Format(func(id) string { return "" }) }

// markSources marks the values that the lists of a tree are computed from. sources collects their columns, of any type.
func (d *documents) markSources(n *node, sources map[id]bool) {
	for _, c := range n.Into {
		if n.Op == algebra.Table && d.has(c.ID) {
			d.stored[tableColumn{n.Name, c.Name}] = true
		}
	}
	if n.IsInput() {
		return
	}
	for i, e := range n.Exprs {
		if unnestsList(n) || n.Op == algebra.Project && sources[n.Into[i].ID] {
			d.markOperands(e, sources)
		}
	}
	for _, e := range n.Expressions() {
		d.markListsIn(e, sources)
	}
	for i, in := range n.In {
		for _, c := range n.Into {
			if n.Op == algebra.Union && sources[c.ID] {
				d.markOperands(overBranch(n, i, c.Ref()), sources)
			}
		}
		d.markSources(in, sources)
	}
}

// markListsIn marks the sources of the lists that an expression reads without unnesting them: those at a known path,
// and the arrays that it subscripts.
func (d *documents) markListsIn(e *expr, sources map[id]bool) {
	for part := range e.Nodes() {
		if !sqlfunc.Extracts(part) {
			continue
		}
		whole := part.Args[0]
		isComputedArray := whole.Op == scalar.Apply && whole.Type.Kind == vec.List && !sqlfunc.HasFixedLength(whole)
		if isComputedArray || d.paths[pathOf(part)] {
			d.markOperands(whole, sources)
		}
	}
}

func (d *documents) markOperands(e *expr, sources map[id]bool) {
	operands := e.Args
	switch {
	case e.Op == scalar.Column:
		sources[e.Column] = true
		d.isDocument[e.Column] = canBeLarge(e.Type.Type)
	case e.Op == scalar.If:
		operands = operands[1:]
	case e.Op == scalar.Lambda, sqlfunc.IsSeekRows(e):
		operands = operands[:1]
	case sqlfunc.Extracts(e):
		d.paths[pathOf(e)] = true
	}
	for _, x := range operands {
		d.markOperands(x, sources)
	}
}

// markResults marks the columns that are computed from whole documents, or that a join equates with them.
// It also marks all arrays, because they often run parallel to the one that is unnested.
func (d *documents) markResults(n *node) {
	for _, c := range n.Output() {
		if c.Type.Kind == vec.List || n.Op == algebra.Table && d.stored[tableColumn{n.Name, c.Name}] {
			d.isDocument[c.ID] = true
		}
	}
	if n.IsInput() {
		return
	}
	for _, in := range n.In {
		d.markResults(in)
	}
	for i, e := range n.Exprs {
		if n.Op == algebra.Project && d.isLarge(e) {
			d.isDocument[n.Into[i].ID] = true
		}
	}
	for i, call := range n.Calls {
		if isExtremeCall(call) && d.isLarge(call.Args[0]) {
			d.isDocument[n.Into[i].ID] = true
		}
	}
	if n.Op == algebra.Union { // a document in one input is one in all
		sources := map[id]bool{}
		for i, c := range n.Into {
			if slices.ContainsFunc(n.Columns, func(branch []id) bool { return d.has(branch[i]) }) {
				d.markOperands(c.Ref(), sources)
			}
		}
		d.markSources(n, sources)
	}
	if n.Op == algebra.Join {
		for i, left := range n.Columns[0] {
			if right := n.Columns[1][i]; d.has(left) || d.has(right) {
				d.isDocument[left] = true
				d.isDocument[right] = true
			}
		}
	}
}

func (d *documents) has(c id) bool { return d.isDocument[c] }

// isLarge reports whether the value of an expression contains a list.
func (d *documents) isLarge(e *expr) bool {
	switch {
	case e.Op == scalar.Column:
		return d.has(e.Column)
	case !canBeLarge(e.Type.Type), isOnlyAfterFailure(e):
		return false
	case sqlfunc.Shortens(e) && !d.paths[pathOf(e)]:
		return false
	}
	return slices.ContainsFunc(e.Args, d.isLarge)
}

// mayBeLarge is isLarge, but does not assume that the part which is removed from a document is its list.
func (d *documents) mayBeLarge(e *expr) bool {
	return d.isLarge(e) || sqlfunc.RemovesPart(e) && d.mayBeLarge(e.Args[0])
}

// readsDocument reports whether an expression reads a document, or a part of another value that may be one.
func (d *documents) readsDocument(e *expr) bool {
	return d.has(e.Column) || sqlfunc.Extracts(e) || slices.ContainsFunc(e.Args, d.readsDocument)
}

// origin returns the lowest part of n that has the values of an expression before they are repeated for each element,
// and the expression over that part. It returns nil if they are not repeated. It stops at a Union.
func (d *documents) origin(n *node, e *expr) (*node, *expr) {
	if !d.hasElements(n) {
		return nil, nil
	}
	if d.branchRepeats(n, e) {
		return n, e
	}
	side, e := inputFor(n, e)
	if side < 0 {
		return nil, nil
	}
	if lower, there := d.origin(n.In[side], e); lower != nil {
		return lower, there
	}
	if n.Op == algebra.Join && n.Kind.Pairs() {
		other := n.In[1-side]
		if d.yieldsElements(other) && !other.Unique(n.Columns[1-side]...) {
			return n.In[side], e
		}
	}
	if unnestsList(n) {
		return n.In[0], e
	}
	return nil, nil
}

func (d *documents) isRepeated(n *node, e *expr) bool {
	source, _ := d.origin(n, e)
	return source != nil
}

// inputFor returns the input of n in which an expression over n has the same value, or -1, and the expression there.
func inputFor(n *node, e *expr) (int, *expr) {
	switch {
	case n.Op == algebra.Project:
		if inlined := inline(nil, n, e); inlined != nil {
			return 0, inlined
		}
	case n.Op == algebra.Join:
		side := slices.IndexFunc(n.In, func(in *node) bool { return in.Computes(e) })
		addsNulls := n.Kind == algebra.Full || n.Kind == algebra.Left && side == 1
		if side >= 0 && (!addsNulls || sqlfunc.Strict(e, n.In[side].Has)) {
			return side, e
		}
	case n.Op == algebra.Aggregate && (n.Total || !sqlfunc.IsSurrogate(e) && tellsEqualKeysApart(e, n)):
	case n.Op != algebra.Union && n.In[0].Computes(e):
		return 0, e
	}
	return -1, nil
}

// isMovable reports whether a part of an expression computes a value from the columns of its row and nothing else.
func isMovable(e *expr) bool {
	return len(e.Args) > 0 && len(e.Columns()) > 0 && e.Deterministic() && sqlfunc.StandsAlone(e) && !sqlfunc.ReadsClock(e)
}

// failsOutsideTry is sqlfunc.CanFail without the failures that the expression catches.
func failsOutsideTry(e *expr) bool {
	return e.Op != scalar.Try && (failsItself(e) || slices.ContainsFunc(e.Args, failsOutsideTry))
}

// failsItself is sqlfunc.CanFail without the operands. It ignores the subtraction with which expandOrdinality turns a
// position into an index.
func failsItself(e *expr) bool {
	return e.Func != scalar.Operator("-", 2) && sqlfunc.CanFail(&expr{Op: e.Op, Func: e.Func})
}

// withOperands returns a copy of e with each operand replaced by what f returns for it.
func withOperands(e *expr, f func(*expr) *expr) *expr {
	changed := *e
	changed.Args = slices.Clone(e.Args)
	for i, x := range e.Args {
		changed.Args[i] = f(x)
	}
	return &changed
}

// avoidsCopiesOfList reports whether an expression has a loop of foldLists or a surrogate of narrowElements.
func avoidsCopiesOfList(e *expr) bool {
	isLoop := e.Op == scalar.Lambda && e.Name == scalar.Select || isNotEmpty(e)
	return isLoop || sqlfunc.IsSurrogate(e) || slices.ContainsFunc(e.Args, avoidsCopiesOfList)
}
