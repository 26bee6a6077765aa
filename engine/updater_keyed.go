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
	keys    *value.Codec[K]
	values  *value.Row[V]
	results *value.Wire[R]
	handler TimerHandler[K, V, R]
	order   updaterOrder

	call *updater.Call
	maps keyedMaps
	buf  []byte
	// The codecs work on these: see zeroed.
	value  V
	result R
}

// zeroed clears a variable for decoding. The codecs use reflection, which would move a local variable to the heap at
// each call, so the updater reuses a few.
func zeroed[T any](variable *T) *T {
	var zero T
	*variable = zero
	return variable
}

// Key returns the key.
func (k *Keyed[K, V, R]) Key() K {
	key, err := k.keys.Decode(k.call.Context.Key)
	k.call.Abort(err)
	return key
}

// Value returns a deep copy of the key's value, or the zero value and false if it has none. To keep a change, even one
// within a map, pass the copy to [Keyed.Set]. Both take time in proportion to the value's size, so keep a
// collection that grows in a [KeyedMap].
func (k *Keyed[K, V, R]) Value() (v V, ok bool) {
	row := k.call.Value()
	if len(row) == 0 {
		return v, false
	}
	k.call.Abort(k.values.DecodeInto(row, zeroed(&k.value)))
	return k.value, true
}

// Set makes a copy of v the key's value.
func (k *Keyed[K, V, R]) Set(v V) {
	var err error
	if k.buf, err = k.values.Encode(k.buf[:0], v); err != nil {
		k.call.Fail(fmt.Errorf("storing the value: %w", err))
		return
	}
	k.call.Set(k.buf)
}

// Delete removes the key's value and all entries of its maps. Its timers stay set.
func (k *Keyed[K, V, R]) Delete() {
	k.call.Set(nil)
	for _, m := range k.maps.declared {
		k.call.Map(m.mapName()).Clear()
	}
}

// Emit adds a copy of result to the updater's stream. The results of one key keep their order.
func (k *Keyed[K, V, R]) Emit(result R) {
	var err error
	k.result = result
	if k.buf, err = k.results.Append(k.buf[:0], &k.result); err != nil {
		k.call.Fail(fmt.Errorf("emitting a result: %w", err))
		return
	}
	k.call.Emit(k.buf)
}

// SetTimer sets a timer for the key, unless it has one for that time. A key can have any number of timers, with or
// without a value. One that is already due fires in this batch, after the key's records. With
// [UpdateInTimeOrder], one before [Keyed.Time] fires next.
//
// A timer can set only timers after its own time; any other makes its call fail. In one batch, a key fires at most
// 100,000 timers more than it had after its records. The rest fire when the clock advances or the key gets a record.
func (k *Keyed[K, V, R]) SetTimer(at time.Time) {
	switch nanos, err := value.Nanos(at); {
	case k.handler.f == nil:
		k.call.Fail(errors.New("setting a timer: the updater has no handler; pass it OnTimer or OnTimerByBatch"))
	case err != nil:
		k.call.Fail(fmt.Errorf("setting a timer: %w", err))
	default:
		k.call.SetTimer(nanos)
	}
}

// CancelTimer removes the key's timer for a time, if it has one.
func (k *Keyed[K, V, R]) CancelTimer(at time.Time) {
	if nanos, err := value.Nanos(at); err == nil { // otherwise no timer can have that time
		k.call.CancelTimer(nanos)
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
// time is late. It is the zero time until there is a watermark, and in an updater without OnTimer.
//
// With [UpdateInTimeOrder] it always equals [Keyed.Time], so that it does not depend on batch boundaries.
func (k *Keyed[K, V, R]) Watermark() time.Time {
	switch {
	case k.order == timeOrder:
		return k.Time()
	case k.handler.clock == plan.ClockEvent:
		return timeOrZero(k.call.Context.Now)
	}
	return time.Time{}
}

func timeOrZero(nanos int64) time.Time {
	if nanos == txstate.NoTime {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}
