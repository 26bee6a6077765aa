package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// hinted answers questions about trees from the algebra.Hints of their tables. The answers are only good for estimates.
type hinted struct {
	hints algebra.Hints
	trees map[*node]*node   // the results of assumed
	sizes map[*node]float64 // the results of rows
}

func newHinted(hints algebra.Hints) *hinted {
	return &hinted{hints: hints, trees: map[*node]*node{}, sizes: map[*node]float64{}}
}

// assumed returns a copy of a tree whose tables also have their hinted keys. It must not become part of a plan.
func (h *hinted) assumed(n *node) *node {
	if len(h.hints) == 0 {
		return n
	}
	if known := h.trees[n]; known != nil {
		return known
	}
	c := n.On()
	for _, in := range n.In {
		c.In = append(c.In, h.assumed(in))
	}
	switch n.Op {
	case algebra.Table:
		c.Known = &algebra.KnownKeys{All: h.keysOf(n)}
	case algebra.Reference:
		c.Layer = &algebra.Layer{Root: h.assumed(n.Layer.Root), Columns: n.Layer.Columns}
	default:
	}
	h.trees[n] = c
	return c
}

func (h *hinted) keysOf(table *node) (all [][]id) {
	if len(table.Keys) > 0 {
		all = append(all, table.Keys)
	}
	for _, names := range h.hints[table.Name].Unique {
		key, _ := split(table.Into, func(c algebra.Column) bool { return slices.Contains(names, c.Name) })
		if len(key) == len(names) {
			all = append(all, algebra.IDs(key))
		}
	}
	return all
}

// rows returns the size of the largest table whose rows a tree has, or 0 if none is known.
func (h *hinted) rows(n *node) float64 {
	if n.Op == algebra.Table || len(h.hints) == 0 {
		return float64(h.hints[n.Name].Rows)
	}
	if size, known := h.sizes[n]; known {
		return size
	}
	inputs := n.In
	if n.Op == algebra.Reference {
		inputs = []*node{n.Layer.Root}
	} else if !n.Kind.Pairs() {
		inputs = inputs[:1]
	}
	for _, in := range inputs {
		h.sizes[n] = max(h.sizes[n], h.rows(in))
	}
	return h.sizes[n]
}

// distinct returns the number of values of the table's column that an expression over n comes from, or 0 if that is unknown.
func (h *hinted) distinct(n *node, e *expr) float64 {
	read := algebra.Distinct(e.Columns()...)
	if len(read) != 1 {
		return 0
	}
	for _, in := range n.In {
		if in.Has(read[0]) {
			return h.distinct(in, e)
		}
	}
	switch i := slices.Index(algebra.IDs(n.Into), read[0]); {
	case i < 0:
	case n.Op == algebra.Table && h.assumed(n).Unique(read[0]):
		return h.rows(n)
	case n.Op == algebra.Table:
		return float64(h.hints[n.Name].Distinct[n.Into[i].Name])
	case n.Op == algebra.Project:
		return h.distinct(n.In[0], n.Exprs[i])
	case n.Op == algebra.Union:
		return h.distinct(n.In[0], n.In[0].Ref(n.Columns[0][i]))
	case n.Op == algebra.Reference && n.Layer.Root.Has(n.From[i]):
		return h.distinct(n.Layer.Root, n.Layer.Root.Ref(n.From[i]))
	}
	return 0
}

// hintsOf returns the hints that apply from a node down. above holds the hints of the query that reads the node.
func hintsOf(n *node, columns *algebra.Columns, above algebra.Hints) algebra.Hints {
	if own, ok := columns.Hints[n.Name]; ok && n.Op == algebra.View {
		return own
	}
	return above
}

// hintShared gives the shared subtrees that a tree refers to the hints of the parts that refer to them.
func hintShared(n *node, columns *algebra.Columns, above algebra.Hints) {
	hints := hintsOf(n, columns, above)
	if n.Op == algebra.Shared && len(hints) > 0 {
		columns.Hints[n.Name] = hints
	}
	for _, in := range n.In {
		hintShared(in, columns, hints)
	}
}
