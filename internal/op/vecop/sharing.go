package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// sharesTasks returns the plan.Exchange.SharesTasks of an operator's last exchange. all holds those of the plan.
func sharesTasks(x *stages.Operator, last *plan.Exchange, all []*plan.Exchange) bool {
	if x.Next == nil {
		return last.Next == nil && last.Process() != nil // its tasks only collect what the operator rejects
	}
	if !emitsPlainRows(x.Node) {
		return false
	}
	for s := range x.Next.All() {
		if !ignoresTask(s, all) {
			return false
		}
	}
	return true
}

// emitsPlainRows reports whether the stage after an operator decodes each result by itself, whatever its shard.
func emitsPlainRows(op rel.Operator) bool {
	switch op := op.(type) {
	case *rel.Latest, *rel.TopN:
		return true
	case *rel.Join:
		return op.Unbounded
	case *rel.Aggregate:
		return op.Windows == nil
	default:
		return false
	}
}

// ignoresTask reports whether the effect of a step is the same however its rows are divided among tasks. That excludes
// sinks, whose digests cover the task, and random numbers, which it seeds. It excludes Go functions too: they may be
// slow, and the determinism check finds a faulty one by comparing the output of each task.
func ignoresTask(s *stages.Step, all []*plan.Exchange) bool {
	if slices.ContainsFunc(s.Uses().Exprs, func(e *scalar.Expr) bool { return !e.Deterministic() || e.CallsGo() }) {
		return false
	}
	switch n := s.Node.(type) {
	case *rel.Filter, *rel.Project, *rel.Unnest, *rel.TableLookup:
		return true
	case *rel.Aggregate:
		return n.Windows == nil && s.To.Retracts && takesAnyOrder(s, all)
	case *rel.Join:
		return n.Unbounded && takesAnyOrder(s, all)
	case *rel.TopN, *rel.View, *rel.JoinIndex:
		return takesAnyOrder(s, all)
	default:
		return false
	}
}

// takesAnyOrder reports whether an operator gets the same result from the changes that a step sends it, in whatever
// order those of different shards arrive, and however they have been added up before.
func takesAnyOrder(s *stages.Step, all []*plan.Exchange) bool {
	switch {
	case !s.Rows.Updating() || !s.To.Retracted: // appended rows keep their order of arrival
		return false
	case s.To.Retractor != nil: // its keys are identities, so the deltas of each come from one shard
		return true
	}
	to := all[s.To.ChangeSlot()].Process()
	return to != nil && (to.Changes == plan.Consolidated || to.Combine != nil)
}
