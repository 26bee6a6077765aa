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
	// Timer handles the timer that was set for a time.
	Timer(call *Call, at int64) error
}

// Install makes e the exchange of an updater whose values have the given schema. Its deltas are plan.Change values with
// the rows of [AppendRecord], and its next stage must read rows with [ReadOutput]. It returns the state of the timers;
// for event time, the caller sets its TimeSources.
func Install(e *plan.Exchange, values state.Schema, clock plan.Clock, functions func() Functions) *plan.State {
	table := plan.Table(values.Name, values).OwnState()
	own := &plan.State{
		Schema: state.Schema{Name: plan.RoleTimers.Of(values.Name), Kind: "opaque", Key: values.Key}, Clock: clock,
		UserTimers: true,
	}
	e.Deletable = &plan.Deletable{State: values.Name}
	e.Kind = &plan.Process{
		State: own, Output: table, Changes: plan.AsArrived,
		NewOperator: func() plan.Operator {
			return &operator{table: table, functions: functions(), call: Call{table: values.Name}}
		},
	}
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
	table       *plan.State
	functions   Functions
	inTimeOrder bool // the operator is part of a timeOrdered
	warned      bool // of a large value

	call   Call
	timers timers
	value  []byte // the key's value after its last successful call; empty if it has none
	order  []byte // the Output.Order of the current call
	buf    []byte
}

// Key implements plan.Operator.
func (o *operator) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, _ error) {
	stored, _, err := c.Output.Get(key)
	if err != nil {
		return nil, false, err
	}
	o.value = append(o.value[:0], stored...)
	o.call.maps.reset()
	if err := o.timers.open(c.Index, old); err != nil {
		return nil, false, err
	}
	if o.timers.queue != nil && readQueueHeader(enc.NewReader(o.timers.queue)).count > 0 {
		return nil, false, errRecordsWait(o.table.Schema.Name)
	}
	for change := range c.Changes.All() {
		if err := o.process(c, change.Row); err != nil {
			return nil, false, err
		}
	}
	if err := o.fireDue(c); err != nil {
		return nil, false, err
	}
	o.call.maps.save(c)
	if !bytes.Equal(o.value, stored) {
		if err := o.write(c); err != nil {
			return nil, false, err
		}
	}
	o.buf = o.timers.save(o.buf[:0], c.Now)
	return o.buf, len(o.buf) > 0, nil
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

// fireDue fires the key's due timers in order of time.
func (o *operator) fireDue(c *plan.KeyContext) error {
	o.order = o.order[:0]
	for range o.timers.count + maxCatchUp {
		due, ok := o.timers.pop(c.Now)
		if !ok {
			break
		}
		if err := o.fire(c, due.Time, due); err != nil {
			return err
		}
	}
	return nil
}

// fire calls the function for a timer. The timer has been removed already, so one that fails is rejected only once.
func (o *operator) fire(c *plan.KeyContext, timer int64, stamp Stamp) error {
	c.Meter.Examine(1)
	o.call.begin(c, o.value, stamp.Time)
	o.call.firing = timer
	o.call.end(o.functions.Timer(&o.call, timer))
	switch {
	case o.call.fatal != nil:
		return o.call.fatal
	case o.call.failure != nil:
		at := plan.TimeText(timer)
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
		if edit.cancels {
			o.timers.cancel(edit.at)
			continue
		}
		// The windows downstream are still open for a timer in the future, and for one that follows a punctual cause.
		// In time order, the results of a timer are never earlier than its cause.
		punctual := o.inTimeOrder || edit.at > c.Now || !cause.MayBeLate && edit.at >= cause.Time
		o.timers.set(Stamp{Time: edit.at, MayBeLate: !punctual})
	}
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

// Wake implements plan.Operator.
func (*operator) Wake(val []byte) int64 { return enc.NewReader(val).Varint() }

// Holds implements plan.Holding. An updater without a timer handler follows no source, so nothing waits in it.
func (o *operator) Holds(own *plan.State) (plan.Holder, bool) {
	h := own.ClockHolder(o.WaitsWith())
	h.IsSensitive = true
	return h, own.Clock == plan.ClockEvent || len(own.AwaitedSources) > 0
}

// WaitsWith implements plan.Waiting.
func (*operator) WaitsWith() string { return "timer" }

// Waits implements plan.Waiting.
func (*operator) Waits(val []byte) (count, until int64, err error) {
	r := enc.NewReader(val)
	s := readSummary(r)
	return s.count, max(s.last, s.wake), r.Err()
}

// SetsTimers implements plan.Pageable.
func (*operator) SetsTimers() bool { return true }

// Nesting implements plan.Nesting, for the runs of earlier releases.
func (*operator) Nesting() {}

// Grows implements plan.Growing.
func (*operator) Grows(bool) string { return "grows unless its functions delete values" }

// DescribeRetention implements plan.RetentionDescriber.
func (*operator) DescribeRetention() (waiting, output string) {
	return "each timer until it fires or is cancelled", "each value until the updater deletes it"
}
