package ttl

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RowsSchema returns the schema of the state of BeforeOperator, given the schema of the operator's state.
func RowsSchema(of state.Schema) state.Schema {
	s := Schema(of)
	s.Values = append([]state.Column{{Name: "stamp", Type: "timestamp"}}, of.Values...)
	return s
}

// BeforeOperator returns the exchange that makes each row of an operator that takes changes expire. It passes the changes
// on to the exchange with index to, and retracts a row when the clock is the TTL past its stamp. A later retraction of that
// row is dropped. Each of its rows is a stamp (Stamp) followed by a row of the operator.
func BeforeOperator(of state.Schema, t plan.TTL, to int) *plan.Exchange {
	schema := RowsSchema(of)
	e := plan.NewExchange(schema.Name, nil)
	e.Kind = &plan.Process{
		State: &plan.State{Schema: schema, Clock: t.Clock}, Changes: plan.Consolidated,
		NewOperator: func() plan.Operator { return &expiringRows{ttl: int64(t.After), rows: opstate.Map{Counted: true}} },
	}
	e.Next, e.Helper = updating.Relay(of.Name, to, nil), true
	return e
}

// Stamp returns the time from which the TTL of a row counts. A row that is older than the watermark of the given sources
// counts as of the watermark. A TTL in batch time does not read the event time.
func Stamp(tc *plan.TaskContext, t *plan.TTL, sources []int, times *vec.Column, row int32) int64 {
	if !t.ByEventTime() {
		return tc.Batch.Time.UnixNano()
	}
	return max(times.Int[row], int64(tc.Watermark(sources)))
}

// expiringRows is the operator of BeforeOperator. Its value is the varint next expiry and the map that counts its rows.
type expiringRows struct {
	plan.HoldsNothing
	ttl      int64
	rows     opstate.Map
	val, out []byte
}

// Key implements plan.Operator.
func (o *expiringRows) Key(c *plan.KeyContext, _, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	r := enc.NewReader(old)
	if old != nil {
		r.Varint()
	}
	o.rows.Open(c.Index, 0, r.Rest())
	for change := range c.Changes.All() {
		n := change.Count()
		if change.Retracts() {
			n = max(n, -o.rows.Count(change.Row))
		}
		if err := o.add(c, change.Row, n); err != nil {
			return nil, false, err
		}
	}
	for e, ok := o.rows.Front(); ok; e, ok = o.rows.Front() {
		if expiry := opstate.Plus(opstate.TimeOf(e.Key), o.ttl); expiry > c.Now {
			o.val = o.rows.Save(enc.AppendVarint(o.val[:0], expiry))
			return o.val, true, nil
		}
		if err := o.add(c, e.Key, -e.Count); err != nil {
			return nil, false, err
		}
	}
	return nil, false, nil
}

func (o *expiringRows) add(c *plan.KeyContext, stamped []byte, n int64) error {
	if n == 0 {
		return nil
	}
	o.rows.Add(stamped, n)
	o.out = plan.Change{Row: stamped[opstate.TimeSize:], Weight: n}.Append(o.out[:0])
	return c.Emit(o.out)
}

// Wake implements plan.Operator.
func (*expiringRows) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *expiringRows) DescribeRetention() (waiting, output string) {
	return "each row until it is retracted, and at most for " + plan.Duration(time.Duration(o.ttl)), ""
}
