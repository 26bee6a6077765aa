package engine

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// AggregateWindows is like [AggregateRows], but keeps the measures of each group separately for each window.
// [FromState] returns the results.
//
// The watermark of the stream's sources closes tumbling, sliding and session windows, so each source needs a
// [Stream.EventTime]. While a window is open, a row that is updated or deleted is retracted from it, which can split a
// session in two. Once all windows of a row have closed, a change to that row is late and goes to the state _rejected.
// [Closed] returns the closed windows.
//
// Count windows sort the current rows of a group by time, and count them in that order. Rows with the same time are
// sorted by the values that the measures take from them. These windows never close: adding or removing a row changes
// all later windows of its group.
func AggregateWindows[K comparable, T any](
	g GroupedRows[K, T], name string, w RowWindows[T], measures ...Measure[T],
) *State[K] {
	o := newOperator(name, inputOf(g.u.s))
	p := o.p
	s := &State[K]{key: g.codec, stateRows: stateRows{p: p, name: name, sources: o.sources, timed: true, trail: o.trail}}
	if err := cmp.Or(w.check(o.sources), checkGroupMeasures(measures)); err != nil {
		p.errorf("state %s: %w", name, err)
		return s
	}
	if g.codec == nil {
		return s
	}
	if w.windows.HasLateness() { // the rows have times of their own, so they can be late after any operator
		o.trail.allowLateness(w.windows.AllowedLateness, map[*trail]bool{})
	}
	functions, columns := describeMeasures(measures)
	a := aggregate.Retracting{Functions: functions}
	s.exchange = aggregate.Persistent{State: name, Key: g.codec.Columns(), Values: columns, Windows: &w.windows}.Exchange(name)
	s.windows = &w.windows
	if w.windows.Keyed() {
		s.keyed = &w.windows.Shape
		s.neverCloses = !w.windows.ByEventTime()
		a.InstallKeyed(s.exchange, aggregate.Keyed{Windows: &w.windows, Step: name})
		o.retract(g.u.producers, slices.Concat(g.codec.Columns(), s.exchange.OwnState().Schema.Values))
		o.e = s.exchange
	} else {
		groups, _ := a.Schemas(s.exchange.OwnState().Schema)
		o.retract(g.u.producers, slices.Concat(groups.Key, groups.Values))
		o.e = a.InstallWindowed(s.exchange, len(p.exchanges)+1, name)
	}
	o.needsCopy("it has windows")
	storeMeasures(o.stores(reflect.TypeFor[K]()), measures)
	o.add(fmt.Sprintf("aggregate %s by %s in windows %s", aggregateNames(columns), columnNames(s.exchange.Rows().Schema.Key), w.windows.Shape) +
		panesText(&w.windows))
	if o.e != s.exchange {
		p.exchanges = append(p.exchanges, s.exchange)
	}
	for _, role := range statesOfAggregate {
		p.define(o.trail, role.Of(name))
	}
	o.trail.passesAll = true
	if w.windows.ByEventTime() {
		p.ageRows(o.e.OwnState(), o.sources)
		p.timed[s.exchange.OwnState()] = o.sources
		p.describe("  windows of %s are kept %s", name, w.windows.Retention)
		if !w.hasRetention {
			p.lines[len(p.lines)-1] = "  windows of " + name + " have the default retention"
			p.openRetentions = append(p.openRetentions, openRetention{s.exchange, &w.windows})
		}
		p.report.dependsOnBatches(&name, lateByBatches)
	}
	p.report.countsUpdates(name, o.trail)
	fixed := w.windows.Fixed()
	if fixed != nil {
		o.windowKeyBytes = windowKeyBytes(fixed)
	}
	o.e.KeyColumns = g.codec.Columns()
	label := "aggregate " + name
	bound := bindMeasures(p, label, measures)
	w.at = watchedTime(p, &label, w.at)
	sendChanges(w.spread(g.u, name), o,
		func(_ *rec, dst []byte, r windowedRow[T]) ([]byte, error) {
			if fixed != nil {
				dst = aggregate.AppendWindow(dst, fixed, r.at)
			}
			return g.codec.Encode(dst, g.key(r.row))
		},
		func(_ *rec, dst []byte, r windowedRow[T]) ([]byte, error) {
			switch {
			case fixed != nil:
				dst = r.lateness.AppendHead(dst, r.identity)
			case s.neverCloses:
				dst = value.AppendBinary(dst, value.TimeOf(r.at))
			default:
				dst = aggregate.AppendSessionTime(r.lateness.AppendHead(dst, r.identity), r.at, nil)
			}
			return appendArguments(dst, bound, r.row)
		})
	return s
}

// RowWindows are the windows of [AggregateWindows]. [WindowsBy] makes them.
type RowWindows[T any] struct {
	windows      plan.Windows
	hasRetention bool // the user has set it
	at           func(T) time.Time
}

// WindowsBy returns the windows for [AggregateWindows]. The function at returns the time of a row, and the row belongs
// to every window of w that contains that time.
func WindowsBy[T any](at func(T) time.Time, w window.Windows, opts ...WindowOption) RowWindows[T] {
	set := newWindowSettings(opts)
	return RowWindows[T]{set.windows(w), set.hasRetention, at}
}

func (w RowWindows[T]) check(sources []*sourceDef) error {
	switch err := cmp.Or(w.windows.Shape.Validate(), w.windows.CheckLateness(), w.windows.CheckEarly()); {
	case err != nil:
		return err
	case w.windows.Shape.BatchTime():
		return errors.New("the windows go by batch time, not by the rows' own; use NewValues and GroupByWindow")
	case w.windows.HidesOpen:
		return errors.New("windows of rows that can change do not support HideOpenWindows; remove the option")
	case w.windows.Retention < 0:
		return errors.New("the retention is negative")
	case w.windows.ByEventTime() && !haveWatermarks(sources):
		return errors.New("a source has no watermark that could close the windows; call EventTime on each")
	}
	return nil
}

// windowedRow is a row in one of its windows.
type windowedRow[T any] struct {
	at       int64 // the start of a tumbling or sliding window, and otherwise the time of the row
	identity []byte
	lateness aggregate.Lateness
	row      T
}

// spread returns a stream with one copy of each row of u for every tumbling or sliding window that contains it. For
// sessions and count windows it emits each row once, because their bounds depend on the group's other rows.
func (w RowWindows[T]) spread(u Updating[T], step string) Updating[windowedRow[T]] {
	out := derive[identified[windowedRow[T]]](u.s)
	attach(u.s, func(b *builder) push[identified[T]] {
		next := consumersOf(out, b)
		var layout window.Layout
		if !w.windows.Keyed() {
			layout = w.windows.Fixed().Layout()
		}
		var starts []int64
		return func(rc *rec, r identified[T]) {
			var at int64
			if !rc.try(b, step, func() (err error) {
				at, err = value.Nanos(w.at(r.Row))
				return err
			}) {
				return
			}
			starts = append(starts[:0], at)
			if !w.windows.Keyed() {
				starts = layout.Starts(starts[:0], at)
			}
			for n, start := range starts {
				lateness := aggregate.Reported.In(n)
				row := windowedRow[T]{at: start, identity: r.ID.Key, lateness: lateness, row: r.Row}
				next(rc, identified[windowedRow[T]]{ID: r.ID, Row: row})
			}
		}
	})
	return updatingOf(out, u.producers...)
}
