package engine

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
)

// TimeOption is a setting of a source's event time: [IdleAfter], [AdvanceWhenIdle] or [FutureBound].
type TimeOption func(*timeSettings)

type timeSettings plan.EventTime

// IdleAfter sets how long, in batch time, a partition without data holds the watermark back. The default is a minute.
// Except in a bounded run, the count begins again after a start and after a time in which the partition cannot be read.
//
// Without this option or [AdvanceWhenIdle], a join by time waits for a source even if all its partitions are idle. A
// [Merge] does not, and a value that is late for that reason is a bad record.
func IdleAfter(d time.Duration) TimeOption { return func(e *timeSettings) { e.Idle = d } }

// AdvanceWhenIdle lets windows close and timers fire after all input has stopped. While all partitions of the source are
// idle (see [IdleAfter]), its watermark rises as batch time does, up to the batch timestamp minus the lateness. An
// operator with several sources needs the option on each. It has no effect in a bounded run.
//
// Do not use it if a producer can pause and then send old records, because those would be late.
func AdvanceWhenIdle() TimeOption { return func(e *timeSettings) { e.Advances = true } }

// FutureBound rejects the values whose event time is more than d ahead of the batch timestamp. They go to the state
// _rejected, and all others raise the watermark. Without this option, no value is rejected for being ahead, but one that
// is more than an hour ahead does not raise the watermark. Use it if event times are meant to be that far ahead.
func FutureBound(d time.Duration) TimeOption { return func(e *timeSettings) { e.Future = d } }

// UnsetLateness is the lateness for [Stream.EventTime] if no value may be lost. A late value is then a bad record, and
// by default stops the pipeline. It means the same as leaving out the setting lateness in SQL or YAML.
const UnsetLateness time.Duration = math.MinInt64

// EventTime assigns each value of a source an event time, which determines its windows. The watermark is the largest
// event time seen, minus lateness. A window closes once the watermark has passed its end. Values that arrive later are
// rejected and go to the state _rejected, even if lateness is 0. To stop instead, pass [UnsetLateness].
//
// A source has one event time. Between [From] and EventTime, there can be only steps that map or filter its values:
// [Map], [TryMap], [FlatMap], [Each], [Process], [Stream.Filter], [Stream.TryFilter] and [Stream.Peek]. A record that
// they drop does not raise the watermark, so a partition that has only such records holds it back until it is idle.
//
// If the source feeds [Capture], only the events with a new row need a time. Those of a snapshot do not advance the
// watermark if the table has a History or a TTL in event time, or if the source also feeds [AggregateWindows], or a join or
// an [OverRows] with a retention.
func (s Stream[T]) EventTime(f func(T) time.Time, lateness time.Duration, opts ...TimeOption) Stream[T] {
	timeOf := func(box any) time.Time { return f(*box.(*T)) }
	s.flow, s.n = eventTime(s.flow, s.n, probe.Func1(&f), timeOf, lateness, opts)
	return s
}

func eventTime(
	in *flow, n *node, function *probe.Function, timeOf func(box any) time.Time, lateness time.Duration, opts []TimeOption,
) (*flow, *node) {
	s := anyStream{in, n}
	out := s.derive()
	out.timed = true
	out.trail.passesAll = true
	if !declareEventTime(in, lateness, opts) {
		return out.flow, out.n
	}
	out.ofRecords = in.ofRecords
	out.n.step = plan.EventTimeStep
	in.p.watch(&out.n.step, function)
	s.attachBoxed(func(b *builder) push[any] {
		next := out.n.buildBoxed(b)
		stamps := newStamper(b, in.ofRecords)
		opOf := in.ofRecords.changeOp
		return func(rc *rec, box any) {
			var t time.Time
			if !b.careful {
				t = timeOf(box)
			} else if !rc.guard(plan.EventTimeStep, func() { t = timeOf(box) }) {
				return
			}
			var op codec.ChangeOp
			if opOf != nil {
				op = opOf(box)
			}
			if stamps.stamp(rc, t, op) {
				next(rc, box)
			}
		}
	})
	return out.flow, out.n
}

// declareEventTime adds the settings of event time to the source of s. It reports whether s can have an event time.
func declareEventTime(s *flow, lateness time.Duration, opts []TimeOption) bool {
	source := s.ofRecords
	switch {
	case source == nil:
		s.p.errorf("EventTime: only steps that map or filter can be between From and it; call it earlier, on each source")
		return false
	case source.plan.Time != nil:
		s.p.errorf("source %s: EventTime is given twice; call it once, before the stream branches", source.plan.ID)
		return false
	case lateness < 0 && lateness != UnsetLateness:
		s.p.errorf("source %s: EventTime: negative lateness %s", source.plan.ID, lateness)
	}
	et := &plan.EventTime{Lateness: max(lateness, 0), LatenessUnset: lateness == UnsetLateness}
	for _, o := range opts {
		o((*timeSettings)(et))
	}
	if et.Idle < 0 || et.Future < 0 {
		s.p.errorf("source %s: EventTime: negative bound", source.plan.ID)
	}
	source.plan.Time = et
	if paths, _ := s.trail.paths(); len(paths[0].Steps) > 0 {
		source.timeSteps = " after " + strings.Join(paths[0].Steps, " > ")
	}
	s.p.describe("  event time of %s: lateness %s, idle after %s, at most %s ahead", source.plan.ID, et.Lateness, et.Idle, et.Future)
	// The plan text is hashed, so only the line for people can have the defaults.
	s.p.lines[len(s.p.lines)-1] = "  event time of " + source.plan.ID + ": " + et.Describe()
	if et.Advances {
		s.p.describe("  the watermark of %s advances while it is idle", source.plan.ID)
		s.p.report.dependsOnBatches(&source.plan.ID, "its watermark advances with batch time while it is idle (AdvanceWhenIdle)")
	}
	return true
}

// stamper assigns event times in one task of a source.
type stamper struct {
	source *sourceDef
	limit  int64 // the latest time that raises the watermark in this batch
}

func newStamper(b *builder, source *sourceDef) *stamper {
	s := &stamper{source: source}
	b.begin = append(b.begin, func(rc *rec) { s.limit = rc.tc.FutureLimit() })
	return s
}

// stamp gives the current record its event time, or rejects it and returns false. op is zero unless the record is a
// change event.
func (s *stamper) stamp(rc *rec, t time.Time, op codec.ChangeOp) bool {
	if !canBeEventTime(t) {
		if op == codec.OpDelete || op == codec.OpTombstone || op == codec.OpTruncate {
			rc.time = cdc.Nanos(rc.r.Timestamp)
			return true
		}
		rc.bad(plan.EventTimeStep, fmt.Errorf("time %s lies outside the years 1678 to 2261", t.Format(time.RFC3339)))
		return false
	}
	ns := t.UnixNano()
	if ns > s.limit && rc.tc.RejectsFuture() {
		rc.reject(plan.RejectFuture, plan.EventTimeStep, rc.tc.FutureCause(ns))
		return false
	}
	rc.time = ns
	if ns > s.limit {
		return true
	}
	rc.tc.ShowsTime = true
	if op != codec.OpSnapshot || !s.source.agesRows { // the rows of a snapshot are not ordered by time
		rc.tc.EventTime = max(rc.tc.EventTime, ns)
	}
	return true
}

// canBeEventTime reports whether t lies within the years 1678 to 2261.
func canBeEventTime(t time.Time) bool {
	if seconds := t.Unix(); 0 <= seconds && seconds < 1<<33 { // 1970 to 2242, without computing the date
		return true
	}
	year := t.Year()
	return 1678 <= year && year <= 2261
}
