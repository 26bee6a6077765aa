package engine

import (
	"reflect"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// UpdateByKey calls onRecord for each record of g. Through [Keyed], the function can change the value of the record's
// key, emit results, and set timers if you pass [OnTimer], [OnTimerByBatch] or both. It is Trident's StateUpdater for
// one key, or Flink's KeyedProcessFunction. Different keys are processed concurrently, on all cores and all workers of a
// cluster.
//
// It returns the table of the values and the stream of the results. The table is a state called name, which is stored
// as by [Latest]. It can be queried, and used with [Lookup], [FromTable] and [WriteThrough]. The timers are in the
// state NAME.timers. T and R must have only exported fields. For a key with many entries, see [KeyedMap].
//
// In each batch, a key first gets its records, ordered by source id, topic, partition and offset. That includes late
// ones. Its due timers then fire in order of time. A record can therefore arrive before a timer with an earlier time,
// and the results can depend on batch boundaries. [UpdateInTimeOrder] avoids that.
//
// After [GroupByWindow], each window of a key has its own value, maps and timers, and onRecord is called once for each
// open window of a record. [Keyed.Window] returns the window. A timer can be set for its end at the latest. When it has
// ended and those timers have fired, all else is deleted, including timers on the other clock. A record whose windows
// have all ended is rejected as late, or goes to [LateOf]. The windows must be tumbling or sliding. The table's key
// begins with the columns window_start and window_end, so [Lookup] and [FromTable] cannot read it. For [ReadState], use
// the key [Spanned].
//
// The functions must depend only on their arguments. A call that returns an error or panics has no effect, and its
// record or timer follows the bad-record policy, unless the error is [Transient]. [Stream.OnBadRecord] and
// [Stream.Version] on the results apply to all of them.
func UpdateByKey[K comparable, V, T, R any](
	g Grouped[K, T], name string, onRecord func(k *Keyed[K, V, R], record T) error, onTimer ...TimerHandler[K, V, R],
) (Table[K, V], Stream[R]) {
	return declareUpdater(orderOfArrival, g, name, onRecord, onTimer)
}

// updaterOrder is the order of an updater's calls. Its value names the function that selects it, for errors.
type updaterOrder string

const (
	orderOfArrival updaterOrder = "UpdateByKey"
	timeOrder      updaterOrder = "UpdateInTimeOrder"
)

// declareUpdater has the generic part of an updater's declaration.
func declareUpdater[K comparable, V, T, R any](
	order updaterOrder, g Grouped[K, T], name string,
	onRecord func(*Keyed[K, V, R], T) error, onTimer []TimerHandler[K, V, R],
) (Table[K, V], Stream[R]) {
	d := &updaterDef{order: order, group: groupOf(g), name: name, valueType: reflect.TypeFor[V](), results: newNode[R](name)}
	d.hasNilFunction = onRecord == nil
	d.onRecord = probe.Func2(&onRecord)
	var handlers [timerClocks]func(*Keyed[K, V, R], time.Time) error
	for _, h := range onTimer {
		handlers[h.clock] = h.f
		d.addHandler(h.clock, h.f == nil, probe.Func2(&handlers[h.clock]))
	}
	d.newFunctions = func() updater.Functions {
		k := new(Keyed[K, V, R])
		var record T
		u := d.bind(&k.call, &k.key, &k.value, &k.result, &record)
		u.onRecord = func(encoded []byte) error {
			var zero T
			record = zero
			if _, err := u.record.Decode(encoded); err != nil {
				return err
			}
			return onRecord(k, record)
		}
		u.onTimer = func(clock plan.Clock, at time.Time) error { return handlers[clock](k, at) }
		return u
	}
	table, results := d.declare()
	return Table[K, V]{table}, Stream[R]{flow: results, n: d.results}
}

// TimerHandler gives an [UpdateByKey] timers. [OnTimer] and [OnTimerByBatch] return one.
type TimerHandler[K comparable, V, R any] struct {
	f     func(*Keyed[K, V, R], time.Time) error
	clock plan.Clock
}

// OnTimer handles timers in event time: f is called with a timer's time, in UTC, once the watermark has reached it. The
// updater's input must have event times. A result has the event time of the record or the timer that emitted it.
// With [UpdateInTimeOrder], the watermark must have passed the timer.
//
// Options.Drain raises the watermark to the last timer, however far ahead that is. Timers that f then sets beyond that
// watermark stay set, as do those of a key that reaches the limit in [Keyed.SetTimer].
func OnTimer[K comparable, V, R any](f func(k *Keyed[K, V, R], at time.Time) error) TimerHandler[K, V, R] {
	return TimerHandler[K, V, R]{f, plan.ClockEvent}
}

// OnTimerByBatch is like [OnTimer] for processing time: a timer fires in the first batch whose timestamp has reached
// it, and starts that batch if there is no input. The updater's results have no event times. A bounded run does not
// wait for timers in the future. Batches without input are at least 100 ms apart, so a timer can fire that much later.
//
// An updater that also has [OnTimer] sets these timers with [Keyed.SetTimerByBatch]. In each batch, the due timers of a
// key in event time fire before those in batch time.
//
// After a start, a takeover or a stall, timers wait until the input that has arrived meanwhile has been read, because
// it may cancel them. A source that cannot be read delays them by at most 30 seconds.
func OnTimerByBatch[K comparable, V, R any](f func(k *Keyed[K, V, R], at time.Time) error) TimerHandler[K, V, R] {
	return TimerHandler[K, V, R]{f, plan.ClockBatch}
}

// updaterFunctions implements updater.Functions. Each goroutine has its own.
type updaterFunctions struct {
	keyed  *keyedCall
	record *value.WireVariable

	onRecord func(encoded []byte) error
	onTimer  func(clock plan.Clock, at time.Time) error
}

// bind returns the functions of a Keyed, given its fields and a variable for records. The caller sets onRecord and onTimer.
func (d *updaterDef) bind(k *keyedCall, key, val, result, record any) *updaterFunctions {
	*k = keyedCall{def: d, key: d.group.codec.Bind(key), value: d.values.Bind(val), result: d.resultWire.Bind(result)}
	return &updaterFunctions{keyed: k, record: d.recordWire.Bind(record)}
}

// Record implements updater.Functions.
func (u *updaterFunctions) Record(call *updater.Call, encoded []byte) (err error) {
	u.keyed.Call = call
	defer recoverInto(&err)
	return u.onRecord(encoded)
}

// Timer implements updater.Functions.
func (u *updaterFunctions) Timer(call *updater.Call, t updater.Timer) (err error) {
	if !u.keyed.def.handles(t.Clock) { // a migration has accepted the removal of the handler
		return nil
	}
	u.keyed.Call = call
	defer recoverInto(&err)
	return u.onTimer(t.Clock, time.Unix(0, t.At).UTC())
}

// recoverInto turns a panic into an error. It must be deferred.
func recoverInto(err *error) {
	if v := recover(); v != nil {
		*err = panicError(v)
	}
}

// updaterStage is the stage after an updater. It feeds both the results and the streams that follow the table.
type updaterStage struct {
	results anyStream
	wire    *value.AnyWire
	rows    *node
}

func (s *updaterStage) newTask(e *plan.Exchange) plan.StageTask {
	return newOperatorTask(e, s, func(t *operatorTask, _, b []byte) error {
		out, err := updater.ReadOutput(b)
		if err != nil {
			return err
		}
		if !out.IsResult || !s.results.timed {
			out.Stamp = updater.Stamp{Time: txstate.NoTime}
		}
		t.rc.order.inherited = out.Order
		emitTimed(&t.rowsTask, out, out.Stamp.Time, out.Stamp.MayBeLate)
		t.rc.order.inherited = nil
		return nil
	})
}

// build implements chainStart.
func (s *updaterStage) build(b *builder) any {
	step := s.results.n.step
	pushResult := s.results.n.buildBoxed(b)
	pushRow := s.rows.build(b).(push[stateRow])
	box := s.results.n.of.newVariable()
	variable := reflect.ValueOf(box).Elem()
	result := s.wire.Bind(box)
	return push[updater.Output](func(rc *rec, out updater.Output) {
		if !out.IsResult {
			pushRow(rc, stateRow{key: rc.key, cells: out.Value, kind: keyedwindow.Update})
			return
		}
		rc.wire = out.Value
		decoded := rc.try(b, step, func() (err error) {
			variable.SetZero()
			_, err = result.Decode(out.Value)
			return err
		})
		if decoded {
			pushResult(rc, box)
		}
		rc.wire = nil
	})
}
