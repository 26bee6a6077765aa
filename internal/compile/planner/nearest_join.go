package planner

import (
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// narrowed returns the join of a search with only the selected matches. It returns nil if that takes a copy of candidates
// which cannot be copied.
func (s *search) narrowed(w selection) *node {
	ordered, position := s.ordered(w)
	join := s.join.On(slices.Clone(s.join.In)...)
	if w.merit != s.nearness() {
		join.In[s.side] = s.farthest(ordered, w)
		return seeking(join, s.conditions, []inequality{s.inequality}, s.columns)
	}
	next := s.columns.New("next", position.Type.Type)
	ordered.Op = algebra.Over
	ordered.Calls = []algebra.Call{{Fn: aggfunc.Lag.Name, Param: strconv.FormatInt(w.count, 10), Args: []*expr{position}}}
	ordered.Into = []algebra.Column{next}
	if w.allTies {
		if !canCopy(s.candidates()) {
			return nil
		}
		ordered = s.overPositions(ordered)
	}
	join.In[s.side] = ordered
	return seeking(join, s.conditions, []inequality{s.inequality, s.misses(next.Ref())}, s.columns)
}

// ordered returns a node without an Op that partitions the candidates and orders them, the best first. Candidates whose
// position fails have partitions of their own, so that they reach the join, which raises the failure.
func (s *search) ordered(w selection) (n *node, position *expr) {
	n = &node{BelowList: !w.allTies && s.candidates().Contains(isBelowList)}
	side := &soughtSide{rows: s.candidates(), columns: s.columns}
	position = side.value(s.position())
	for _, e := range s.partition {
		n.Keys = append(n.Keys, side.column("key", e).Column)
	}
	if mayFail(s.position()) {
		n.Keys = append(n.Keys, side.failed(s.position()).Column)
	}
	order := []preference{{position, w.merit}}
	if w.merit == sqlfunc.Falling && w.merit != s.nearness() && s.position().Type.Nullable {
		order = slices.Insert(order, 0, preference{sqlfunc.IsNull(position), sqlfunc.Falling})
	}
	if !w.allTies {
		order = append(order, w.ties...)
	}
	for _, p := range order {
		n.Order = append(n.Order, algebra.Sort{Column: side.column("key", p.value).Column, Descending: p.merit == sqlfunc.Rising})
	}
	n.In = []*node{side.rows}
	return n, position
}

// farthest returns the first candidates of each partition. If those do not match a row, no others do.
func (s *search) farthest(ordered *node, w selection) *node {
	top := ordered.Copy()
	top.Op = algebra.Rank
	top.Into = []algebra.Column{s.columns.New("place", types.Int.Type)}
	top.Limit = w.count
	top.Ranking = algebra.RowNumber
	if w.allTies {
		top.Ranking = algebra.Dense
	}
	return top
}

// misses returns the condition that a candidate at another position would not match, or that there is none.
func (s *search) misses(position *expr) inequality {
	q := inequality{op: "<", lesser: 1 - s.lesser, operands: s.operands}
	if s.op == "<" {
		q.op = "<="
	}
	q.operands[s.side] = position
	q.unless[s.side] = []*expr{sqlfunc.IsNull(position)}
	return q
}

// overPositions computes an Over for the distinct positions, and gives each candidate the result for its own position.
func (s *search) overPositions(over *node) *node {
	key := algebra.Distinct(slices.Concat(over.Keys, algebra.Sorted(over.Order))...)
	rows, renamed := s.columns.Clone(over.In[0])
	positions := &node{Op: algebra.Aggregate, In: []*node{rows}, Keys: renamed.All(key)}
	join := algebra.NewJoin(algebra.Inner, over.In[0], renamed.Node(over).On(positions))
	join.Columns = [][]id{key, positions.Keys}
	join.NullsMatch = true
	return join
}
