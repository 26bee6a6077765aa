package steps

import (
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// addOperators adds an operator to a flow for each step that ends a stage. They are sorted by depth, which is the
// largest number of operators between them and a source, so that each comes after those that feed it.
func (c *typeChecker) addOperators(flow *rel.Flow) {
	depths := map[*stepDecl]int{}
	for _, s := range c.m.streams {
		c.m.depthAfter(s, map[string]bool{}, func(st *stepDecl, depth int) {
			c.exchanges = append(c.exchanges, st)
			depths[st] = depth
		})
	}
	slices.SortStableFunc(c.exchanges, func(a, b *stepDecl) int { return depths[a] - depths[b] })
	c.flow = flow
	c.operators = map[*stepDecl]rel.Operator{}
	c.producers = map[string][]rel.Operator{}
	c.times = map[rel.Node]*scalar.Expr{}
	for _, st := range c.exchanges {
		s := st.stream
		x := rel.Exchange{Name: s.name + "." + strconv.Itoa(st.index+1), Stream: s.name}
		if st.role == roleState {
			x.Name, x.State = s.name, &rel.State{Name: s.state}
		}
		c.operators[st] = st.op.(exchangeOp).newOperator(c, x)
		flow.Operators = append(flow.Operators, c.operators[st])
	}
}

// endsStage reports whether a step is an operator of the plan.
func (m *model) endsStage(st *stepDecl) bool {
	_, ok := st.op.(exchangeOp)
	return ok && (st.role != roleLookup || m.looksIn(st) != nil)
}

// depthAfter returns the largest number of operators that the rows of a stream have passed at its end, and calls visit
// with the depth of each of its own operators. visiting holds the streams downstream, to stop in a cycle.
func (m *model) depthAfter(s *streamDecl, visiting map[string]bool, visit func(st *stepDecl, depth int)) int {
	if s == nil || visiting[s.name] {
		return 0
	}
	visiting[s.name] = true
	defer delete(visiting, s.name)
	of := func(up *streamDecl) int { return m.depthAfter(up, visiting, func(*stepDecl, int) {}) }
	depth := 0
	for _, f := range s.from {
		depth = max(depth, of(m.producer(f.Text)))
	}
	for _, st := range s.steps {
		if !m.endsStage(st) {
			continue
		}
		depth = max(depth, of(m.producer(st.with.Str())))
		if in := m.looksIn(st); in != nil {
			depth = max(depth, of(m.producer(in.name)))
		}
		visit(st, depth)
		depth++
	}
	return depth
}
