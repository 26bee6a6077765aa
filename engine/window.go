package engine

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// windows holds the window settings of a Grouped.
type windows struct {
	plan.Windows
	hasRetention bool          // the user has set it
	time         *state.Window // the cached result of Windows.Fixed
	late         lateValues
}

// lateValues is the destination of the values that are too late for their windows.
type lateValues struct {
	n    *node // the stream of LateOf; if nil, late values are rejected
	wire *value.AnyWire
	from *stateRows // the group's first aggregate; only it emits late values, to avoid duplicates
}

// settings returns the windows for the plan, or nil if w is nil.
func (w *windows) settings() *plan.Windows {
	if w == nil {
		return nil
	}
	return &w.Windows
}

// handling returns what the aggregate with state s does with late values. Without LateOf, every aggregate rejects them.
// With it, the group's first aggregate forwards them and the others drop them.
func (l *lateValues) handling(s *stateRows) aggregate.LateRows {
	switch {
	case l.n == nil:
		return aggregate.RejectLate
	case l.from == s:
		return aggregate.ForwardLate
	}
	return aggregate.DropLate
}

// WindowOption is a setting of a windowed group.
type WindowOption func(*windowSettings)

type windowSettings struct {
	retention    time.Duration
	hasRetention bool
	hidesOpen    bool
	lateness     time.Duration
	early        *time.Duration
}

// newWindowSettings applies options to the defaults.
func newWindowSettings(opts []WindowOption) windowSettings {
	set := windowSettings{retention: DefaultRetention}
	for _, o := range opts {
		o(&set)
	}
	return set
}

func (s windowSettings) windows(shape window.Windows) plan.Windows {
	return plan.Windows{
		Shape: shape, Retention: s.retention, HidesOpen: s.hidesOpen, AllowedLateness: s.lateness, Early: s.early,
	}
}

// DefaultRetention is the default of [Retention] for a state whose results all reach a sink or another state.
const DefaultRetention = plan.DefaultRetention

// Retention sets how long a window's rows are kept after it has closed. The duration is measured in batch time, except
// that sessions in event time measure it by the watermark.
//
// Without it, closed windows stay indefinitely. If a sink or another state receives all results, with no step such as a
// filter in between, they stay for [DefaultRetention].
func Retention(d time.Duration) WindowOption {
	return func(w *windowSettings) {
		w.retention = d
		w.hasRetention = true
	}
}

// GroupByWindow groups values by window and key. Tumbling, sliding and session windows use event time unless w has
// ByBatchTime. Count windows need no time. name is the key's column name, as for [GroupBy], and may be empty.
//
// The state's key begins with the column window_start, followed by window_end unless the windows tumble. For count
// windows, these columns hold positions instead of times: the values of each key are numbered from 0.
func GroupByWindow[K comparable, T any](s Stream[T], w window.Windows, key func(T) K, name string, opts ...WindowOption) Grouped[K, T] {
	var names []string
	if name != "" {
		names = []string{name}
	}
	g := GroupBy(s, key, names...)
	set := newWindowSettings(opts)
	g.windows = &windows{Windows: set.windows(w), hasRetention: set.hasRetention}
	if !s.timed && g.windows.ByEventTime() {
		s.p.errorf("GroupByWindow: the stream has no event time; call EventTime on each of its sources, " +
			"and group before any BatchAggregate or window with AllowedLateness")
	}
	if set.retention < 0 {
		s.p.errorf("GroupByWindow: negative retention")
	}
	if err := cmp.Or(w.Validate(), g.windows.CheckLateness(), g.windows.CheckEarly()); err != nil {
		s.p.errorf("GroupByWindow: %w", err)
		g.codec = nil
		return g
	}
	g.windows.time = g.windows.Fixed()
	s.p.allowLateness(s.trail, &g.windows.Windows)
	line := fmt.Sprintf("  window %s", w)
	if g.windows.Simple() {
		line = fmt.Sprintf("  window of %s, offset %s", time.Duration(w.Size()), time.Duration(w.OffsetNanos()))
	}
	if set.hidesOpen {
		line += ", hidden while open"
	}
	line += panesText(&g.windows.Windows)
	s.p.describe("%s, kept %s", line, set.retention)
	if !set.hasRetention { // it is chosen later, for each state
		s.p.lines[len(s.p.lines)-1] = line
	}
	return g
}

// LateOf returns a stream of the values that arrive too late for the windows of g. Without it, they go to the state
// _rejected. Call it after the [Aggregate] of g. If g has several aggregates, only the first emits the late values. The
// values keep their event times.
//
// Lateness is decided by the watermark as of the end of the previous batch. A value is late if that watermark has
// reached the end of all the value's windows. With sessions, a value is late if it is before the end of a closed session of
// its key, or if no open session includes it and the watermark has reached its time plus the session gap. An
// [AllowedLateness] is added to both. Sessions also require all fields of T to be exported.
//
// After an [UpdateInTimeOrder] of g, it returns the values whose time is before that watermark. With windows, it can
// also follow an [UpdateByKey] instead of an aggregate.
func LateOf[K comparable, T any](g Grouped[K, T]) Stream[T] {
	if g.late.takeFromUpdater(g.windows) {
		out := lateForUpdater(groupOf(g))
		return Stream[T]{flow: out.flow, n: out.n}
	}
	p := g.s.p
	out := derive[T](g.s)
	w := g.windows
	switch {
	case !w.settings().ByEventTime():
		p.errorf("LateOf: the group has no event-time windows, and has not been passed to UpdateInTimeOrder")
		return out
	case w.late.n != nil:
		p.errorf("LateOf: it is called twice for one group; attach several operators to the first result instead")
		return out
	case w.late.from == nil:
		if g.codec != nil {
			p.errorf("LateOf: call it after the group's Aggregate")
		}
		return out
	}
	w.late.n = out.n
	g.late.forwarded = true
	out.n.step = "late for " + w.late.from.name
	p.describe("  late for %s: sent on", w.late.from.name)
	if !w.Keyed() {
		return out
	}
	wire, err := value.WireOf[T]()
	if err != nil {
		p.errorf("LateOf: %w", err)
		return out
	}
	w.late.wire = wire.Any()
	out.trail.lateFor = w.late.from.name
	p.inflows.hidden = true // the values come from the tasks after the aggregate
	w.late.from.lateRows(func(b *builder) push[stateRow] {
		next := consumersOf(out, b)
		return func(rc *rec, row stateRow) {
			var v T
			if _, err := wire.DecodeInto(row.cells, &v); err != nil {
				rc.fail(internalError(out.n.step, row.key, err))
				return
			}
			rc.time, rc.mayBeLate = row.from, true
			next(rc, v)
			rc.mayBeLate = false
		}
	})
	return out
}

// tooLate rejects or forwards a value that has missed the window that begins at start.
func (c *combine) tooLate(rc *rec, start int64) {
	if c.late != nil {
		c.late(rc, c.value)
		return
	}
	if c.g.windows.late.n != nil {
		return // the group's first aggregate forwards it
	}
	rc.rejectLate(c.index, c.name, c.mark, c.g.windows.ClosedCause(c.mark, start, rc.time))
}

// addToWindows adds a value to each window that contains it. If one of them has closed, the value is late.
func (c *combine) addToWindows(rc *rec) {
	w := c.g.windows.time
	at := rc.time
	if w.ByBatch {
		at = rc.tc.Batch.Time.UnixNano()
	}
	c.starts = c.layout.Starts(c.starts[:0], at)
	if start, isLate := c.mark.LastClosed(&c.layout, c.starts); isLate && rc.canBeLate() {
		c.tooLate(rc, start)
		return
	}
	for _, start := range c.starts {
		if !c.put(rc, start) {
			return
		}
	}
}
