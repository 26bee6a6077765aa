package updating

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Retractor remembers the rows that one operator has received for each identity of its updating inputs.
//
// Its key is the identity. An empty delta says that the identity has changed. Any other is a row that it now has
// (AppendKeyed), or says that it is final (AppendFinal).
type Retractor struct {
	plan.HoldsNothing
	expiry Expiry

	before, after  []keyedRow
	rows, val, out []byte
}

type keyedRow struct{ key, row []byte }

// The first byte of a delta of a Retractor.
const (
	keyedDelta byte = iota
	finalDelta
	resendValue // only in a stored value
)

// AppendFinal appends a delta of a Retractor that says that an identity is not expected to change again, because its
// window has closed. Unless it has an Expiry, its rows are forgotten at the given batch time, without being retracted.
func AppendFinal(dst []byte, forgetAt int64) []byte {
	return enc.AppendVarint(append(dst, finalDelta), forgetAt)
}

// splitFinal returns the time of the AppendFinal that b begins with, or plan.NoWake, and the rest of b.
func splitFinal(b []byte) (forgetAt int64, rest []byte) {
	if len(b) == 0 || b[0] != finalDelta {
		return plan.NoWake, b
	}
	r := enc.NewReader(b[1:])
	return r.Varint(), r.Rest()
}

// Resend returns the value for an identity whose rows a migration replaces. was and is are its values before and after
// that, or nil. In the next batch, the Retractor emits the changes from the rows that its operator has received.
func Resend(was, is []byte) []byte {
	received, _, _ := splitResend(was)
	return append(enc.AppendBytes([]byte{resendValue}, received), is...)
}

// ResendConverted is Resend for a migration, which may widen columns. convert converts a received row to the new
// columns.
func ResendConverted(was, is []byte, convert func(row []byte) ([]byte, error)) ([]byte, error) {
	received, _, _ := splitResend(was)
	if len(is) > 0 { // the new value says whether the identity is final
		_, received = splitFinal(received)
	}
	converted, err := RewriteRows(received, convert)
	if err != nil {
		return nil, err
	}
	return Resend(converted, is), nil
}

// splitResend returns the parts of a value of Resend. It returns any other value as received.
func splitResend(val []byte) (received, next []byte, ok bool) {
	if len(val) == 0 || val[0] != resendValue {
		return val, nil, false
	}
	r := enc.NewReader(val[1:])
	return r.Bytes(), r.Rest(), true
}

// AppendKeyed appends a delta of a Retractor: a row, and the key under which the operator takes it.
func AppendKeyed(dst, key, row []byte) []byte {
	return enc.AppendBytes(enc.AppendBytes(append(dst, keyedDelta), key), row)
}

// failureKey stands for the failure state in a keyed row. No key of an operator begins with its byte.
var failureKey = []byte{state.IndexMark}

// AppendFailure appends a delta of a Retractor that is a failing.Row. The retractor needs WithFailures.
func AppendFailure(dst, row []byte) []byte { return AppendKeyed(dst, failureKey, row) }

// WithFailures makes the exchange of a Retractor send the changes of failing rows to the exchange with the given index.
func WithFailures(e *plan.Exchange, to int) {
	next := e.Next
	e.Next = func() plan.StageTask {
		f := next().(*forwarder)
		f.failuresTo = to
		return f
	}
}

func readKeyed(dst []keyedRow, b []byte) ([]keyedRow, error) {
	r := enc.NewReader(b)
	for len(r.Rest()) > 0 {
		r.Byte()
		dst = append(dst, keyedRow{r.Bytes(), r.Bytes()})
	}
	return dst, r.Err()
}

// NewRetractor returns the exchange of a Retractor that feeds the exchange with index to. With
// retractionsFirst, that exchange has no state, and its stages see all retractions of a batch before any insert.
func NewRetractor(name string, schema state.Schema, to int, retractionsFirst bool) *plan.Exchange {
	e := plan.NewExchange(name, nil)
	e.Kind = &plan.Process{
		State:       &plan.State{Schema: schema, Clock: plan.ClockBatch},
		NewOperator: func() plan.Operator { return new(Retractor) },
	}
	e.FormatKey, e.Helper = nil, true
	e.Next = func() plan.StageTask { return &forwarder{name: name, to: to, retractionsFirst: retractionsFirst} }
	return e
}

// Key implements plan.Operator.
func (o *Retractor) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	old, next, resends := splitResend(old)
	forgetAt, rows := splitFinal(old)
	final, changed := int64(plan.NoWake), false
	o.rows = o.rows[:0]
	for _, d := range deltas {
		if at, _ := splitFinal(d); at != plan.NoWake {
			final = at
		} else {
			o.rows = append(o.rows, d...)
			changed = true
		}
	}
	nextFinal, next := splitFinal(next)
	if resends && !changed {
		o.rows = append(o.rows, next...)
		changed = true
	}
	if nextFinal != plan.NoWake {
		forgetAt = nextFinal
	}
	if len(deltas) > 0 {
		forgetAt = final
	}
	// Failures are never postponed, because they decide when a hold ends. The failure state has those of the latest rows.
	postpones := changed && c.Now == plan.HeldClock && !bytes.Equal(rows, o.rows)
	var sent func(keyedRow) bool
	if postpones || resends {
		latest := rows
		if resends {
			latest = next
		}
		if err := o.replace(c, latest, o.rows, keyedRow.passes); err != nil {
			return nil, false, err
		}
		sent = keyedRow.fails
	}
	if postpones {
		return o.postpone(forgetAt, rows), true, nil
	}
	if changed {
		err = o.replace(c, rows, o.rows, sent)
		rows = o.rows
	}
	switch {
	case err != nil || len(rows) == 0:
		return nil, false, err
	case forgetAt != plan.NoWake && o.dropTime(forgetAt) <= c.Now:
		return nil, false, o.expire(c, rows)
	case forgetAt != plan.NoWake:
		o.val = append(AppendFinal(o.val[:0], forgetAt), rows...)
		return o.val, true, nil
	}
	return rows, true, nil
}

// postpone returns the value with which a later batch emits the changes from the received rows to o.rows.
func (o *Retractor) postpone(forgetAt int64, received []byte) []byte {
	if forgetAt != plan.NoWake {
		received = append(AppendFinal(nil, forgetAt), received...)
	}
	return Resend(received, o.rows)
}

// Wake implements plan.Operator.
func (o *Retractor) Wake(val []byte) int64 {
	if _, _, resends := splitResend(val); resends {
		return plan.WakeAtOnce
	}
	forgetAt, _ := splitFinal(val)
	return opstate.WakeAt(o.dropTime(forgetAt))
}

// replace emits the changes from one list of rows to another. It skips the rows with which both lists start or end, and
// the rows for which ignored is true. ignored may be nil.
func (o *Retractor) replace(c *plan.KeyContext, from, to []byte, ignored func(keyedRow) bool) (err error) {
	if o.before, err = readKeyed(o.before[:0], from); err != nil {
		return err
	}
	if o.after, err = readKeyed(o.after[:0], to); err != nil {
		return err
	}
	before, after := o.before, o.after
	if ignored != nil {
		before = slices.DeleteFunc(before, ignored)
		after = slices.DeleteFunc(after, ignored)
	}
	for len(before) > 0 && len(after) > 0 && before[0].equal(after[0]) {
		before, after = before[1:], after[1:]
	}
	for len(before) > 0 && len(after) > 0 && before[len(before)-1].equal(after[len(after)-1]) {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}
	if err := o.emit(c, before, -1); err != nil {
		return err
	}
	return o.emit(c, after, 1)
}

func (r keyedRow) fails() bool  { return bytes.Equal(r.key, failureKey) }
func (r keyedRow) passes() bool { return !r.fails() }

func (r keyedRow) equal(o keyedRow) bool {
	return bytes.Equal(r.key, o.key) && bytes.Equal(r.row, o.row)
}

// SameValue reports whether two values of a Retractor hold the same rows, whatever the descriptions of failing ones.
func SameValue(a, b []byte) bool {
	finalA, a := splitFinal(a)
	finalB, b := splitFinal(b)
	rowsA, errA := readKeyed(nil, a)
	rowsB, errB := readKeyed(nil, b)
	return errA == nil && errB == nil && finalA == finalB && slices.EqualFunc(rowsA, rowsB, keyedRow.same)
}

func (r keyedRow) same(o keyedRow) bool {
	if r.fails() && o.fails() {
		return bytes.Equal(failing.IDOf(r.row), failing.IDOf(o.row))
	}
	return r.equal(o)
}

func (o *Retractor) emit(c *plan.KeyContext, rows []keyedRow, weight int64) error {
	for _, r := range rows {
		o.out = plan.Change{Row: r.row, Weight: weight}.Append(enc.AppendBytes(o.out[:0], r.key))
		if err := c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *Retractor) DescribeRetention() (waiting, output string) {
	if o.expiry.Retention > 0 {
		return plan.AfterClosing(o.expiry.Retention), ""
	}
	return "as long as the upstream row", ""
}

// forwarder is the stage after a Retractor. It passes the changes to the operator's exchange.
type forwarder struct {
	name             string
	to               int
	failuresTo       int // see WithFailures
	retractionsFirst bool

	out, failures *plan.Deltas
	shard         int
	key           []byte

	counts      *plan.RowCounts
	retractions int64 // the inserts were counted by the tasks that sent them
}

func (f *forwarder) Begin(tc *plan.TaskContext) error {
	f.out, f.shard = tc.Out[f.to], tc.Shard
	f.failures = tc.Out[f.failuresTo]
	f.counts, f.retractions = &tc.Rows, 0
	return nil
}

func (f *forwarder) Row(_, b []byte) (err error) {
	r := enc.NewReader(b)
	key, change := r.Bytes(), r.Rest()
	insert, failed := r.Varint() >= 0, bytes.Equal(key, failureKey)
	if !insert && !failed {
		f.retractions++
	}
	switch {
	case failed:
		err = f.failures.Add(failing.Key, change)
	case f.retractionsFirst:
		// Stages run in the order of shards and keys. Retractions take the lower half of the shards, and the lesser key.
		shard := f.shard
		if insert {
			shard += f.out.Shards()
		}
		f.key = value.AppendKeyBool(f.key[:0], insert)
		err = f.out.AddAt(shard/2, f.key, change)
	default:
		err = f.out.Add(key, change)
	}
	if err != nil {
		return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, f.name, err, "lower batch.max_records")
	}
	return nil
}

func (f *forwarder) End() error {
	f.counts.Add(plan.SentRows{To: f.to, Retractions: f.retractions})
	return nil
}
