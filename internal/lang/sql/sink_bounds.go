package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// sinkWindows returns plan.Plan.SinkWindows.
func (s *script) sinkWindows() map[string]plan.SinkWindows {
	all := map[string]plan.SinkWindows{}
	for _, q := range s.queries {
		if q.changes != nil && q.result.Forgets > 0 {
			all[q.Name] = q.windowBound()
		}
	}
	return all
}

// windowBound finds a column of a sink with a bound of its windows. It prefers the end, because the start of a session
// does not show whether it has ended. Only the keys can be read from Redis and from Kafka.
func (q *query) windowBound() (found plan.SinkWindows) {
	events := q.changes.operator.(*rel.Events)
	if len(events.Inputs) != 1 || q.target.EncodeKey != nil {
		return found
	}
	in := events.Inputs[0]
	for i, id := range in.Fields {
		name := events.Fields[i].Name
		a, position := resultOf(in.From, id)
		if a == nil || a.Windows == nil || !q.upsertsIntoDatabase() && !slices.Contains(q.usedKey, name) {
			continue
		}
		const start, end, firstKey = 0, 1, 2
		switch {
		case a.Closes != nil && position == firstKey:
			return plan.SinkWindows{Column: name, State: a.State.Name, Closes: *a.Closes}
		case position == end:
			return plan.SinkWindows{Column: name, State: a.State.Name}
		case position == start:
			found = plan.SinkWindows{Column: name, State: a.State.Name, IsStart: true}
		}
	}
	return found
}

// resultOf returns the aggregate before the steps that end at n, or nil, and the position of the result that a column
// passes on unchanged, or -1. The key of a ranking counts as passed on.
func resultOf(n rel.Node, id rel.ColumnID) (_ *rel.Aggregate, position int) {
	isSame := func(c rel.Column) bool { return c.ID == id }
	for step, ok := n.(rel.RowStep); ok; step, ok = n.(rel.RowStep) {
		if p, computes := step.(*rel.Project); computes {
			if i := slices.IndexFunc(p.Into, isSame); i >= 0 && p.Exprs[i].Op == scalar.Column {
				id = p.Exprs[i].Column
			}
		}
		n = step.Own().From
	}
	if t, ranks := n.(*rel.TopN); ranks && len(t.Inputs) == 1 {
		in := t.Inputs[0]
		i := slices.IndexFunc(t.Fields, func(f rel.CarriedField) bool { return f.ID == id })
		if i >= 0 && slices.Contains(in.Key, in.Fields[i]) {
			return resultOf(in.From, in.Fields[i])
		}
	}
	a, ok := n.(*rel.Aggregate)
	if !ok {
		return nil, -1
	}
	return a, slices.IndexFunc(a.Results, isSame)
}
