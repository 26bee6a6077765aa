package engine

import (
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Keyed gives a function of [UpdateByKey] its key of type K, that key's value of type V and its timers, and takes
// results of type R. It is valid until the function returns, and is not safe for concurrent use.
//
// Its changes take effect when the function returns nil. If a method gets an argument that cannot be stored, the call
// fails as if the function had returned that error.
type Keyed[K comparable, V, R any] struct {
	call keyedCall
	// The codecs in call work on these.
	key    K
	value  V
	result R
}

// keyedCall is the part of a Keyed that does not depend on its types.
type keyedCall struct {
	*updater.Call
	def    *updaterDef
	key    *value.KeyVariable
	value  *value.RowVariable
	result *value.WireVariable
	buf    []byte

	entries []any // the *MapEntries of each of the updater's maps; allocated on first use
	written writtenRows
}

// anyKeyed is a *Keyed with any type arguments.
type anyKeyed interface {
	untyped() *keyedCall
}

func (k *Keyed[K, V, R]) untyped() *keyedCall { return &k.call }

// zeroed clears a variable for decoding. The codecs use reflection, which would move a local variable to the heap at
// each call, so callers reuse one.
func zeroed[T any](variable *T) *T {
	var zero T
	*variable = zero
	return variable
}

// Key returns the key.
func (k *Keyed[K, V, R]) Key() (key K) {
	k.key = key
	k.call.decodeKey()
	return k.key
}

//go:noinline
func (k *keyedCall) decodeKey() { k.Abort(k.key.Decode(k.Key())) }

// Window returns the window of the call. It is zero if the updater does not follow [GroupByWindow].
func (k *Keyed[K, V, R]) Window() Span { return k.call.span() }

//go:noinline
func (k *keyedCall) span() Span {
	if k.def.group.windows == nil {
		return Span{}
	}
	return timeSpan(k.Window.Start, k.Window.End)
}

// Value returns a deep copy of the key's value, or the zero value and false if it has none. To keep a change, even one
// within a map, pass the copy to [Keyed.Set]. Both take time in proportion to the value's size, so keep a
// collection that grows in a [KeyedMap].
func (k *Keyed[K, V, R]) Value() (v V, ok bool) {
	k.value = v
	ok = k.call.decodeValue()
	return k.value, ok
}

func (k *keyedCall) decodeValue() (exists bool) {
	row := k.Value()
	if len(row) > 0 {
		k.Abort(k.value.Decode(row))
	}
	return len(row) > 0
}

// Set makes a copy of v the key's value.
func (k *Keyed[K, V, R]) Set(v V) {
	k.value = v
	k.call.storeValue()
}

func (k *keyedCall) storeValue() {
	var err error
	if k.buf, err = k.value.Append(k.buf[:0]); err != nil {
		k.Fail(fmt.Errorf("storing the value: %w", err))
		return
	}
	k.Set(k.buf)
}

// Delete removes the key's value and all entries of its maps. Its timers stay set.
func (k *Keyed[K, V, R]) Delete() { k.call.delete() }

func (k *keyedCall) delete() {
	k.Set(nil)
	for _, m := range k.def.maps {
		k.Map(m.name).Clear()
	}
}

// Emit adds a copy of result to the updater's stream. The results of one key keep their order.
func (k *Keyed[K, V, R]) Emit(result R) {
	k.result = result
	k.call.emitResult()
}

func (k *keyedCall) emitResult() {
	var err error
	if k.buf, err = k.result.Append(k.buf[:0]); err != nil {
		k.Fail(fmt.Errorf("emitting a result: %w", err))
		return
	}
	k.Emit(k.buf)
}

// SetTimer sets a timer for the key, unless it has one for that time. A key can have any number of timers, with or
// without a value. One that is already due fires in this batch, after the key's records. With
// [UpdateInTimeOrder], one before [Keyed.Time] fires next.
//
// The timer is in event time, unless the updater's only handler is [OnTimerByBatch]. An edit of the handlers that would
// drop pending timers or change their clock is refused, unless [Migration] has AcceptLoss or Rebuild for the updater.
//
// On its own clock, a timer can set only later timers; any other makes its call fail. In one batch, a key fires at most
// 100,000 timers more than it had after its records. The rest fire when the clock advances or the key gets a record.
func (k *Keyed[K, V, R]) SetTimer(at time.Time) { k.call.setTimer(false, at) }

// SetTimerByBatch is like [Keyed.SetTimer] for a timer in batch time, which [OnTimerByBatch] handles. It is distinct from
// a timer in event time with the same time.
func (k *Keyed[K, V, R]) SetTimerByBatch(at time.Time) { k.call.setTimer(true, at) }

// CancelTimer removes the timer that [Keyed.SetTimer] has set for a time, if the key has one.
func (k *Keyed[K, V, R]) CancelTimer(at time.Time) { k.call.cancelTimer(false, at) }

// CancelTimerByBatch is like [Keyed.CancelTimer] for a timer in batch time.
func (k *Keyed[K, V, R]) CancelTimerByBatch(at time.Time) { k.call.cancelTimer(true, at) }

// clockOf returns the clock of a timer, and whether the updater has a handler for it.
func (k *keyedCall) clockOf(byBatch bool) (_ plan.Clock, isHandled bool) {
	if !byBatch && k.def.handles(plan.ClockEvent) {
		return plan.ClockEvent, true
	}
	return plan.ClockBatch, k.def.handles(plan.ClockBatch)
}

func (k *keyedCall) setTimer(byBatch bool, at time.Time) {
	clock, isHandled := k.clockOf(byBatch)
	switch nanos, err := value.Nanos(at); {
	case !isHandled && byBatch:
		k.Fail(errors.New("setting a timer in batch time: the updater has no handler for it; pass it OnTimerByBatch"))
	case !isHandled:
		k.Fail(errors.New("setting a timer: the updater has no handler; pass it OnTimer or OnTimerByBatch"))
	case err != nil:
		k.Fail(fmt.Errorf("setting a timer: %w", err))
	default:
		k.SetTimer(updater.Timer{Clock: clock, At: nanos})
	}
}

func (k *keyedCall) cancelTimer(byBatch bool, at time.Time) {
	clock, isHandled := k.clockOf(byBatch)
	if nanos, err := value.Nanos(at); err == nil && isHandled { // otherwise no such timer can fire
		k.CancelTimer(updater.Timer{Clock: clock, At: nanos})
	}
}

// BatchTime returns the batch timestamp, like [Batch.Time]. It is the clock of [OnTimerByBatch].
func (k *Keyed[K, V, R]) BatchTime() time.Time { return k.call.Context.Batch.Time }

// Time returns the time of the call, in UTC: the event time of its record, or the time of its timer. It is the zero
// time for a record without an event time.
//
// With [UpdateInTimeOrder], a key's time never decreases: a timer that was set in the past has the time of the call
// that set it. The handler's argument is still the time for which it was set.
func (k *Keyed[K, V, R]) Time() time.Time { return timeOrZero(k.call.Time) }

// Watermark returns the clock of [OnTimer]: the watermark that the previous batch left. A record with an earlier event
// time is late. It is the zero time until there is a watermark, and in an updater that has neither OnTimer nor
// windows in event time.
//
// With [UpdateInTimeOrder] it always equals [Keyed.Time], so that it does not depend on batch boundaries.
func (k *Keyed[K, V, R]) Watermark() time.Time { return k.call.watermark() }

func (k *keyedCall) watermark() time.Time {
	switch {
	case k.def.order == timeOrder:
		return timeOrZero(k.Time)
	case k.def.needs(plan.ClockEvent):
		return timeOrZero(k.Context.Now)
	}
	return time.Time{}
}

//go:noinline
func timeOrZero(nanos int64) time.Time {
	if nanos == txstate.NoTime {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}
