package engine

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// UpdateByKey calls onRecord for each record of g. Through [Keyed], the function can change the value of the record's
// key, emit results, and set timers if you pass [OnTimer] or [OnTimerByBatch]. It is Trident's StateUpdater for one
// key, or Flink's KeyedProcessFunction. Different keys are processed concurrently, on all cores and all workers of a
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
// The functions must depend only on their arguments. A call that returns an error or panics has no effect, and its
// record or timer follows the bad-record policy, unless the error is [Transient]. [Stream.OnBadRecord] and
// [Stream.Version] on the results apply to both functions.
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

func declareUpdater[K comparable, V, T, R any](
	order updaterOrder, g Grouped[K, T], name string,
	onRecord func(*Keyed[K, V, R], T) error, onTimer []TimerHandler[K, V, R],
) (Table[K, V], Stream[R]) {
	o := newOperator(name, inputOf(g.s))
	p := o.p
	table := Table[K, V]{p: p, name: name}
	results := outputOf[R](o)
	functions, err := newUpdaterFunctions(order, g, onRecord, onTimer)
	if err != nil {
		p.errorf("%s %s: %w", order, name, err)
	}
	if err != nil || g.codec == nil { // GroupBy has recorded an invalid key
		return table, results
	}
	handler := functions.keyed.handler
	label := "updater " + name
	p.watch(&label, probe.Func2(&functions.onRecord))
	p.watchAs("timer handler", &label, probe.Func2(&functions.keyed.handler.f))
	schema := state.Schema{Name: name, Kind: "rows", Key: g.codec.Columns(), Values: functions.keyed.values.Columns()}
	copyFunctions := func() updater.Functions { return new(*functions) }
	step := "update by key" + handler.text
	var timers *plan.State
	if order == timeOrder {
		step += ", in time order"
		timers = updater.InstallInTimeOrder(o.e, schema, copyFunctions)
	} else {
		timers = updater.Install(o.e, schema, handler.clock, copyFunctions)
	}
	if timers.Clock == plan.ClockEvent {
		p.timed[timers] = o.sources
	} else if handler.f != nil {
		for _, s := range o.sources {
			timers.AwaitedSources = append(timers.AwaitedSources, s.plan.ID)
		}
	}
	o.add(step)
	p.define(g.s.trail, name, step)
	p.define(g.s.trail, timers.Schema.Name, step)
	p.storesTable(name, reflect.TypeFor[K](), reflect.TypeFor[V](), schema.Values)
	p.noteSent(o.e, reflect.TypeFor[T]())
	p.noteSent(o.e, reflect.TypeFor[R]())
	p.report.appendOnly(name)
	if order == timeOrder {
		p.report.dependsOnBatches(&name, lateByBatches)
		p.storesRecords(name, len(schema.Key), reflect.TypeFor[T]())
		sendInTimeOrder(g, o, functions.records)
	} else {
		p.report.dependsOnBatches(&name, arrivalOrder)
		if handler.f != nil {
			p.report.dependsOnBatches(&name, "a key's due timers fire after all its records in a batch")
		}
		sendToUpdater(g, o, functions.records)
	}

	results.timed = o.timed && (handler.f == nil || handler.clock == plan.ClockEvent)
	results.trail.state = name
	table.moving = o.e.Rows()
	table.rows = &stateRows{
		p: p, name: name, exchange: o.e, sources: o.sources, trail: g.s.trail, rows: &node[stateRow]{}, updated: true,
		maps: &functions.keyed.maps,
	}
	stage := &updaterStage[R]{results: results, wire: functions.keyed.results, rows: table.rows.rows}
	o.e.Next = func() plan.StageTask { return stage.newTask(o.e) }
	return table, results
}

// TimerHandler gives an [UpdateByKey] timers. [OnTimer] and [OnTimerByBatch] return one.
type TimerHandler[K comparable, V, R any] struct {
	f     func(*Keyed[K, V, R], time.Time) error
	clock plan.Clock
	text  string // ends the description of the step
}

// OnTimer handles timers in event time: f is called with a timer's time, in UTC, once the watermark has reached it. The
// updater's input must have event times. A result has the event time of the record or the timer that emitted it.
// With [UpdateInTimeOrder], the watermark must have passed the timer.
//
// Options.Drain raises the watermark to the last timer, however far ahead that is. Timers that f then sets beyond that
// watermark stay set, as do those of a key that reaches the limit in [Keyed.SetTimer].
func OnTimer[K comparable, V, R any](f func(k *Keyed[K, V, R], at time.Time) error) TimerHandler[K, V, R] {
	return TimerHandler[K, V, R]{f, plan.ClockEvent, ", timers in event time"}
}

// OnTimerByBatch is like [OnTimer] for processing time: a timer fires in the first batch whose timestamp has reached
// it, and starts that batch if there is no input. The updater's results have no event times. A bounded run does not
// wait for timers in the future. Batches without input are at least 100 ms apart, so a timer can fire that much later.
//
// After a start, a takeover or a stall, timers wait until the input that has arrived meanwhile has been read, because
// it may cancel them. A source that cannot be read delays them by at most 30 seconds.
func OnTimerByBatch[K comparable, V, R any](f func(k *Keyed[K, V, R], at time.Time) error) TimerHandler[K, V, R] {
	return TimerHandler[K, V, R]{f, plan.ClockBatch, ", timers in batch time"}
}

// updaterFunctions implements updater.Functions. Each goroutine has a copy.
type updaterFunctions[K comparable, V, T, R any] struct {
	keyed    Keyed[K, V, R]
	records  *value.Wire[T]
	onRecord func(*Keyed[K, V, R], T) error
	record   T // see zeroed
}

// newUpdaterFunctions checks the arguments of UpdateByKey.
func newUpdaterFunctions[K comparable, V, T, R any](
	order updaterOrder, g Grouped[K, T], onRecord func(*Keyed[K, V, R], T) error, onTimer []TimerHandler[K, V, R],
) (*updaterFunctions[K, V, T, R], error) {
	handler := TimerHandler[K, V, R]{clock: plan.ClockBatch}
	if len(onTimer) > 0 {
		handler = onTimer[0]
	}
	switch {
	case g.windows != nil:
		return nil, errors.New("its input has windows; group it with GroupBy")
	case len(onTimer) > 1:
		return nil, fmt.Errorf("%d timer handlers are given; pass one at most", len(onTimer))
	case onRecord == nil || len(onTimer) > 0 && handler.f == nil:
		return nil, errors.New("a function is nil")
	case order == timeOrder && !g.s.timed:
		return nil, errors.New("its input has no event time; call EventTime on each source, or use UpdateByKey")
	case order == timeOrder && handler.f != nil && handler.clock == plan.ClockBatch:
		return nil, errors.New("timers in batch time cannot be ordered by event time; pass OnTimer, or use UpdateByKey")
	case handler.clock == plan.ClockEvent && !g.s.timed:
		return nil, errors.New("its input has no event time; call EventTime on each source, or use OnTimerByBatch")
	}
	values, errValues := value.RowOf[V]()
	records, errRecords := value.WireOf[T]()
	results, errResults := value.WireOf[R]()
	if err := cmp.Or(errValues, errRecords, errResults); err != nil {
		return nil, err
	}
	keyed := Keyed[K, V, R]{keys: g.codec, values: values, results: results, handler: handler, order: order}
	return &updaterFunctions[K, V, T, R]{keyed: keyed, records: records, onRecord: onRecord}, nil
}

// Record implements updater.Functions.
func (u *updaterFunctions[K, V, T, R]) Record(call *updater.Call, encoded []byte) (err error) {
	u.keyed.call = call
	defer recoverInto(&err)
	if _, err := u.records.DecodeInto(encoded, zeroed(&u.record)); err != nil {
		return err
	}
	return u.onRecord(&u.keyed, u.record)
}

// Timer implements updater.Functions.
func (u *updaterFunctions[K, V, T, R]) Timer(call *updater.Call, at int64) (err error) {
	onTimer := u.keyed.handler.f
	if onTimer == nil { // a migration has accepted the removal of the handler
		return nil
	}
	u.keyed.call = call
	defer recoverInto(&err)
	return onTimer(&u.keyed, time.Unix(0, at).UTC())
}

// recoverInto turns a panic into an error. It must be deferred.
func recoverInto(err *error) {
	if v := recover(); v != nil {
		*err = panicError(v)
	}
}

// sendToUpdater sends each value as a delta of its own, so that those of one key need not fit in memory.
func sendToUpdater[K comparable, T any](g Grouped[K, T], o *operator, wire *value.Wire[T]) {
	*o.p.orderOf(o.e) = roworder.Step{Needs: roworder.KeyOrder, Emits: roworder.Shuffled}
	o.e.KeyColumns = g.codec.Columns()
	attachExchange(g.s, o.index, func(b *builder) push[T] {
		var key, origin, delta []byte
		var origins custom.OriginEncoder
		var current T // the encoder takes a pointer, which would otherwise move each value to the heap
		return func(rc *rec, v T) {
			switch {
			case rc.r != nil:
				origin = origins.Append(origin[:0], rc.tc.Batch, &rc.tc.Partition, rc.offset, txstate.NoTime)
			case rc.from != nil && rc.from.record:
				origin = origins.Append(origin[:0], rc.tc.Batch, &rc.from.part, rc.from.offset, txstate.NoTime)
			default:
				origin = origins.Append(origin[:0], rc.tc.Batch, nil, 0, txstate.NoTime)
			}
			stamp := updater.Stamp{Time: rc.time, MayBeLate: rc.canBeLate()}
			delta = updater.AppendRecordHeader(plan.BeginAppended(delta), stamp, rc.order.carried, origin)
			current = v
			ok := rc.try(b, o.name, func() (err error) {
				if key, err = g.codec.Encode(key[:0], (*g.key)(current)); err == nil {
					delta, err = wire.Append(delta, &current)
				}
				return err
			})
			if !ok {
				return
			}
			rc.tc.Keys.Row(o.index, key)
			delta = plan.EndAppended(delta)
			if err := rc.send(o.index, key, delta); err != nil {
				rc.fail(tooLarge(o.name, err))
			}
		}
	})
}

// updaterStage is the stage after an updater. It feeds both the results and the streams that follow the table.
type updaterStage[R any] struct {
	results Stream[R]
	wire    *value.Wire[R]
	rows    *node[stateRow]
}

func (s *updaterStage[R]) newTask(e *plan.Exchange) plan.StageTask {
	return &operatorTask[updater.Output]{
		rowsTask: rowsTask[updater.Output]{chains: chains[updater.Output]{n: s}, stage: e},
		row: func(t *operatorTask[updater.Output], _, b []byte) error {
			out, err := updater.ReadOutput(b)
			if err != nil {
				return err
			}
			if !out.IsResult || !s.results.timed {
				out.Stamp = updater.Stamp{Time: txstate.NoTime}
			}
			t.rc.order.inherited = out.Order
			t.send(out, out.Stamp.Time, out.Stamp.MayBeLate)
			t.rc.order.inherited = nil
			return nil
		},
	}
}

// build implements chainStart.
func (s *updaterStage[R]) build(b *builder) push[updater.Output] {
	step := s.results.n.step
	pushResult := s.results.n.build(b)
	pushRow := s.rows.build(b)
	var result R
	return func(rc *rec, out updater.Output) {
		if !out.IsResult {
			pushRow(rc, stateRow{key: rc.key, cells: out.Value, kind: keyedwindow.Update})
			return
		}
		rc.wire = out.Value
		decoded := rc.try(b, step, func() (err error) {
			_, err = s.wire.DecodeInto(out.Value, zeroed(&result))
			return err
		})
		if decoded {
			pushResult(rc, result)
		}
		rc.wire = nil
	}
}
