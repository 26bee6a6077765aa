package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// exists narrows a semi or anti join, or the join below it. It returns nil if it cannot.
func (s nearestSeeker) exists(n *node) *node {
	if joinOf(n) == nil || len(n.Exprs) == 0 || mustAppend(n) {
		return nil
	}
	if pairs := joinOf(n.In[0]); pairs != nil && pairs.Kind.Pairs() && n.Kind == algebra.Anti {
		for _, search := range searchesOf(pairs, n.In[0].Exprs, s.columns) {
			if !search.findsNearer(n) {
				continue
			}
			if narrowed := search.narrowed(selection{merit: search.nearness(), count: 1, allTies: true}); narrowed != nil {
				return n.On(narrowed, n.In[1])
			}
		}
	}
	return s.narrow(n, n.Exprs, choice{limit: 1})
}

// findsNearer reports whether an anti join drops each pair of the search that has a nearer candidate, as in
//
//	r.since <= o.at AND NOT EXISTS (SELECT FROM rates n WHERE n.since > r.since AND n.since <= o.at)
func (s *search) findsNearer(anti *node) bool {
	if len(anti.Exprs) != 2 || len(s.conditions) != 1 || s.join.NullsMatch {
		return false
	}
	matches, isBound := inequalityOf(anti, anti.Exprs[0])
	nearer, isOtherBound := inequalityOf(anti, anti.Exprs[1])
	if !isBound || !isOtherBound || matches.lesser == nearer.lesser {
		return false
	}
	if (matches.lesser == 1) != (s.lesser == s.side) {
		matches, nearer = nearer, matches
	}
	repeatsSearch := matches.op == s.op && sqlfunc.Same(matches.operands[0], s.operands[1-s.side])
	comparesPositions := sqlfunc.Same(nearer.operands[0], s.position()) && sqlfunc.Same(nearer.operands[1], matches.operands[1])
	if !repeatsSearch || !comparesPositions {
		return false
	}
	candidates := tuples{rows: s.candidates()}
	for _, key := range anti.Columns[0] {
		i := max(slices.Index(s.join.Columns[0], key), slices.Index(s.join.Columns[1], key))
		if i < 0 {
			return false
		}
		candidates.values = append(candidates.values, s.partition[i])
	}
	candidates.values = append(candidates.values, s.position())
	rivals := tuples{rows: anti.In[1], values: append(refs(anti.In[1], anti.Columns[1]), nearer.operands[1])}
	return rivals.include(candidates, s.columns.Limit)
}

// unmatched is exists for an anti join that is written as LEFT JOIN ... WHERE ... IS NULL.
func (s nearestSeeker) unmatched(filter *node, read []id) *node {
	join := filter.In[0]
	if join.Op != algebra.Join || join.Kind != algebra.Left {
		return nil
	}
	tests, others := split(filter.Exprs, func(e *expr) bool { return e.Op == scalar.IsNull && marksMatches(join, e.Args[0].Column) })
	if len(tests) == 0 {
		return nil
	}
	var absent []algebra.Column
	var nulls []*expr
	renamed := algebra.Renaming{}
	for _, c := range join.In[1].Output() {
		if slices.Contains(read, c.ID) || slices.Contains(algebra.ColumnsOf(others...), c.ID) {
			absent = append(absent, c)
			nulls = append(nulls, algebra.Null(c.Type))
			renamed[c.ID] = s.columns.New(c.Name, c.Type).ID
		}
	}
	anti := renamed.Node(join).On(join.In[0], join.In[1].Rewrite(renamed.Node))
	anti.Kind = algebra.Anti
	rows := s.exists(anti)
	if rows == nil {
		return nil
	}
	if len(absent) > 0 {
		rows = rows.WithConstants(join, absent, nulls)
	}
	return algebra.Where(rows, others...)
}

// marksMatches reports whether a column of a left join is null just in the rows without a match.
func marksMatches(join *node, c id) bool {
	if !join.In[1].Has(c) {
		return false
	}
	isKey := !join.NullsMatch && slices.Contains(join.Columns[1], c)
	isCompared := sqlfunc.Rejects(sqlfunc.And(join.Exprs...), func(other id) bool { return other == c })
	return isKey || isCompared || isNeverNull(join.In[1], c)
}

// isNeverNull recognizes the primary key of a table, and computed columns that cannot be null.
func isNeverNull(n *node, c id) bool {
	if i := slices.Index(algebra.IDs(n.Into), c); i >= 0 {
		return n.Op == algebra.Table && slices.Contains(n.Keys, c) || n.Op == algebra.Project && !n.Exprs[i].Type.Nullable
	}
	in := inputWith(n, []id{c})
	return in != nil && isNeverNull(in, c)
}
