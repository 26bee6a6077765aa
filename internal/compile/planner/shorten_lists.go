package planner

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// shortenLists keeps an aggregate from listing a whole group after each change. Percentiles, modes and aggregates with
// DISTINCT are bound as expressions over that list. If nothing else reads it, the rule replaces it by calls that list
// only what those expressions need. All percentiles of a list share one call, which stores the values once.
func shortenLists(root *node, columns *algebra.Columns) *node {
	if columns.Once || !root.Contains(listsGroups) {
		return root
	}
	s := shortener{columns: columns, reads: map[id]int{}, uses: map[id][]sqlfunc.ListUse{}, short: map[shortList]algebra.Column{}}
	s.survey(root)
	return root.Rewrite(func(n *node) *node {
		if slices.ContainsFunc(n.Uses(), s.canShorten) {
			n = n.WithExpressions(func(e *expr) *expr { return e.Rewrite(s.replaceUse) })
		}
		if listsGroups(n) {
			s.replaceCalls(n)
		}
		return n
	})
}

func listsGroups(n *node) bool {
	return n.Op == algebra.Aggregate && slices.ContainsFunc(n.Calls, isList)
}

func isList(c algebra.Call) bool { return c.Fn == aggfunc.CollectBy.Name }

type shortener struct {
	columns *algebra.Columns
	reads   map[id]int               // how often the tree reads each column
	uses    map[id][]sqlfunc.ListUse // those of the reads that need no whole list
	short   map[shortList]algebra.Column
}

// shortList identifies a call that replaces a list.
type shortList struct {
	list id
	fn   *aggfunc.Func
}

// survey finds the reads and the uses of a tree.
func (s shortener) survey(n *node) {
	for _, c := range n.Uses() {
		s.reads[c]++
	}
	for _, e := range n.Expressions() {
		for x := range e.Nodes() {
			if use, ok := sqlfunc.AsListUse(x); ok {
				s.uses[use.List] = append(s.uses[use.List], use)
			}
		}
	}
	for _, in := range n.In {
		s.survey(in)
	}
}

func (s shortener) canShorten(list id) bool {
	return s.reads[list] > 0 && s.reads[list] == len(s.uses[list])
}

// replaceCalls shortens the lists of an aggregate, which it modifies.
func (s shortener) replaceCalls(n *node) {
	var calls []algebra.Call
	var into []algebra.Column
	for i, call := range n.Calls {
		list := n.Into[i]
		if !isList(call) || !s.canShorten(list.ID) {
			calls = append(calls, call)
			into = append(into, list)
			continue
		}
		for _, use := range s.uses[list.ID] {
			key := shortList{list.ID, use.Fn}
			if _, exists := s.short[key]; exists {
				continue
			}
			// The entry is null where the second argument is.
			short := algebra.Call{Fn: use.Fn.Name, Args: call.Args[:1], Owner: call.Owner, At: call.At}
			if use.Fn == aggfunc.Percentiles {
				short.Param = aggfunc.EncodePercentiles(s.percentiles(list.ID))
			}
			s.short[key] = s.columns.New(short.Fn, list.Type)
			calls = append(calls, short)
			into = append(into, s.short[key])
		}
	}
	n.Into = append(into, n.Into[len(n.Calls):]...)
	n.Calls = calls
}

// percentiles returns the distinct percentiles that the tree computes from a list, in ascending order.
func (s shortener) percentiles(list id) (all []aggfunc.Percentile) {
	for _, use := range s.uses[list] {
		if use.Fn == aggfunc.Percentiles {
			all = append(all, use.Percentile)
		}
	}
	slices.SortFunc(all, func(a, b aggfunc.Percentile) int {
		return cmp.Or(cmp.Compare(a.Share, b.Share), cmp.Compare(a.Method, b.Method))
	})
	return slices.Compact(all)
}

// replaceUse makes an expression read a short list, if its list has been replaced.
func (s shortener) replaceUse(e *expr) *expr {
	use, isUse := sqlfunc.AsListUse(e)
	short, replaced := s.short[shortList{use.List, use.Fn}]
	switch {
	case !isUse || !replaced:
		return e
	case use.Fn == aggfunc.Percentiles:
		return sqlfunc.NthEntry(short.Ref(), 1+slices.Index(s.percentiles(use.List), use.Percentile), e)
	}
	return algebra.Renaming{use.List: short.ID}.Expr(e)
}
