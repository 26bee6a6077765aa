package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// RetractsByZoneRules reports whether a retraction can depend on the rules of a time zone. An operator keeps a copy of
// the rows for which a step names a zone, but the condition of a join is tested again, and a text is parsed again.
func (g *Graph) RetractsByZoneRules() bool {
	return slices.ContainsFunc(g.Operators, func(x *Operator) bool { return x.testsZones() || x.Next.parsesChanges() })
}

// testsZones reports whether the operator is a join whose condition can depend on a zone.
func (x *Operator) testsZones() bool {
	join, isJoin := x.Node.(*rel.Join)
	if !isJoin || join.Condition == nil || !x.Retracted && !join.Unbounded {
		return false
	}
	return join.Condition.UsesZoneRules() || join.Condition.ParsesTimes()
}

// parsesChanges reports whether a step parses times for a retraction that is computed again. s may be nil.
func (s *Stage) parsesChanges() bool {
	if !s.Recomputes() {
		return false
	}
	for step := range s.All() {
		if step.Recomputes() && slices.ContainsFunc(step.Uses().Exprs, (*scalar.Expr).ParsesTimes) {
			return true
		}
	}
	return false
}
