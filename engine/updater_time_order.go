package engine

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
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

// sendInTimeOrder sends each value that is not late to an updater in time order, together with its rank.
func sendInTimeOrder[K comparable, T any](g Grouped[K, T], o *operator, wire *value.Wire[T]) {
	g.late.of = o
	hasPairs := o.p.carriesPairs(g.s.trail)
	o.p.orderOf(o.e).Emits = roworder.Sequenced
	o.e.KeyColumns = g.codec.Columns()
	attachExchange(g.s, o.index, func(b *builder) push[T] {
		var key, encoded, origin, delta []byte
		var current T // the encoder takes a pointer, which would otherwise move each value to the heap
		mark := o.watermark(b)
		return func(rc *rec, v T) {
			if mark.Passed(rc.time) && rc.canBeLate() {
				if !g.late.forwarded {
					rc.rejectLate(o.name, *mark, mark.PassedCause(rc.time))
				}
				return
			}
			current = v
			ok := rc.try(b, o.name, func() (err error) {
				if key, err = g.codec.Encode(key[:0], (*g.key)(current)); err == nil {
					encoded, err = wire.Append(encoded[:0], &current)
				}
				return err
			})
			if !ok {
				return
			}
			rc.tc.Keys.Row(o.index, key)
			origin = append(origin[:0], rc.order.carried...)
			if hasPairs && roworder.IsOfTask(origin) {
				origin = roworder.AppendOperatorOrigin(origin[:0], "", encoded)
			}
			delta = plan.EndAppended(updater.AppendRanked(plan.BeginAppended(delta), rc.time, origin, encoded))
			if err := rc.tc.Out[o.index].Add(key, delta); err != nil {
				rc.fail(tooLarge(o.name, err))
			}
		}
	})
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

// watermark returns a variable that has the operator's watermark during each run of the task.
func (o *operator) watermark(b *builder) *plan.Watermark {
	mark := new(plan.Watermark)
	b.begin = append(b.begin, func(rc *rec) { *mark = rc.tc.Watermark(o.e.OwnState().TimeSources) })
	return mark
}

// lateRecords says what happens to the records that are late for a group's updaters in time order.
type lateRecords struct {
	of        *operator // one of those updaters, which all have the same watermark; nil if there is none
	forwarded bool      // LateOf takes the records, so they are not rejected
}

// lateForUpdater implements LateOf for a group with an updater in time order.
func lateForUpdater[K comparable, T any](g Grouped[K, T]) Stream[T] {
	o := g.late.of
	if g.late.forwarded {
		o.p.errorf("LateOf: it is called twice for one group; attach several operators to the first result instead")
	}
	g.late.forwarded = true
	out := derive[T](g.s)
	out.n.step = "late for " + o.name
	o.p.describe("  late for %s: sent on", o.name)
	attach(g.s, func(b *builder) push[T] {
		next := out.n.build(b)
		mark := o.watermark(b)
		return func(rc *rec, v T) {
			if mark.Passed(rc.time) && rc.canBeLate() {
				next(rc, v)
			}
		}
	})
	return out
}
