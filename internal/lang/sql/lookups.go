package sql

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

// keepHistory applies the option history of a table. isTimed says that its records have an event time.
func (s *script) keepHistory(l *rel.Latest, t *decl.Table, isTimed bool) {
	switch h := t.History; {
	case h == nil, s.binder.Decl.Source(t.Name).Replicated(): // the binder refuses the history of a replica
	case l.State.TTL != nil:
		s.Add(h.KeyAt, "remove one of them", "a table has either a history or a ttl")
	case !isTimed:
		s.Add(h.KeyAt, "add event_time = 'column', with the time from which a row is valid", "history needs an event time")
	default:
		l.History = h.Duration
	}
}

// lookedUpSources names the sources of the states whose current rows some operators look up. rel.Properties lacks them,
// because their watermarks do not apply.
func (s *script) lookedUpSources(operators []rel.Operator) (all []string) {
	for _, op := range operators {
		if l, ok := op.(*rel.StateLookup); ok && !l.AsOf() {
			all = append(all, s.binder.Builder.Of(l.In).Sources...)
		}
	}
	return all
}

// loadLookedUpFirst implies load = 'first' for the tables whose current rows are looked up. Otherwise the first records
// of a stream would miss rows that have long existed. Batches always wait for the copy of a database's table.
func (s *script) loadLookedUpFirst() {
	for _, name := range s.lookedUpSources(s.operators) {
		if source := s.binder.Decl.Source(name); s.table(name).Changes() && source.LoadsIfLookedUp() {
			source.Load = true
		}
	}
}

// batchCauses lists why the results of a query's operator depend on more than the records.
func (s *script) batchCauses(op rel.Operator) []string {
	l, isLookup := op.(*rel.StateLookup)
	_, isDedup := op.(*rel.Dedup)
	a, isAggregate := op.(*rel.Aggregate)
	switch {
	case isAggregate && a.Windows != nil && a.Emit == plan.EmitUpdates:
		return []string{"closed windows are dropped after window_retention, which is batch time, and " + pipeline.LateByBatches}
	case isLookup && !l.AsOf() && s.ofQuery[l.In]:
		return []string{"finds the row of a view as the current batch leaves it"}
	case isLookup && !l.AsOf():
		return s.binder.OperatorCauses(op)
	case isDedup, !s.waitsForWatermark(op): // a dedup is reported with its table
		return nil
	case s.binder.Builder.FollowsWindows(op): // those windows are reported
		return nil
	}
	return []string{"rows wait for the watermark in its " + cmp.Or(s.roleOf(op), "query") + ", and " + pipeline.LateByBatches}
}
