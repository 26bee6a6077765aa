// Package updater runs a user's functions for the records and the timers of each key: see engine.UpdateByKey.
//
// A function works on a [Call], which collects its effects in encoded form. The operator applies them only if the
// function succeeds. Only a [Map] changes at once, and has an undo log.
//
// # Stored layout
//
// The values are the rows of an ordinary table. A second state, which has plan.RoleTimers, has a value for each key
// with timers: varint time at which the operator wakes, uvarint number of timers, varint time of the last one, and an
// opstate.Map. Its keys are the times (opstate.AppendTime), and each value is one byte: 1 if the timer's results can be
// late, and otherwise 0. The rows of the map's tail are in the same state. So are the pages that hold most of
// these values (see package paging).
//
// An updater in time order also keeps its waiting records in that value. Between the time of the last timer and the
// map, it stores byte 1 and a queue with its length:
//
//	queue     bool stalled, varint time of the last call (if stalled), uvarint number of records, and unless it is 0:
//	          time of the last one, uvarint number of arrivals, opstate.Map number 1 with an entry for each chunk
//	chunk     key: the sort key of its first record; value: that record, then the sort key and the record of each
//	          further one, all with their lengths
//	sort key  time, origin (see package roworder), number of its arrival
//
// An updater with both clocks has its timers in event time there. Between the queue and the map, it stores byte 3 and,
// with their length, its timers in batch time. They have the layout of a whole value, with opstate.Map number 2. The state
// with plan.RoleAlarm has a copy of their first three numbers, so that the runtime wakes the key for them.
//
// With windows, a key begins with the window's start and end. That end counts as a timer in the three numbers, but has no
// entry in the map.
//
// The maps of a key are rows of part 1 of the index, in the state of the timers. A name is encoded as a key.
//
//	entry   row: name, byte 0, the entry's key; value: a row as in a table
//	length  row: name, byte 1; value: the number of entries, as a weight. An empty map has no such row
package updater

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Functions calls the user's functions for one goroutine. An error is a failure of such a function, including its
// panic, and follows the bad-record policy.
type Functions interface {
	// Record handles a record, which is in the encoding of value.Wire.
	Record(call *Call, record []byte) error
	// Timer handles a timer.
	Timer(call *Call, t Timer) error
}

// Timer identifies a timer of a key.
type Timer struct {
	Clock plan.Clock
	At    int64
}

// Settings describe an updater.
type Settings struct {
	// Values is the schema of its table.
	Values state.Schema
	// Clock is that of its timers.
	Clock plan.Clock
	// Alarm is nil unless it has timers in batch time in addition to those of Clock.
	Alarm *Alarm
	// InTimeOrder gives each key its records and timers in the order of event time. It excludes an Alarm.
	InTimeOrder bool
	// Windows is nil unless its keys begin with a window. See [AppendWindow].
	Windows *Windows
	// Functions is called once for each goroutine.
	Functions func() Functions
}

// Install makes e the exchange of an updater. Its deltas are plan.Change values with the rows of [AppendRecordHeader]. In
// time order they have those of [AppendRanked], and the sender rejects late ones. Its next stage must read rows with
// [ReadOutput]. It returns the state of the timers; for event time, the caller sets its TimeSources.
func Install(e *plan.Exchange, s Settings) *plan.State {
	name := s.Values.Name
	table := plan.Table(name, s.Values).OwnState()
	own := &plan.State{
		Schema: state.Schema{Name: plan.RoleTimers.Of(name), Kind: "opaque", Key: s.Values.Key}, Clock: s.Clock,
		UserTimers: true,
	}
	newOperator := func() plan.Operator {
		o := operator{settings: &s, table: table, functions: s.Functions(), call: Call{table: name, windows: s.Windows}}
		o.batchTimers.number = batchTimersMap
		if s.InTimeOrder {
			return &timeOrdered{operator: o}
		}
		return &o
	}
	process := &plan.Process{State: own, Output: table, Changes: plan.AsArrived, NewOperator: newOperator}
	if s.Alarm != nil {
		process.Alarm = s.Alarm.Exchange.OwnState()
	}
	e.Kind = process
	e.Deletable = &plan.Deletable{State: name}
	return own
}

// maxCatchUp limits how many timers of a key fire in a batch, beyond the number that it had after its records. A timer
// that sets itself again in tiny steps would otherwise hold the batch up indefinitely. Results depend on this number.
const maxCatchUp = 100_000

// errRecordsWait prevents the loss of records. A migration refuses such an edit before any batch runs.
func errRecordsWait(table string) error {
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, table,
		errors.New("records wait for the watermark, but the updater is no longer in time order"),
		"use engine.UpdateInTimeOrder again, or rebuild the state")
}

type operator struct {
	summarized
	settings  *Settings
	table     *plan.State
	functions Functions
	warned    bool // of a large value

	call        Call
	timers      timers // those of Settings.Clock
	batchTimers timers // those of Settings.Alarm
	value       []byte // the key's value after its last successful call; empty if it has none
	order       []byte // the Output.Order of the current call
	buf, delta  []byte
}

// Key implements plan.Operator.
func (o *operator) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, _ error) {
	stored, _, err := c.Output.Get(key)
	if err != nil {
		return nil, false, err
	}
	o.value = append(o.value[:0], stored...)
	o.call.maps.reset()
	if err := o.open(c, old); err != nil {
		return nil, false, err
	}
	if o.timers.queue != nil && readQueueHeader(enc.NewReader(o.timers.queue)).count > 0 {
		return nil, false, errRecordsWait(o.table.Schema.Name)
	}
	for change := range c.Changes.All() {
		if len(change.Row) == 0 { // see plan.Process.Alarm
			continue
		}
		if err := o.process(c, change.Row); err != nil {
			return nil, false, err
		}
	}
	if err := o.fireDue(c); err != nil {
		return nil, false, err
	}
	o.call.maps.save(c)
	if o.hasEnded() {
		o.clear(c)
	}
	if !bytes.Equal(o.value, stored) {
		if err := o.write(c); err != nil {
			return nil, false, err
		}
	}
	second, err := o.saveBatchTimers(c)
	o.buf = o.timers.save(o.buf[:0], second)
	return o.buf, len(o.buf) > 0, err
}

// open loads the timers and the window of the current key.
func (o *operator) open(c *plan.KeyContext, old []byte) error {
	if err := o.timers.open(c.Index, old); err != nil {
		return err
	}
	o.timers.now = c.Now
	if err := o.openBatchTimers(c); err != nil {
		return err
	}
	return o.openWindow(c)
}

// timersOf returns the key's timers on a clock.
func (o *operator) timersOf(clock plan.Clock) *timers {
	if clock == o.settings.Clock {
		return &o.timers
	}
	return &o.batchTimers
}

// process calls the function for a record.
func (o *operator) process(c *plan.KeyContext, row []byte) error {
	var r record
	if err := r.read(row); err != nil {
		return err
	}
	o.order = append(o.order[:0], r.order...)
	o.call.begin(c, o.value, r.Time)
	o.call.end(o.functions.Record(&o.call, r.value))
	switch {
	case o.call.fatal != nil:
		return o.call.fatal
	case o.call.failure != nil:
		return custom.Reject(c, r.rejected(o.table.Schema.Name, c.Batch), o.call.failure)
	}
	return o.apply(c, r.Stamp)
}

// fireDue fires the key's due timers: those of each clock in order of time, and those in event time first.
func (o *operator) fireDue(c *plan.KeyContext) error {
	o.order = o.order[:0]
	for range o.timers.count + o.batchTimers.count + maxCatchUp {
		clock := o.settings.Clock
		due, ok := o.timers.pop(c.Now)
		if !ok && o.batchTimers.count > 0 {
			clock = plan.ClockBatch
			due, ok = o.batchTimers.pop(o.batchTimers.now)
		}
		if !ok {
			break
		}
		if err := o.fire(c, Timer{clock, due.Time}, due); err != nil {
			return err
		}
	}
	return nil
}

// fire calls the function for a timer. The timer has been removed already, so one that fails is rejected only once.
func (o *operator) fire(c *plan.KeyContext, timer Timer, stamp Stamp) error {
	c.Meter.Examine(1)
	o.call.begin(c, o.value, stamp.Time)
	o.call.firing = timer
	o.call.end(o.functions.Timer(&o.call, timer))
	switch {
	case o.call.fatal != nil:
		return o.call.fatal
	case o.call.failure != nil:
		at := plan.TimeText(timer.At)
		row := plan.Rejected{Step: o.table.Schema.Name, Value: fmt.Appendf(nil, `{"timer":%q}`, at)}
		return custom.Reject(c, row, fmt.Errorf("timer at %s: %w", at, o.call.failure))
	}
	return o.apply(c, stamp)
}

// apply carries out the effects of a successful call for the record or the timer with the given stamp.
func (o *operator) apply(c *plan.KeyContext, cause Stamp) error {
	o.value = append(o.value[:0], o.call.value...)
	for _, edit := range o.call.edits {
		c.Meter.Tick()
		timers := o.timersOf(edit.Clock)
		if edit.cancels {
			timers.cancel(edit.At)
			continue
		}
		// The windows downstream are still open for a timer in the future, and for one that follows a punctual cause.
		// In time order, the results of a timer are never earlier than its cause.
		punctual := o.settings.InTimeOrder || edit.At > c.Now || !cause.MayBeLate && edit.At >= cause.Time
		timers.set(Stamp{Time: edit.At, MayBeLate: !punctual})
	}
	cause = o.withinWindow(cause)
	for results := enc.NewReader(o.call.results); len(results.Rest()) > 0; {
		o.buf = Output{IsResult: true, Stamp: cause, Order: o.order, Value: results.Bytes()}.append(o.buf[:0])
		if err := c.Emit(o.buf); err != nil {
			return err
		}
	}
	return nil
}

// write stores the key's new value, and sends it to the operators that follow the table.
func (o *operator) write(c *plan.KeyContext) error {
	if err := c.RetractRow(c.Key); err != nil {
		return err
	}
	if len(o.value) == 0 {
		c.Output.Delete(c.Key)
	} else {
		c.Output.Put(c.Key, o.value)
		o.warnIfLarge(c)
	}
	if o.table.Emit == 0 {
		return nil
	}
	o.buf = Output{Value: o.value}.append(o.buf[:0])
	return c.Emit(o.buf)
}

// largeValue is the size from which encoding a value costs far more than the rest of a call.
const largeValue = 8 << 10

func (o *operator) warnIfLarge(c *plan.KeyContext) {
	if len(o.value) < largeValue || o.warned {
		return
	}
	o.warned = true
	c.Warn(plan.Warning{
		Subject: "updater " + o.table.Schema.Name + ", size of values",
		Text: fmt.Sprintf("the value of the key %.100s has %d KiB, all of which each Value decodes and each Set encodes",
			value.KeyText(c.Key), len(o.value)>>10),
		Remedy: "keep lists, sets and maps in an engine.KeyedMap, which reads and writes single entries",
	})
}

// SetsTimers implements plan.Pageable.
func (*operator) SetsTimers() bool { return true }

// Nesting implements plan.Nesting, for the runs of earlier releases.
func (*operator) Nesting() {}

// Grows implements plan.Growing.
func (o *operator) Grows(bool) string {
	if o.settings.Windows != nil {
		return ""
	}
	return "grows unless its functions delete values"
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *operator) DescribeRetention() (waiting, output string) {
	if o.settings.Windows != nil {
		return "each timer until it fires or is cancelled", "each value until its window ends"
	}
	return "each timer until it fires or is cancelled", "each value until the updater deletes it"
}
