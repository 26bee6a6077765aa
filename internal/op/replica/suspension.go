package replica

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/plan"
)

// SuspendRecord returns the record that suspends a table.
func SuspendRecord(s receiver.Suspension) []byte {
	body := enc.AppendString(nil, s.Cause)
	body = enc.AppendBool(body, s.Faulty())
	body = enc.AppendString(body, s.Remedy)
	body = enc.AppendBool(body, s.Awaits == receiver.Adjustment)
	body = enc.AppendString(body, s.Range)
	return (&rowchange.Change{Op: rowchange.Suspend, Body: body}).Append(nil)
}

// SuspensionAfter returns the suspension that a record leaves its table in, which is nil if it ends one. ok is false for
// a record that has no effect on that.
func SuspensionAfter(record []byte) (_ *receiver.Suspension, ok bool) {
	if len(record) == 0 {
		return nil, false
	}
	op := rowchange.Op(record[0])
	if op != rowchange.Suspend {
		return nil, op == rowchange.Load || op == rowchange.Resume
	}
	s, err := decodeSuspension(record[1:])
	return s, err == nil
}

// SuspensionOf returns why the stored table of a source is suspended, or nil if it is not.
func SuspensionOf(ctx context.Context, get Getter, source *plan.Received) (*receiver.Suspension, error) {
	row, loaded, err := get(ctx, plan.RoleLoad.Of(source.State), []byte{})
	if err != nil || !loaded {
		return nil, err
	}
	r := enc.NewReader(row)
	enc.ReadList(r, (*enc.Reader).Bytes) // the columns
	body := r.Rest()
	if len(body) == 0 || body[0] == lossTag {
		return nil, r.Err()
	}
	return decodeSuspension(body)
}

func decodeSuspension(body []byte) (*receiver.Suspension, error) {
	r := enc.NewReader(body)
	s := &receiver.Suspension{Cause: r.String()}
	if r.Bool() {
		s.Awaits = receiver.Fix
	}
	s.Remedy = r.String()
	if r.Bool() {
		s.Awaits = receiver.Adjustment
	}
	s.Range = r.String()
	return s, r.Done()
}
