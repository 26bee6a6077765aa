package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// indexLists makes an inner join of two lists of one row look up its matches in an index of the second list, instead
// of comparing all pairs. The index is an expression that does not read the elements of the first list, so
// narrowElements or a loop of foldLists computes it once for each row. All conditions stay in their places.
func indexLists(root *node, columns *algebra.Columns) *node {
	if columns.Once || !root.Contains(unnestsList) {
		return root
	}
	return indexer{columns}.rewrite(root, nil)
}

type indexer struct{ columns *algebra.Columns }

// rewrite indexes the lists of a tree whose rows matter only if they satisfy the conditions.
func (x indexer) rewrite(n *node, conditions []*expr) *node {
	indexed := n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		indexed.In[i] = x.rewrite(in, requiredOfInput(n, i, conditions))
	}
	if n.Op == algebra.Join && n.Kind == algebra.Inner && isConstant(n.In[1]) {
		indexed.In[1] = x.steps(n.In[1], n, requiredOfInput(n, 1, conditions))
	}
	return indexed
}

// requiredOfInput returns the conditions without which a row of one input of n does not matter, given those of n.
func requiredOfInput(n *node, side int, conditions []*expr) (required []*expr) {
	switch {
	case n.Op == algebra.Filter, n.Op == algebra.Join && n.Kind == algebra.Inner:
		return slices.Concat(n.Exprs, conditions)
	case n.Op == algebra.Project:
		for _, c := range conditions {
			if inlined := inline(nil, n, c); inlined != nil {
				required = append(required, inlined)
			}
		}
	case n.Op == algebra.Unnest, n.Op == algebra.Join && n.Kind != algebra.Full && side == 0:
		return conditions
	}
	return required
}

// steps indexes the lists in the right side of a join, which isConstant.
func (x indexer) steps(n, join *node, conditions []*expr) *node {
	if n.Op == algebra.Single {
		return n
	}
	n = n.On(x.steps(n.In[0], join, requiredOfInput(n, 0, conditions)))
	if !unnestsList(n) || n.Distinct || !isMovableList(n.Exprs[0]) {
		return n
	}
	isKnown := func(c id) bool { return join.In[0].Has(c) || slices.Contains(join.Free(), c) }
	isShared := func(c id) bool { return isKnown(c) && precedesElements(join.In[0], c) }
	isOwn := func(c id) bool { return slices.Contains(algebra.IDs(n.Into), c) }
	if readsAny(n.Exprs[0], func(c id) bool { return !isShared(c) }) {
		return n
	}
	var probes, keys []*expr
	for _, c := range conditions {
		eq, ok := equalityBetween(c, isKnown, func(c id) bool { return isOwn(c) || isShared(c) })
		if ok && readsAny(eq.r, isOwn) && canIndex(eq) {
			probes = append(probes, eq.l)
			keys = append(keys, eq.r)
		}
	}
	if len(keys) == 0 {
		return n
	}
	return x.seek(n, sqlfunc.Tuple(keys...), sqlfunc.Tuple(probes...))
}

// isMovableList reports whether narrowElements can compute a list before an earlier Unnest.
func isMovableList(list *expr) bool {
	for e := range list.Nodes() {
		if e.Column != 0 && canBeLarge(e.Type.Type) {
			return list.Deterministic() && !sqlfunc.ReadsClock(list)
		}
	}
	return false
}

// canIndex reports whether operands that satisfy an equality are not null, and have the same key encoding.
func canIndex(eq equality) bool {
	t := eq.l.Type.Type
	return !eq.nullsMatch && t == eq.r.Type.Type && t.Kind != vec.Any && t.Elem != vec.Any
}

// precedesElements reports whether a list is unnested between the definition of a column and the top of n, with no
// operator after it.
func precedesElements(n *node, c id) bool {
	switch {
	case n.IsStep() && !slices.Contains(algebra.IDs(n.Into), c):
		return unnestsList(n) || precedesElements(n.In[0], c)
	case n.Op == algebra.Join && n.Kind != algebra.Full && isConstant(n.In[1]) && !n.In[1].Has(c):
		return n.Kind.Pairs() && n.In[1].Contains(unnestsList) || precedesElements(n.In[0], c)
	}
	return false
}

// seek returns at least those rows of an Unnest whose key equals the probe. Where the list, a key or the probe fails, it
// visits all elements, so the query fails only if it would without an index.
func (x indexer) seek(unnest *node, key, probe *expr) *node {
	l := &lister{columns: x.columns}
	rows := &listedRows{values: columnValues{}}
	l.unnest(rows, unnest)
	index := sqlfunc.Try(sqlfunc.IndexRows(l.each(rows, l.substitute(key, rows.values))))
	if l.refused {
		return unnest
	}
	list := unnest.Exprs[0]
	positions := unnest.Copy()
	positions.Exprs = []*expr{sqlfunc.Coalesce(sqlfunc.Try(sqlfunc.SeekRows(index, probe)), sqlfunc.RowPositions(list))}
	positions.Distinct = true
	positions.Into = unnest.Into[1:]
	if len(positions.Into) == 0 {
		positions.Into = []algebra.Column{x.columns.New("position", types.Int.Type)}
	}
	position := positions.Into[0].Ref()
	element := sqlfunc.RowAt(list, position)
	if sqlfunc.CanFail(list) { // only a list that is tried can be computed early
		element = sqlfunc.Coalesce(sqlfunc.RowAt(sqlfunc.Try(list), position), element)
	}
	return project(positions, unnest.Into[:1], []*expr{element})
}
