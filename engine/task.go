package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// rec describes the value that a chain is processing: a source record or, in a later stage, a row.
type rec struct {
	tc     *plan.TaskContext
	r      *batch.Record // nil in later stages
	key    []byte        // the row's encoded key, in later stages
	offset int64
	time   int64 // event time in nanoseconds; txstate.NoTime if there is none
	// mayBeLate is true for a row of a later stage whose event time comes from source records. It is false for the
	// results of windows, which are never late.
	timing    window.Timing // of the current row of a windowed state, for Panes
	mayBeLate bool
	from      *origin // the origin of a row that another task passed on unchanged; otherwise nil
	wire      []byte  // the encoded value of that row
	err       error   // stops the task
	order     valueOrder
	origins   stamps.Origins // see stampOrigin

	recomputing
	retracts   bool                             // the task is one of plan.Exchange.Retract
	retraction struct{ key, row, delta []byte } // scratch space
}

// origin locates a row. If record is true, it is the location of the row's source record. Otherwise the row has no
// single source record, and origin is its position in the task that sent it.
type origin struct {
	part   batch.Partition
	offset int64
	record bool
	// timestamp is that of the record, or 0 if the exchange has not carried it.
	timestamp int64
}

// fail stops the task with err. It does nothing if err is nil or the task has already failed.
func (rc *rec) fail(err error) {
	if rc.err == nil {
		rc.err = err
	}
}

// bad rejects the record or stops the task, according to the policy.
func (rc *rec) bad(step string, cause error) {
	part, offset := rc.tc.Partition, rc.offset
	if rc.from != nil {
		part, offset = rc.from.part, rc.from.offset
	}
	if t := asTransient(cause, step); t != nil {
		rc.fail(t.At(part, offset))
		return
	}
	isSkipped := slices.Contains(rc.tc.Skipped, txstate.Location{Partition: part, Offset: offset})
	if isSkipped || rc.tc.Policy(plan.RejectBad, step) != plan.Stop {
		var name string
		if rc.from != nil && !rc.from.record {
			name = fmt.Sprintf("row of %s at offset %d", part, offset)
		}
		rc.rejectWith(plan.NameRow(name, plan.Rejected{
			Kind: plan.RejectBad, Step: step, Cause: inGo.Error(cause).Error(), Remedy: inGo.RemedyOf(cause),
		}))
		return
	}
	if rc.key != nil {
		cause = fmt.Errorf("key %s: %w", value.KeyText(rc.key), cause)
	}
	remedy := cmp.Or(batch.RemedyOf(cause),
		"fix the record or the function, or set OnBadRecord to Skip or DeadLetter")
	rc.fail(batch.NewError(batch.Permanent, batch.CodeBadRecord, step, cause, remedy).At(part, offset))
}

func (rc *rec) reject(kind plan.RejectKind, step, cause string) {
	rc.rejectWith(plan.Rejected{Kind: kind, Step: step, Cause: cause})
}

// rejectLate rejects the current value for an exchange whose watermark has passed its event time.
func (rc *rec) rejectLate(exchange int, step string, mark plan.Watermark, cause string) {
	if rc.tc.ReportsLate(exchange) {
		rc.rejectWith(plan.Rejected{Kind: plan.RejectLate, Step: step, Cause: cause, Delay: mark.Delay(rc.time)})
	}
}

// noteLateVersion adds the origin of the current value to row, and reports it.
func (rc *rec) noteLateVersion(row *plan.Rejected) {
	row.Offset = rc.offset
	if o := rc.from; o != nil && o.record {
		row.From = &plan.Origin{Partition: o.part, Offset: o.offset}
	}
	rc.tc.NoteLateVersion(row)
}

// rejectWith completes a rejection with the current value and its origin, and records it.
func (rc *rec) rejectWith(rej plan.Rejected) {
	if !rc.tc.Silent {
		rc.addRejected(rc.withValue(rej))
	}
}

// withValue adds the current value and its origin to a rejection.
func (rc *rec) withValue(rej plan.Rejected) plan.Rejected {
	rej.Offset = rc.offset
	if rc.r != nil {
		rej.Timestamp = rc.r.Timestamp
		rej.Key, rej.Value = bytes.Clone(rc.r.Key), bytes.Clone(rc.r.Value)
		if rc.tc.Policy(rej.Kind, rej.Step) == plan.DeadLetter {
			rej.Headers = batch.CloneHeaders(rc.r.Headers)
		}
	}
	if o := rc.from; o != nil && o.record {
		rej.From = &plan.Origin{Partition: o.part, Offset: o.offset}
	}
	if rc.key != nil {
		rej.Key = []byte(value.KeyText(rc.key))
	}
	if rc.wire != nil {
		if v, _, err := value.DecodeBinary(rc.wire); err == nil {
			rej.Value = value.AppendJSON(nil, v)
		}
	}
	return rej
}

// addRejected records a complete rejection.
func (rc *rec) addRejected(rej plan.Rejected) {
	rc.tc.Rejected = append(rc.tc.Rejected, rej)
	if err := rc.tc.CheckRejected(); err != nil {
		rc.fail(err)
	}
}

// canBeLate reports whether the current value has the event time of a record. Results of windows are never late.
func (rc *rec) canBeLate() bool { return rc.r != nil || rc.mayBeLate }

// guard calls a user's function and reports whether it returned. If it panics, the current value is a bad record.
func (rc *rec) guard(step string, f func()) (ok bool) {
	defer func() {
		if v := recover(); v != nil {
			rc.bad(step, panicError(v))
			ok = false
		}
	}()
	f()
	return true
}

// try calls f and reports whether it succeeded. An error makes the current value a bad record. So does a panic, if the
// chain is careful (see chains).
func (rc *rec) try(b *builder, step string, f func() error) (ok bool) {
	var err error
	if !b.careful {
		err = f()
	} else if !rc.guard(step, func() { err = f() }) {
		return false
	}
	if err != nil {
		rc.bad(step, err)
	}
	return err == nil
}

// builder builds the closures of one task. No other task shares them, so they can keep buffers without locking.
type builder struct {
	careful bool
	memo    map[any]any
	begin   []func(rc *rec)
	// end runs in reverse order. An operator adds to it after building its downstream operators, so it emits its
	// end-of-batch values before those operators end.
	end []func(rc *rec)
	scoped
}

// chain is a node and all operators downstream of it, built for one task.
type chain struct {
	push       any // the push of the node's type
	begin, end []func(rc *rec)
}

// chainStart is the node at which the chain of a task starts.
type chainStart interface {
	// build returns a push.
	build(b *builder) any
}

func newChain(n chainStart, careful bool, scope *fillScope) *chain {
	b := &builder{careful: careful, memo: map[any]any{}, scoped: scoped{scope: scope}}
	f := n.build(b)
	return &chain{push: f, begin: b.begin, end: b.end}
}

// chains holds the two variants of a task's chain. The fast one lets a panic reach the executor, which then reruns the
// task with the careful one. The careful one recovers from panics around each call of a user's function, so it can
// identify the record and the step.
type chains struct {
	n             chainStart
	fast, careful *chain
	cur           *chain
	rc            rec
	recomputing
}

func (c *chains) start(tc *plan.TaskContext) error {
	c.rc = rec{tc: tc, time: txstate.NoTime, recomputing: c.recomputing}
	which := &c.fast
	if tc.Careful {
		which = &c.careful
	}
	if *which == nil {
		*which = newChain(c.n, tc.Careful, c.scope)
	}
	c.cur = *which
	for _, f := range c.cur.begin {
		f(&c.rc)
	}
	return c.rc.err
}

func (c *chains) finish() error {
	rejectedBefore := c.rc.tc.CountRejected()
	for _, f := range slices.Backward(c.cur.end) {
		if c.rc.err != nil {
			break
		}
		f(&c.rc)
	}
	// A value that is emitted at the end of a batch can have the offset of an earlier record, so restore the order.
	if c.rc.tc.CountRejected() > rejectedBefore {
		c.rc.tc.SortRejected()
	}
	return c.rc.err
}

// inGo words the errors of decoders and encoders for a user of the Go API. A rejected row stores its error as text.
var inGo = phrase.Speller{Language: phrase.Go}
