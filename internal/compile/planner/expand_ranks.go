package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// maxTopRows is the highest limit of a top-N, which reads all its rows when one changes.
const maxTopRows = 10_000

// expandRanks computes the ranks that are no top-N by counting. A row's number is the running count of rows. For the
// other ranks, the running count is over the groups of rows that tie, and each row joins its group.
func expandRanks(root *node, columns *algebra.Columns) *node {
	return expandRanksWith(root, columns, aggfunc.SumCounts)
}

// expandRanksWith adds up the sizes of the groups with the given function. The operator stops at the first row whose cell
// stays the same. A cell of Sum also has the number of groups, so it changes for all rows after a new group.
func expandRanksWith(n *node, columns *algebra.Columns, sum *aggfunc.Func) *node {
	if columns.Once {
		sum = aggfunc.Sum
	}
	n = n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		n.In[i] = expandRanksWith(in, columns, sum)
	}
	if n.Op != algebra.Rank || n.Limit > 0 && n.Limit <= maxTopRows || n.Size() > MaxNodes {
		return n
	}
	count := []algebra.Call{{Fn: aggfunc.Count.Name}}
	ranked := &node{Op: algebra.Over, In: n.In, Keys: n.Keys, Order: n.Order, Ties: n.Ties, Calls: count, Into: n.Into}
	ranked.Written = n.Written
	if n.Ranking != algebra.RowNumber {
		ranked = rankGroups(n, columns, sum)
	}
	if n.Limit == 0 {
		return ranked
	}
	return algebra.Where(ranked, sqlfunc.Compare("<=", n.Into[0].Ref(), algebra.Int(n.Limit)))
}

func rankGroups(n *node, columns *algebra.Columns, sum *aggfunc.Func) *node {
	rows := columns.ShareLarge(n.In[0])
	in, renamed := columns.Clone(rows)
	by, peers := renamed.Node(n), algebra.Distinct(slices.Concat(n.Keys, algebra.Sorted(n.Order))...)
	count := []algebra.Call{{Fn: aggfunc.Count.Name}}
	groups := &node{Op: algebra.Aggregate, In: []*node{in}, Keys: renamed.All(peers)}
	ranks := &node{Op: algebra.Over, In: []*node{groups}, Keys: by.Keys, Order: by.Order, Calls: count, Into: n.Into}
	groups.Written = n.Written
	ranks.Written = n.Written
	if n.Ranking == algebra.WithGaps {
		size, through := columns.New("peers", types.Int.Type), columns.New("through", types.Int.Type)
		groups.Calls, groups.Into = count, []algebra.Column{size}
		ranks.Calls, ranks.Into = []algebra.Call{{Fn: sum.Name, Args: []*expr{size.Ref()}}}, []algebra.Column{through}
		var b scalar.Builder
		before := b.Call(scalar.Source{}, scalar.Operator("-", 2), through.Ref(), size.Ref())
		rank := b.Call(scalar.Source{}, scalar.Operator("+", 2), before, algebra.Int(1))
		ranks = &node{Op: algebra.Project, In: []*node{ranks}, Exprs: []*expr{rank}, Into: n.Into}
	}
	return algebra.NewJoin(algebra.Inner, rows, ranks, algebra.Matching(rows, peers, ranks, groups.Keys)...)
}
