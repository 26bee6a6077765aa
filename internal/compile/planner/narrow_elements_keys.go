package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// repeats reports whether a column is a document that the rows of n have for each of its elements.
func (w *narrower) repeats(n *node, c id) bool { return w.has(c) && w.isRepeated(n, n.Ref(c)) }

// withSurrogateKeys returns a copy of n that tells repeated documents apart by their surrogates, which it adds to below.
func (w *narrower) withSurrogateKeys(n *node, below []computed) *node {
	surrogate := func(side int, c id) id { return w.columnFor(sqlfunc.Surrogate(n.In[side].Ref(c)), &below[side]).Column }
	replace := func(columns []id) []id {
		columns = slices.Clone(columns)
		for i, c := range columns {
			if !w.used[c] && w.repeats(n.In[0], c) {
				columns[i] = surrogate(0, c)
			}
		}
		return columns
	}
	n = n.Copy()
	switch n.Op {
	case algebra.Join:
		left, right := slices.Clone(n.Columns[0]), slices.Clone(n.Columns[1])
		for i := range left {
			if w.repeats(n.In[0], left[i]) || w.repeats(n.In[1], right[i]) {
				left[i] = surrogate(0, left[i])
				right[i] = surrogate(1, right[i])
			}
		}
		n.Columns = [][]id{left, right}
	case algebra.Aggregate, algebra.Rank, algebra.Over:
		n.Keys = replace(n.Keys)
		n.Ties = replace(n.Ties)
		n.Calls = slices.Clone(n.Calls)
		for i, call := range n.Calls {
			if call.Fn == aggfunc.CountDistinct.Name && w.isLarge(call.Args[0]) {
				n.Calls[i].Args = []*expr{sqlfunc.Surrogate(call.Args[0])}
			}
		}
	default:
	}
	return n
}

func isExtremeCall(c algebra.Call) bool { return c.Fn == aggfunc.Min.Name || c.Fn == aggfunc.Max.Name }

// withDeterminedAsKeys turns the min or max of a document into a key of its aggregate, if each group has only one
// document. The binder adds such a call for a jsonb that is selected under GROUP BY id.
func (w *narrower) withDeterminedAsKeys(n *node) *node {
	if !w.hasElements(n) {
		return n
	}
	n = n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		n.In[i] = w.withDeterminedAsKeys(in)
	}
	if n.Op != algebra.Aggregate || n.Total {
		return n
	}
	in := n.In[0]
	var keys computed
	rest := n.Copy()
	rest.Calls, rest.Into = nil, nil
	for i, call := range n.Calls {
		picksDocument := isExtremeCall(call) && w.has(n.Into[i].ID) && harmless(call.Args[0])
		if picksDocument && w.isRepeated(in, call.Args[0]) && in.Determines(n.Keys, call.Args[0].Columns()) {
			keys.add(n.Into[i], call.Args[0])
			continue
		}
		rest.Calls = append(rest.Calls, call)
		rest.Into = append(rest.Into, n.Into[i])
	}
	rest.Into = append(rest.Into, n.Into[len(n.Calls):]...)
	rest.Keys = slices.Concat(n.Keys, algebra.IDs(keys.into))
	return rest.On(project(in, keys.into, keys.values))
}

// withLookup returns a tree with the rows of an aggregate or a top-N, in which one document bypasses that operator. It
// returns nil if none needs to. Appended rows have no lookup, because it would keep all documents, and could retract.
func (w *narrower) withLookup(n *node) *node {
	storesRanks := n.Op == algebra.Rank && !w.columns.Once
	if n.Op != algebra.Aggregate && !storesRanks || n.AppendOnly() {
		return nil
	}
	for _, c := range n.Output() {
		if !w.used[c.ID] || !w.has(c.ID) {
			continue
		}
		value := c.Ref()
		call := slices.Index(n.Into, c)
		if call >= 0 {
			if !w.picksAnyOfKey(n, n.Calls[call]) {
				continue
			}
			value = n.Calls[call].Args[0]
		}
		source, there := w.allOrigins(n.In[0], value)
		if source == nil || !canCopy(source) || tellsEqualKeysApart(sqlfunc.Surrogate(there), source) {
			continue
		}
		rows, key := w.withSurrogateResult(n, c, call)
		lookup, lookupKey := w.documentsOf(source, there, c)
		join := algebra.NewJoin(algebra.Left, rows, lookup)
		join.Columns = [][]id{{key}, {lookupKey}}
		return join.WithKeysOf(n)
	}
	return nil
}

// picksAnyOfKey reports whether a call only chooses among the spellings of one of the aggregate's keys.
func (w *narrower) picksAnyOfKey(n *node, call algebra.Call) bool {
	if !isExtremeCall(call) {
		return false
	}
	in := n.In[0]
	_, order := w.origin(in, sqlfunc.KeyOfExtreme(call.Args[0]))
	return order != nil && slices.ContainsFunc(n.Keys, func(c id) bool {
		_, key := w.origin(in, in.Ref(c))
		return key != nil && sqlfunc.Same(key, order)
	})
}

// withSurrogateResult returns n without the column c, and the column that has its surrogate instead. call is the index
// of the call that defines c, or -1.
func (w *narrower) withSurrogateResult(n *node, c algebra.Column, call int) (*node, id) {
	if call < 0 {
		hidden := w.columns.New(c.Name, c.Type)
		w.isDocument[hidden.ID] = true
		renamed := n.Rewrite(algebra.Renaming{c.ID: hidden.ID}.Node)
		rows, key := w.columns.Compute(renamed, "key", sqlfunc.Surrogate(hidden.Ref()))
		return rows, key[0]
	}
	surrogate := sqlfunc.Surrogate(n.Calls[call].Args[0])
	n = n.Copy()
	n.Calls = slices.Clone(n.Calls)
	n.Calls[call].Args = []*expr{surrogate}
	n.Into = slices.Clone(n.Into)
	n.Into[call] = w.columns.New("key", surrogate.Type.Type)
	return n, n.Into[call].ID
}

// documentsOf returns each value of an expression over source once, in the given column, and the column of its surrogate.
func (w *narrower) documentsOf(source *node, value *expr, into algebra.Column) (*node, id) {
	rows, renamed := w.columns.Clone(source)
	for from, to := range renamed { // order: a map is made
		w.isDocument[to] = w.has(from)
	}
	rows = project(rows, []algebra.Column{into}, []*expr{renamed.Expr(value)})
	distinct := &node{Op: algebra.Aggregate, In: []*node{rows}, Keys: []id{into.ID}}
	keyed, key := w.columns.Compute(distinct, "key", sqlfunc.Surrogate(into.Ref()))
	return keyed, key[0]
}
