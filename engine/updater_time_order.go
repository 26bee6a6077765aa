package engine

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
)

// UpdateInTimeOrder is like [UpdateByKey], but each key gets its records and its timers in the order of event time. Use
// it for deadlines, and for records from several partitions or sources. Unless a record is late, a backlog then gives
// the same results as live input.
//
// Records and timers wait in the state NAME.timers until the watermark has passed them, so results are delayed by the
// sources' lateness. At equal times, records go before timers, ordered by source id, topic, partition and offset.
// [Keyed.Time] returns the time of a call, which is also the event time of its results.
//
// A record whose time is before the watermark is rejected as late, or goes to [LateOf]. The input must have event
// times, and the only valid handler is [OnTimer].
func UpdateInTimeOrder[K comparable, V, T, R any](
	g Grouped[K, T], name string, onRecord func(k *Keyed[K, V, R], record T) error, onTimer ...TimerHandler[K, V, R],
) (Table[K, V], Stream[R]) {
	return declareUpdater(timeOrder, g, name, onRecord, onTimer)
}

// storesRecords registers the type of the records that wait for the updater with the given table.
func (p *Pipeline) storesRecords(table string, keyColumns int, record reflect.Type) {
	s := p.storedIn(table)
	s.add(updater.RecordType, record, gotype.Wire, nil)
	rewriteTable := s.rewrite
	s.rewrite = func(r reshaping) rewriters {
		all := rewriteTable(r)
		if _, changes := r.types[updater.RecordType]; changes {
			all[plan.RoleTimers] = updater.RewriteRecords(keyColumns, r.values(updater.RecordType))
		}
		return all
	}
}

// carriesPairs reports whether the results of an interval join reach the end of a trail. They have no single source
// record, and those with one event time can be emitted by different batches, in any order.
func (p *Pipeline) carriesPairs(t *trail) bool {
	switch {
	case t == nil:
		return false
	case t.id == stepID{plan.VersionOfState, t.state}: // an updater emits rows of its own
		return false
	case t.join != nil && p.states[t.join.Name].Role == plan.RoleJoin:
		return true
	}
	return slices.ContainsFunc(t.from, p.carriesPairs)
}
