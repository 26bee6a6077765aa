package engine

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// send makes the upstream tasks send each value as a delta of its own, so that those of one key need not fit in memory.
func (d *updaterDef) send(o *operator) {
	g := d.group
	o.e.KeyColumns = g.codec.Columns()
	*o.p.orderOf(o.e) = roworder.Step{Needs: roworder.KeyOrder, Emits: roworder.Shuffled}
	if d.order == timeOrder {
		*o.p.orderOf(o.e) = roworder.Step{Emits: roworder.Sequenced}
	}
	if d.order == timeOrder || g.late.of == nil && g.windows.settings().ByEventTime() {
		g.late.of = o
		g.late.order = d.order
	}
	hasPairs := d.order == timeOrder && o.p.carriesPairs(g.in.trail)
	g.in.sendBoxed(o.index, func(b *builder, variable any) func(*rec) {
		return (&updaterSender{
			o: o, late: g.late, hasPairs: hasPairs, careful: b.careful, admission: newAdmission(b, o, d.order, g.windows),
			variable: variable, key: g.newWriter(b), record: d.recordWire.Bind(variable),
		}).send
	})
}

// updaterSender sends the values of one task to an updater.
type updaterSender struct {
	*admission
	o        *operator
	late     *lateRecords
	hasPairs bool // see Pipeline.carriesPairs
	careful  bool

	variable any // holds the current value
	key      *keyWriter
	record   *value.WireVariable

	origins                    custom.OriginEncoder
	origin, encoded, delta, at []byte
}

func (s *updaterSender) send(rc *rec) {
	if !s.admits(rc) {
		if !s.late.forwarded {
			rc.rejectLate(s.o.index, s.o.name, s.mark, s.lateCause(rc))
		}
		return
	}
	if !s.key.encode(rc, s.o.name, s.variable) || !s.encode(rc) {
		return
	}
	rc.tc.Keys.Row(s.o.index, s.key.encoded)
	if s.windows == nil {
		s.sendAt(rc, s.key.encoded)
		return
	}
	for _, start := range s.starts {
		s.at = append(updater.AppendWindow(s.at[:0], start, s.layout.End(start)), s.key.encoded...)
		s.sendAt(rc, s.at)
	}
}

// encode sets s.delta. If it returns false, the value is a bad record.
func (s *updaterSender) encode(rc *rec) bool {
	var err error
	if !s.careful {
		err = s.appendDelta(rc)
	} else if !rc.guard(s.o.name, func() { err = s.appendDelta(rc) }) {
		return false
	}
	if err != nil {
		rc.bad(s.o.name, err)
		return false
	}
	s.delta = plan.EndAppended(s.delta)
	return true
}

func (s *updaterSender) appendDelta(rc *rec) (err error) {
	s.delta = plan.BeginAppended(s.delta)
	if s.order == timeOrder {
		return s.appendRanked(rc)
	}
	switch {
	case rc.r != nil:
		s.origin = s.origins.Append(s.origin[:0], rc.tc.Batch, &rc.tc.Partition, rc.offset, txstate.NoTime)
	case rc.from != nil && rc.from.record:
		s.origin = s.origins.Append(s.origin[:0], rc.tc.Batch, &rc.from.part, rc.from.offset, txstate.NoTime)
	default:
		s.origin = s.origins.Append(s.origin[:0], rc.tc.Batch, nil, 0, txstate.NoTime)
	}
	stamp := updater.Stamp{Time: rc.time, MayBeLate: rc.canBeLate()}
	s.delta, err = s.record.Append(updater.AppendRecordHeader(s.delta, stamp, rc.order.carried, s.origin))
	return err
}

// appendRanked appends the value together with its rank in time order.
func (s *updaterSender) appendRanked(rc *rec) (err error) {
	if s.encoded, err = s.record.Append(s.encoded[:0]); err != nil {
		return err
	}
	s.origin = append(s.origin[:0], rc.order.carried...)
	if s.hasPairs && roworder.IsOfTask(s.origin) {
		s.origin = roworder.AppendOperatorOrigin(s.origin[:0], "", s.encoded)
	}
	s.delta = updater.AppendRanked(s.delta, rc.time, s.origin, s.encoded)
	return nil
}

func (s *updaterSender) sendAt(rc *rec, key []byte) {
	var err error
	if s.order == timeOrder {
		err = rc.tc.Out[s.o.index].Add(key, s.delta)
	} else {
		err = rc.send(s.o.index, key, s.delta)
	}
	if err != nil {
		rc.fail(tooLarge(s.o.name, err))
	}
}

// admission decides for one task which values are late for an updater, and finds their windows.
type admission struct {
	order   updaterOrder
	windows *windows // nil without windows
	layout  window.Layout
	mark    plan.Watermark

	starts []int64 // of the windows of the current value, the earliest first
}

func newAdmission(b *builder, o *operator, order updaterOrder, w *windows) *admission {
	a := &admission{order: order, windows: w}
	if w != nil {
		a.layout = w.time.Layout()
	}
	if order == timeOrder || w.settings().ByEventTime() {
		b.begin = append(b.begin, func(rc *rec) { a.mark = rc.tc.Watermark(o.e.OwnState().TimeSources) })
	}
	return a
}

// admits reports whether the current value is not late.
func (a *admission) admits(rc *rec) bool {
	if a.order == timeOrder && a.mark.Passed(rc.time) && rc.canBeLate() {
		return false
	}
	if a.windows == nil {
		return true
	}
	if a.windows.time.ByBatch {
		a.starts = a.layout.Starts(a.starts[:0], rc.tc.Batch.Time.UnixNano())
		return true
	}
	a.starts = a.layout.Starts(a.starts[:0], rc.time)
	_, isLate := a.mark.LastClosed(&a.layout, a.starts)
	return !isLate || !rc.canBeLate()
}

// lateCause says why admits has returned false.
func (a *admission) lateCause(rc *rec) string {
	if a.order == timeOrder {
		return a.mark.PassedCause(rc.time)
	}
	start, _ := a.mark.LastClosed(&a.layout, a.starts)
	return a.mark.ClosedCause(start, rc.time)
}

// lateRecords says what happens to the records that are late for a group's updaters.
type lateRecords struct {
	// of is one of those updaters, which all have the same watermark. It is one in time order if there is any, because
	// more records are late for it. It is nil if no record can be late.
	of        *operator
	order     updaterOrder
	forwarded bool // LateOf takes the records, so they are not rejected
}

// takeFromUpdater reports whether LateOf must get its values from an updater, and not from an aggregate of the windows.
func (l *lateRecords) takeFromUpdater(w *windows) bool {
	return l.of != nil && (l.order == timeOrder || w.late.from == nil)
}

// lateForUpdater implements LateOf for an updater.
func lateForUpdater(g *group) anyStream {
	o := g.late.of
	if g.late.forwarded {
		o.p.errorf("LateOf: it is called twice for one group; attach several operators to the first result instead")
	}
	g.late.forwarded = true
	out := g.in.derive()
	out.n.step = "late for " + o.name
	o.p.describe("  late for %s: sent on", o.name)
	g.in.attachBoxed(func(b *builder) push[any] {
		next := out.n.buildBoxed(b)
		a := newAdmission(b, o, g.late.order, g.windows)
		return func(rc *rec, box any) {
			if !a.admits(rc) {
				next(rc, box)
			}
		}
	})
	return out
}
