package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// The spellings that keep the state of a query over a stream bounded.
const (
	lookUpTable       = "join the table FOR SYSTEM_TIME AS OF proctime()"
	lookUpVersion     = "give the table a PRIMARY KEY and the option history, and join it FOR SYSTEM_TIME AS OF the event time"
	deduplicate       = "drop repeated records with the stream's options dedup.by and dedup.ttl"
	groupByWindow     = "group by the window_start of tumble() or hop() over the event time"
	partitionByWindow = "partition by the window_start of tumble() or hop() over the event time"
	orderByTime       = "order by the event time, ascending, with a frame that ends at the current row"
	limitJoin         = "set a lower and an upper limit on the difference of the two event times"
)

func windowRetentionField() *setting.Field {
	return &setting.Field{
		Name: "window_retention", Kind: setting.Duration, Default: "7d; unlimited for a view", Min: 1,
		Doc: "How long an aggregate keeps a window after it has closed. So does a view or a sink with emit = 'updates'.",
	}
}

// boundedSpellings returns plan.Internal.Bounded for the operators that streams feed.
func (s *script) boundedSpellings() map[rel.Operator]string {
	all := map[rel.Operator]string{}
	for _, q := range s.queries {
		operators := s.operatorsOf(q)
		if q.view != nil && q.root.AppendOnly() {
			all[q.view] = "write the rows to a sink instead"
			if slices.ContainsFunc(operators, hasWindows) {
				all[q.view] += ", whose closed windows are kept only for window_retention"
			}
		}
		operators = slices.DeleteFunc(operators, s.waitsForWatermark)
		mayBeFinal := len(operators) > 0 && !q.root.Final && q.result.Forgets == 0 && q.partOf == nil && timedStreams.Finds(q.root)
		canBeFinal := mayBeFinal && s.tryFinal(q) == nil
		for _, op := range operators {
			if canBeFinal && s.isOwnOperator(q, op) {
				all[op] = "add emit = 'final' to " + q.label()
			} else if all[op] == "" {
				all[op] = s.boundedSpelling(op)
			}
		}
	}
	for op, advice := range all { // order: the operators are independent
		if advice != "" {
			all[op] += costOfEdit(op)
		}
	}
	return all
}

// costOfEdit says what the bounded spelling of an operator costs in a pipeline that has run.
func costOfEdit(op rel.Operator) string {
	switch op.(type) {
	case *rel.Dedup: // it keeps its keys
		return ""
	case *rel.View:
		return " (in a pipeline that has run, the sink lacks the earlier rows)"
	default:
		return " (in a pipeline that has run, that edit replaces these rows, which costs history if their input has expired)"
	}
}

func hasWindows(op rel.Operator) bool {
	a, ok := op.(*rel.Aggregate)
	return ok && a.Windows != nil
}

// waitsForWatermark reports whether an operator of a query works in event time.
func (s *script) waitsForWatermark(op rel.Operator) bool {
	if over, ok := op.(*rel.Over); ok {
		return over.ByEventTime()
	}
	return s.binder.Builder.Of(op).Bounded
}

// isOwnOperator reports whether the option emit of a query decides the form of one of its operators.
func (s *script) isOwnOperator(q *query, op rel.Operator) bool {
	switch op := op.(type) {
	case *rel.Latest, *rel.View: // they are looked up
		return false
	case *rel.Dedup:
		if op.OfSource {
			return false
		}
	default:
	}
	return !slices.ContainsFunc(s.queries, func(view *query) bool {
		return slices.Contains(q.Bound.Views, view.Name) && slices.Contains(s.operatorsOf(view), op)
	})
}

// boundedSpelling says how to rewrite an operator that stores the rows or the keys of a stream. It is empty for any other.
func (s *script) boundedSpelling(op rel.Operator) string {
	appends := func(in *rel.Input) bool { return !s.binder.Builder.Of(in.From).Updating() }
	if !slices.ContainsFunc(op.Base().Inputs, appends) {
		return ""
	}
	const andFinal = ", with emit = 'final'"
	switch op := op.(type) {
	case *rel.Join:
		if s.binder.Builder.Retracted(op) {
			return lookUpTable + ", so that each record is joined once"
		}
		return limitJoin
	case *rel.Latest:
		if lower.KeepsAllVersions(op) {
			return lookUpVersion
		}
	case *rel.Dedup:
		if op.OfSource {
			return "add the option dedup.ttl"
		}
		return deduplicate
	case *rel.TopN:
		if op.Rows == 1 && !slices.Contains(op.Order.Descending, true) {
			return deduplicate + ", or " + partitionByWindow
		}
		return partitionByWindow + andFinal
	case *rel.Aggregate:
		return groupByWindow + andFinal
	case *rel.Over:
		return orderByTime + andFinal
	default:
	}
	return ""
}
