package updating

import (
	"time"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Farewell says what an operator receives for a row whose window has expired.
type Farewell uint8

// The kinds of Farewell.
const (
	// Nothing is for an operator that stores no rows.
	Nothing Farewell = iota
	// Retraction makes the operator delete the row.
	Retraction
	// Release is a retraction, followed by the same row as an appended one. The operator thus learns that the row stays
	// valid, and that it need not remember it: see upsert.Operator.Forgets.
	Release
)

// Expiry makes a Retractor bound the state of its operator as well as its own. The time in an AppendFinal is then that at
// which the window has closed.
type Expiry struct {
	Retention time.Duration `edit:"retimed"` // counts from that time
	Farewell  Farewell      `edit:"-"`
}

// WithExpiry gives the exchange of a Retractor an Expiry.
func WithExpiry(e *plan.Exchange, x Expiry) {
	process := e.Process()
	process.State.Settings = plan.SettingsOf("expiring copy", x)
	process.NewOperator = func() plan.Operator { return &Retractor{expiry: x} }
}

// dropTime returns when the rows of an identity are dropped, given the time in its AppendFinal. Both can be plan.NoWake.
func (o *Retractor) dropTime(final int64) int64 {
	if final == plan.NoWake {
		return plan.NoWake
	}
	return opstate.Plus(final, int64(o.expiry.Retention))
}

// expire emits the Farewell for the rows of an identity that is dropped.
func (o *Retractor) expire(c *plan.KeyContext, rows []byte) (err error) {
	if o.expiry.Retention == 0 {
		return nil
	}
	if o.before, err = readKeyed(o.before[:0], rows); err != nil {
		return err
	}
	for i, r := range o.before {
		row := o.before[i : i+1]
		if r.fails() || o.expiry.Farewell != Nothing {
			err = o.emit(c, row, -1)
		}
		if err == nil && r.passes() && o.expiry.Farewell == Release {
			err = o.emit(c, row, 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// IsFinal reports whether a value of a Retractor holds rows of a closed window, which its operator has all received.
func IsFinal(val []byte) bool {
	final, _ := splitFinal(val)
	return final != plan.NoWake
}

// Retime implements plan.Retiming.
func (o *Retractor) Retime(row plan.StoredRow, _ plan.Retimed) (val []byte, wake int64, _ error) {
	return row.Value, o.Wake(row.Value), nil
}
