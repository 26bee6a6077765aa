package engine

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/window"
)

// Join joins the values of a and b that have equal keys and event times at most within apart, in whichever batches they
// arrive: an inner interval join. Both streams need event times. A key with a null matches nothing: see
// [Stream.NullsEqual].
//
// A value waits in the join's state until the watermark of both streams has passed the last time at which a match could
// come. A pair is emitted in the batch that brings its later value. An outer join emits an unmatched value when it
// stops waiting, which starts a batch even if there are no records. The result depends neither on batch boundaries nor
// on which stream is written first. A value is late, and goes to the state _rejected, if its time is before the
// watermark that the previous batch left. Results of windows are never late. If a window downstream has an
// [AllowedLateness], an inner join keeps its values that much longer, and takes values that are up to that late.
//
// A pair has the later event time of its values. An unmatched value has the last time at which a match could have come.
// Only the pair of a value that was behind the watermark can be late downstream. Within a batch, the results of a key are in
// the order of their values' times.
//
// The types of the values must have only exported fields. The state is named after the operator: a join that
// [Stream.Name] calls "paid" has the state paid.join.
func Join[K comparable, A, B, R any](
	a Stream[A], b Stream[B], within time.Duration, keyA func(A) K, keyB func(B) K, f func(a A, b B) R,
) Stream[R] {
	j := intervalJoin[A, B, R]{kind: "join", op: join.Interval{Pairs: true}, f: func(a *A, b *B) R { return f(*a, *b) }}
	out := joinWithin(j, a, b, within, keyA, keyB)
	out.p.watch(&out.n.step, probe.Func2(&f))
	return out
}

// LeftJoin is like [Join], but also keeps each value of a that has no match in b. f then receives nil.
func LeftJoin[K comparable, A, B, R any](
	a Stream[A], b Stream[B], within time.Duration, keyA func(A) K, keyB func(B) K, f func(a A, b *B) R,
) Stream[R] {
	j := intervalJoin[A, B, R]{kind: "left_join", op: join.Interval{Pairs: true, Alone: [2]bool{true, false}}}
	j.f = func(a *A, b *B) R { return f(*a, b) }
	out := joinWithin(j, a, b, within, keyA, keyB)
	out.p.watch(&out.n.step, probe.Func2(&f))
	return out
}

// RightJoin is like [Join], but also keeps each value of b that has no match in a. f then receives nil.
func RightJoin[K comparable, A, B, R any](
	a Stream[A], b Stream[B], within time.Duration, keyA func(A) K, keyB func(B) K, f func(a *A, b B) R,
) Stream[R] {
	j := intervalJoin[A, B, R]{kind: "right_join", op: join.Interval{Pairs: true, Alone: [2]bool{false, true}}}
	j.f = func(a *A, b *B) R { return f(a, *b) }
	out := joinWithin(j, a, b, within, keyA, keyB)
	out.p.watch(&out.n.step, probe.Func2(&f))
	return out
}

// FullJoin is like [Join], but also keeps the unmatched values of both streams. f receives nil for the missing side.
func FullJoin[K comparable, A, B, R any](
	a Stream[A], b Stream[B], within time.Duration, keyA func(A) K, keyB func(B) K, f func(a *A, b *B) R,
) Stream[R] {
	j := intervalJoin[A, B, R]{kind: "full_join", op: join.Interval{Pairs: true, Alone: [2]bool{true, true}}, f: f}
	return joinWithin(j, a, b, within, keyA, keyB)
}

// AntiJoin keeps the values of a for which b has no value with the same key at most within apart. A value is emitted
// once no match can arrive.
func AntiJoin[K comparable, A, B any](
	a Stream[A], b Stream[B], within time.Duration, keyA func(A) K, keyB func(B) K,
) Stream[A] {
	j := intervalJoin[A, B, A]{kind: "anti_join", op: join.Interval{Alone: [2]bool{true, false}}}
	j.f = func(a *A, _ *B) A { return *a }
	return joinWithin(j, a, b, within, keyA, keyB)
}

// JoinBetween is [Join] with separate bounds: values match if the event time of b's minus that of a's is between lower
// and upper, inclusive. Either bound may be negative. f receives nil for an [Outer] side that has no match, so a left
// join is JoinBetween(Inner(GroupBy(a, keyA)), Outer(GroupBy(b, keyB)), ...).
func JoinBetween[K comparable, A, B, R any](
	a *Side[K, A], b *Side[K, B], lower, upper time.Duration, f func(a *A, b *B) R,
) Stream[R] {
	j := intervalJoin[A, B, R]{match: fmt.Sprintf("between %s and %s", lower, upper), f: f}
	j.op.Between = &join.Bounds{
		Lower: max(int64(lower), math.MinInt64+1), Upper: max(int64(upper), math.MinInt64+1),
	}
	if lower > upper {
		a.g.s.p.errorf("JoinBetween: the lower bound %s is above the upper bound %s", lower, upper)
	}
	return joinSides(j, a, b)
}

// JoinWindows is [JoinBetween] for values that match if they are in the same window. The windows must tumble in event
// time. A result's event time is inside its window.
func JoinWindows[K comparable, A, B, R any](
	a *Side[K, A], b *Side[K, B], w window.Windows, f func(a *A, b *B) R,
) Stream[R] {
	if err := w.Validate(); err != nil {
		a.g.s.p.errorf("JoinWindows: %w", err)
	} else if w.Kind() != window.OfTime || w.Slide() != 0 || w.BatchTime() {
		a.g.s.p.errorf("JoinWindows: the windows (%s) do not tumble in event time; use window.Tumbling", w)
	}
	return joinSides(intervalJoin[A, B, R]{match: "in window " + w.String(), op: join.Interval{Window: &w}, f: f}, a, b)
}

func joinSides[K comparable, A, B, R any](j intervalJoin[A, B, R], a *Side[K, A], b *Side[K, B]) Stream[R] {
	j.op.Pairs, j.op.Alone = true, [2]bool{b.outer, a.outer}
	switch {
	case a.outer && b.outer:
		j.kind = "full_join"
	case a.outer:
		j.kind = "right_join"
	case b.outer:
		j.kind = "left_join"
	default:
		j.kind = "join"
	}
	if a.g.windows != nil || b.g.windows != nil {
		a.g.s.p.errorf("%s: a side is grouped by window; use GroupBy", j.kind)
	}
	return joinInTime(j, a.g.s, b.g.s, keyOf(a.g), keyOf(b.g))
}

// intervalJoin holds the settings in which the kinds of interval join differ.
type intervalJoin[A, B, R any] struct {
	kind  string
	match string // describes which times match, as part of the plan text
	op    join.Interval
	f     func(a *A, b *B) R
}

func joinWithin[K comparable, A, B, R any](
	j intervalJoin[A, B, R], a Stream[A], b Stream[B], within time.Duration, keyA func(A) K, keyB func(B) K,
) Stream[R] {
	j.match, j.op.Within = "within "+within.String(), int64(within)
	step := j.kind + " " + j.match
	keyA = watchedKey(a.p, &step, keyA)
	keyB = watchedKey(a.p, &step, keyB)
	return joinInTime(j, a, b, keyA, keyB)
}

func joinInTime[K comparable, A, B, R any](
	j intervalJoin[A, B, R], a Stream[A], b Stream[B], keyA func(A) K, keyB func(B) K,
) Stream[R] {
	p := a.p
	out, e, index := rowsStage[R](p, j.kind, " "+j.match)
	out.n.nullKeys = separateNulls[K](e, plan.HasNull)
	unnamed := plan.UnnamedJoin{Kind: strings.ReplaceAll(j.kind, " ", "_"), Step: p.steps}
	p.report.dependsOnBatches(&out.n.step, lateByBatches)
	after(out.flow, a.flow)
	after(out.flow, b.flow)
	p.watch(&out.n.step, probe.Func2(&j.f))
	keys, err := value.KeyOf[K]()
	if err != nil {
		p.errorf("%s: %w", j.kind, err)
		return out
	}
	wireA, errA := value.WireOf[A]()
	wireB, errB := value.WireOf[B]()
	switch {
	case b.p != p:
		p.reportForeignStream(j.kind, b.p)
		return out
	case !a.timed || !b.timed:
		p.errorf("%s: a stream has no event time; call EventTime on each source, "+
			"or use BatchJoin or a variant of it to join within a batch", j.kind)
		return out
	case j.op.Within < 0:
		p.errorf("%s: %s is negative", j.kind, j.match)
		return out
	case errA != nil:
		p.errorf("%s: %w", j.kind, errA)
		return out
	case errB != nil:
		p.errorf("%s: %w", j.kind, errB)
		return out
	}
	p.timed[join.InstallInterval(e, join.IntervalSchema("", keys.Columns(), nil), j.op)] = out.sources
	out.trail.lateRows.rejecter = "the " + j.kind
	if j.op.IsInner() {
		out.trail.lateRows = lagRule(e.OwnState())
	}
	e.OwnState().JoinSides = [2][]string{sourceIDs(a.sources), sourceIDs(b.sources)}
	defined := len(p.defined)
	p.define(out.trail, "", j.match)
	p.defined[defined].Joins = nil // the states of upstream joins do not belong to this one
	out.trail.join = &e.OwnState().Schema
	out.n.renamed = func() {
		stream := strings.ReplaceAll(out.n.step, " ", "_")
		was, name := e.OwnState().Schema.Name, plan.JoinState(stream)
		delete(p.states, was)
		if _, taken := p.states[name]; taken {
			p.errorf("%s: another join keeps a state %s; give one of them a name of its own", out.n.step, name)
		}
		p.states[name] = plan.Identity{Role: plan.RoleJoin, Owner: stream}
		e.OwnState().Schema.Name, p.defined[defined].Schema.Name = name, name
		p.defined[defined].Unnamed = plan.UnnamedJoin{}
	}
	out.n.renamed()
	p.defined[defined].Unnamed = unnamed
	p.orderOf(e).Emits = roworder.Triggered
	e.KeyColumns = keys.Columns()
	sendTimed(a, e, index, 0, &out.n.stepName, wireA, keyed(keys, keyA))
	right := reflect.TypeFor[B]()
	if !j.op.Pairs {
		wireB = nil // the values of b are never emitted, so only their keys and times are sent
		right = nil
	}
	p.storesWaiting(&e.OwnState().Schema, reflect.TypeFor[K](), reflect.TypeFor[A](), right)
	sendTimed(b, e, index, 1, &out.n.stepName, wireB, keyed(keys, keyB))
	stageOf(e, out, func(t *operatorTask, _, encoded []byte) error {
		joined, err := join.ReadMatch(encoded)
		if err != nil {
			return err
		}
		left, errLeft := decodeSide(wireA, joined.Has[0], joined.Rows[0])
		right, errRight := decodeSide(wireB, joined.Has[1], joined.Rows[1])
		from, errOrigin := decodeOrigin(joined.LateOrigin)
		var r R
		if err = cmp.Or(errLeft, errRight, errOrigin); err == nil && t.call(func() { r = j.f(left, right) }) {
			t.rc.from = from
			emitTimed(&t.rowsTask, r, joined.Time, joined.LateOrigin != nil)
			t.rc.from = nil
		}
		return err
	})
	return out
}

// encodeOrigin returns the location of the current value's record. It is empty, but not nil, if there is no single one.
func encodeOrigin(rc *rec) []byte {
	switch {
	case rc.r != nil:
		return binary.AppendVarint(appendPartition(nil, rc.tc.Partition), rc.offset)
	case rc.from != nil && rc.from.record:
		return binary.AppendVarint(appendPartition(nil, rc.from.part), rc.from.offset)
	}
	return []byte{}
}

// decodeOrigin is the inverse of encodeOrigin. It returns nil for an empty location.
func decodeOrigin(b []byte) (from *origin, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	from = &origin{record: true}
	if b, err = readPartition(b, &from.part); err != nil {
		return nil, err
	}
	from.offset, _, err = signed(b)
	return from, err
}

func sourceIDs(sources []*sourceDef) (ids []string) {
	for _, s := range sources {
		ids = append(ids, s.declared().plan.ID)
	}
	return ids
}

// keyed returns a function that appends the encoded key of a value.
func keyed[K comparable, T any](keys *value.Codec[K], key func(T) K) func(dst []byte, v T) ([]byte, error) {
	return func(dst []byte, v T) ([]byte, error) { return keys.Encode(dst, key(v)) }
}

// sendTimed sends the values of s to one side of an interval join, and rejects those that are late. If wire is nil, it
// sends only their keys and event times.
func sendTimed[T any](
	s Stream[T], e *plan.Exchange, index, side int, at *stepName, wire *value.Wire[T],
	key func(dst []byte, v T) ([]byte, error),
) {
	attachExchange(s, index, func(b *builder) push[T] {
		step := at.step
		var mark, clock plan.Watermark
		var keyBuf, wireBuf, delta []byte
		b.begin = append(b.begin, func(rc *rec) {
			mark = rc.tc.Watermark(e.OwnState().TimeSources)
			clock = rc.tc.Cutoffs.Clock(e.OwnState(), rc.tc.Watermarks)
		})
		return func(rc *rec, v T) {
			if clock.Passed(rc.time) && rc.canBeLate() {
				rc.rejectLate(index, step, clock, clock.PassedCause(rc.time)+plan.LatenessNote(mark.Delay(int64(clock))))
				return
			}
			var err error
			if !b.careful {
				keyBuf, err = key(keyBuf[:0], v)
			} else if !rc.guard(step, func() { keyBuf, err = key(keyBuf[:0], v) }) {
				return
			}
			wireBuf = wireBuf[:0]
			if err == nil && wire != nil {
				wireBuf, err = wire.Append(wireBuf, &v)
			}
			if err != nil {
				rc.bad(step, err)
				return
			}
			rc.tc.Keys.Row(index, keyBuf)
			var behind []byte
			if mark.Passed(rc.time) && rc.canBeLate() {
				behind = encodeOrigin(rc)
			}
			delta = join.AppendDelta(delta[:0], side, rc.time, behind, wireBuf)
			if err := rc.tc.Out[index].Add(keyBuf, delta); err != nil {
				rc.fail(tooLarge(step, err))
			}
		}
	})
}
