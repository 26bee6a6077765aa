package engine

import (
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// LookupRowsAsOf is [LookupAsOf] for an updating stream. Each version of a row is looked up once, as of the time that
// at returns for it. When the row is retracted, so is the result of that lookup.
//
// The state called name holds each row until it is retracted, or until the watermarks of the table and the stream are
// both retention past its time. After that its result is final, and a change to the row is late. A retention of 0 means
// no limit.
func LookupRowsAsOf[T any, K comparable, V, R any](
	u Updating[T], t Table[K, V], name string, key func(T) K, at func(T) time.Time, retention time.Duration, f func(v T, row *V) R,
) Updating[R] {
	l := newAsOf[T](t, "LookupRowsAsOf", name, inputOf(u.s))
	if l == nil {
		return updatingOf(derive[identified[R]](u.s))
	}
	o, keys := l.o, l.keys.Columns()
	horizon := o.horizon(retention, l.table.sources)
	options := "as of the row's time" + retentionText(horizon)
	step := plantext.Lookup{Verb: plantext.GoLookup, State: t.name, Options: options}.String()
	rows := append(storedColumns[T]("row"), state.Column{Name: step})
	o.retract(u.producers, slices.Concat(keys, rows))
	o.needsCopy("which rows are older than the table's history depends on the watermark")
	l.waitIn(asof.InstallFollow(o.e, o.rowsSchema(keys, rows), horizon), u.s.sources, retention)
	o.add(step)
	o.trail.state, o.obstacle = t.name, "what its lookup has found is not stored"
	o.defineStates()
	o.stores(reflect.TypeFor[K]()).rows(reflect.TypeFor[T]())
	o.p.report.updating(name, "the whole row")
	o.p.report.dependsOnBatches(&name, lateByBatches)
	o.e.KeyColumns = t.moving.Schema.Key
	label := "lookup " + name
	o.p.watchKey(&label, probe.Func1(&key))
	o.p.watch(&label, probe.Func2(&f))
	sendChanges(withinHistory(u, o, l.table, watchedTime(o.p, &label, at)), o,
		keyEncoder(l.keys, func(r rowAt[T]) K { return key(r.row) }),
		func(_ *rec, dst []byte, r rowAt[T]) ([]byte, error) {
			return l.wire.Append(value.AppendBinary(dst, value.TimeOf(r.at)), &r.row)
		})

	out, from := outputOf[identified[R]](o), newProducer(o.e, o.index, slices.Concat(keys, rows))
	out.n.nullKeys = separateNulls[K](o.e, plan.HasNull)
	readableStageOf(o, out, func(t *operatorTask, key, b []byte) error {
		released, err := asof.ReadReleased(b)
		if err != nil {
			return err
		}
		t.identity = released.AppendIdentity(append(t.identity[:0], key...))
		if released.Final {
			from.final(&t.rc, t.identity, &t.buf)
			return nil
		}
		r := identified[R]{ID: from.changed(&t.rc, t.identity, &t.buf)}
		at, fields, err := value.ViewBinary(released.Row)
		if err != nil || released.Deleted {
			return err
		}
		v, err := decodeWire(l.wire, fields)
		if err != nil {
			return err
		}
		found, err := l.find(&t.rc, key, at.Nanos())
		if err == nil && t.rc.err == nil && t.call(func() { r.Row = f(v, found) }) {
			emitUntimed(&t.rowsTask, r)
		}
		return err
	})
	return updatingOf(out, from)
}

// rowAt is a row with its time.
type rowAt[T any] struct {
	at  int64
	row T
}

// withinHistory pairs each row of u with its time, and rejects the rows that are older than the table's history.
func withinHistory[T any](u Updating[T], o *operator, table *stateRows, timeOf func(T) time.Time) Updating[rowAt[T]] {
	out := derive[identified[rowAt[T]]](u.s)
	attach(u.s, func(b *builder) push[identified[T]] {
		next := consumersOf(out, b)
		var oldest int64
		b.begin = append(b.begin, func(rc *rec) { oldest = historyStart(rc, table) })
		return func(rc *rec, r identified[T]) {
			var at int64
			switch ok := rc.try(b, o.name, func() (err error) {
				at, err = value.Nanos(timeOf(r.Row))
				return err
			}); {
			case !ok:
			case at < oldest:
				rc.rejectWith(beforeHistory(o.name, at, oldest))
			default:
				next(rc, identified[rowAt[T]]{r.ID, rowAt[T]{at, r.Row}})
			}
		}
	})
	return updatingOf(out, u.producers...)
}
