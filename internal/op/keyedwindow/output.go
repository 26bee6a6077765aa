package keyedwindow

import "github.com/tridentd/tridentd/internal/plan"

// Output writes and emits the results of an operator that computes sessions or count windows of changing rows.
type Output struct {
	Emit   plan.Emit
	Counts bool // the bounds of the windows are row numbers

	buf []byte
}

// RowKey returns the key of a window's row in the operator's output. It is valid until the next call of any method.
func (o *Output) RowKey(start, end int64, group []byte) []byte {
	if o.Counts {
		o.buf = countKey(o.buf[:0], start, end, group)
	} else {
		o.buf = sessionKey(o.buf[:0], start, end, group)
	}
	return o.buf
}

var reasons = [...]plan.Emit{Update: plan.EmitUpdates, Final: plan.EmitCloses, Merged: plan.EmitDeletes}

// Send emits a row if the next stage takes its kind.
func (o *Output) Send(c *plan.KeyContext, r Row) error {
	if r.Kind != Late && o.Emit&reasons[r.Kind] == 0 {
		return nil
	}
	o.buf = AppendRow(o.buf[:0], r)
	return c.Emit(o.buf)
}

// KeyOfOutput implements plan.Rekeying.
func (*Output) KeyOfOutput(key []byte) []byte { return afterBounds(key) }
