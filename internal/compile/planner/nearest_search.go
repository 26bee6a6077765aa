package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// search is a join, seen as a search among the rows of one side: the candidates. A candidate's operand of the inequality
// is its position.
type search struct {
	inequality
	join       *node
	conditions []*expr
	side       int
	// parts has the values of a position that is a row, as in (at, id) < (o.at, o.id).
	parts []*expr
	// partition has the values that group the candidates. Only candidates that agree on them compete with each other.
	partition []*expr
	// dependent has the columns that later joins look up by values of the candidates.
	dependent []id
	columns   *algebra.Columns
}

// searchesOf lists the ways to see a join as a search.
func searchesOf(join *node, conditions []*expr, columns *algebra.Columns) (all []search) {
	if !sqlfunc.And(conditions...).Deterministic() {
		return nil
	}
	for i := range conditions {
		s := search{join: join, conditions: conditions, columns: columns}
		parts := s.compareRowKeys(i)
		q, ok := inequalityOf(s.join, s.conditions[i])
		if !ok || len(q.unless[0])+len(q.unless[1]) > 0 {
			continue
		}
		s.inequality = q
		for side, in := range slices.Backward(join.In) {
			if side == 1 || join.Kind == algebra.Inner {
				s.side = side
				s.parts = parts[side]
				s.partition = slices.Clip(refs(in, join.Columns[side]))
				all = append(all, s)
			}
		}
	}
	return all
}

// compareRowKeys makes condition i compare two columns, if it compares a row of each side. It returns those rows.
func (s *search) compareRowKeys(i int) (parts [2][]*expr) {
	rows, ok := sqlfunc.AsRowComparison(s.conditions[i])
	if !ok || len(rows.Lesser) == 1 || mayFail(s.conditions[i]) {
		return parts
	}
	low, high := rows.Keys()
	lesser := slices.IndexFunc(s.join.In, func(in *node) bool { return in.Computes(low) })
	if lesser < 0 || !s.join.In[1-lesser].Computes(high) {
		return parts
	}
	s.join = s.join.On(slices.Clone(s.join.In)...)
	add := func(side int, key *expr, row []*expr) *expr {
		in, ids := s.columns.Compute(s.join.In[side], "row", key)
		s.join.In[side] = in
		parts[side] = row
		return in.Ref(ids[0])
	}
	s.conditions = slices.Clone(s.conditions)
	s.conditions[i] = sqlfunc.Compare(rows.Op, add(lesser, low, rows.Lesser), add(1-lesser, high, rows.Greater))
	return parts
}

func (s *search) candidates() *node { return s.join.In[s.side] }

func (s *search) position() *expr { return s.operands[s.side] }

// nearness returns whether a match gets nearer or farther as its position rises.
func (s *search) nearness() sqlfunc.Direction {
	if s.lesser == s.side {
		return sqlfunc.Rising
	}
	return sqlfunc.Falling
}

// varies reports whether an expression can differ between the candidates of a partition.
func (s *search) varies(e *expr) bool {
	if slices.ContainsFunc(s.partition, func(p *expr) bool { return sqlfunc.Same(p, e) }) {
		return false
	}
	return s.followsCandidate(e.Column) || slices.ContainsFunc(e.Args, s.varies)
}

func (s *search) followsCandidate(c id) bool {
	return s.candidates().Has(c) || slices.Contains(s.dependent, c)
}

// direction returns the direction in which e changes as x rises among the candidates.
func (s *search) direction(e, x *expr) sqlfunc.Direction {
	isFixed := func(part *expr) bool { return !readsAny(part, s.followsCandidate) }
	both := []*expr{s.expanded(e), s.expanded(x)}
	table := belowSteps(s.candidates())
	if table.Op == algebra.Table { // its conversions tell dates from other times
		in := inliner{limit: s.columns.Limit, project: table}
		converted := in.all(both)
		if !in.failed {
			both = converted
		}
	}
	return sqlfunc.DirectionOf(both[0], both[1], isFixed)
}

// expanded replaces the columns that the candidates' last steps compute by their definitions.
func (s *search) expanded(e *expr) *expr {
	for n := s.candidates(); n.IsStep(); n = n.In[0] {
		if n.Op != algebra.Project {
			continue
		}
		if inlined := inline(s.columns.Limit, n, e); inlined != nil {
			e = inlined
		}
	}
	return e
}

// selection says which of its matches a row needs from each partition.
type selection struct {
	merit sqlfunc.Direction // whether a candidate gets better or worse as its position rises
	count int64
	// ties orders the candidates of one position. With allTies they are all needed, and count is a number of positions.
	ties    []preference
	allTies bool
	// grouped says that a key of the join can have several partitions.
	grouped bool
}

func (w selection) isSingle() bool { return w.count == 1 && !w.allTies && !w.grouped }

// selectionFor returns the matches that a choice needs, and adds its groups to the partition. ok is false if it may need
// all of them.
func (s *search) selectionFor(c choice) (w selection, ok bool) {
	for _, e := range slices.Backward(c.extensions) {
		if slices.ContainsFunc(e.by, s.varies) {
			s.dependent = append(s.dependent, algebra.IDs(e.rows.Output())...)
		}
	}
	groups, _ := split(c.groups, s.varies)
	s.partition = append(s.partition, groups...)
	others, _ := split(s.conditions, func(e *expr) bool { return e != s.condition && s.varies(e) })
	if slices.ContainsFunc(groups, s.needsPair) || slices.ContainsFunc(c.tested, s.varies) || !s.hasRivals() {
		return w, false
	}
	takesAny := len(c.order)+len(c.extremes) == 0
	switch {
	case len(c.order) > 0:
		w = s.byOrder(c.order)
	case len(c.extremes) > 0:
		w = s.byExtremes(c.extremes)
	case s.join.In[1-s.side].Unique(s.join.Columns[1-s.side]...): // there are no more pairs than candidates
		return w, false
	case len(others) > 0: // each new extreme would have to be tested with all rows
		w.merit = s.nearness()
	default:
		w.merit = -s.nearness()
	}
	w.count = c.limit
	w.grouped = len(groups) > 0
	_, w.ties = split(w.ties, func(p preference) bool { return sqlfunc.Same(p.value, s.position()) })
	w.allTies = w.allTies || c.keepsTies || slices.ContainsFunc(w.ties, func(p preference) bool { return s.needsPair(p.value) })
	for _, e := range others {
		excluded := s.excludedBy(e)
		dropsWorstFirst := !takesAny && s.direction(e, s.position()) == w.merit
		if excluded == 0 && !dropsWorstFirst {
			return w, false
		}
		w.count += excluded
	}
	return w, w.merit != sqlfunc.Unordered
}

// needsPair reports whether an expression may be evaluated only for the results of the join.
func (s *search) needsPair(e *expr) bool { return !s.candidates().Computes(e) || mayFail(e) }

// hasRivals reports whether a partition can have several positions.
func (s *search) hasRivals() bool {
	var columns []id
	for _, e := range s.partition {
		columns = append(columns, e.Column)
	}
	return s.varies(s.position()) && !s.candidates().Unique(columns...)
}

// excludedBy returns how many candidates a condition such as p.id <> o.id can drop at most. It is 0 for other conditions.
func (s *search) excludedBy(condition *expr) int64 {
	op, own, other, _ := sqlfunc.AsComparison(condition)
	if op != "<>" {
		return 0
	}
	if s.varies(other) {
		own, other = other, own
	}
	switch {
	case s.varies(other), !s.candidates().Unique(append(slices.Clip(s.join.Columns[s.side]), own.Column)...):
		return 0
	case own.Type.Nullable:
		return 2
	}
	return 1
}

// byOrder returns the merit and the ties for the order of a Rank.
func (s *search) byOrder(order []preference) (w selection) {
	order, _ = split(order, func(p preference) bool { return s.varies(p.value) && !s.isFalseOfMatches(p.value) })
	if len(order) == 0 {
		return w
	}
	if s.parts == nil {
		return selection{merit: order[0].merit * s.direction(s.position(), order[0].value), ties: order}
	}
	var leading []*expr // what the key of the row is ordered by: see sqlfunc.RowComparison.Keys
	for _, part := range s.parts {
		if isNull := sqlfunc.IsNull(part); s.side == s.lesser && !s.isFalseOfMatches(isNull) {
			leading = append(leading, isNull)
		}
		leading = append(leading, part)
	}
	agrees := func(p preference, e *expr) bool {
		return p.merit == order[0].merit && sqlfunc.Same(s.expanded(p.value), s.expanded(e))
	}
	if len(order) < len(leading) || !slices.EqualFunc(order[:len(leading)], leading, agrees) {
		return w
	}
	return selection{merit: order[0].merit, ties: order[len(leading):]}
}

// isFalseOfMatches recognizes IS NULL of a value that every match has.
func (s *search) isFalseOfMatches(e *expr) bool {
	e = s.expanded(e)
	if e.Op != scalar.IsNull {
		return false
	}
	isRequired := func(part *expr) bool { return !part.Type.Nullable && sqlfunc.Same(s.expanded(part), e.Args[0]) }
	return s.direction(s.leadingPart(), e.Args[0]) != sqlfunc.Unordered || slices.ContainsFunc(s.parts, isRequired)
}

// leadingPart returns the position, or its first value if it is a row.
func (s *search) leadingPart() *expr {
	if s.parts != nil {
		return s.parts[0]
	}
	return s.position()
}

// byExtremes returns the merit and the ties for the arguments of an Aggregate.
func (s *search) byExtremes(extremes []preference) (w selection) {
	for _, p := range extremes {
		if !s.varies(p.value) {
			continue
		}
		merit := p.merit * s.direction(p.value, s.leadingPart())
		if merit == sqlfunc.Unordered && s.parts == nil { // the value may be more exact than the position
			merit = p.merit * s.direction(s.position(), sqlfunc.KeyOfExtreme(p.value))
			w.ties = append(w.ties, p)
		}
		if merit == sqlfunc.Unordered || merit == -w.merit {
			return selection{}
		}
		w.merit = merit
	}
	w.allTies = len(w.ties) > 1
	return w
}
