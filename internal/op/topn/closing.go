package topn

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// ranking is an Operator, with or without ties.
type ranking interface {
	plan.Operator
	plan.Enumerating
	// forget deletes what the index has of the key that was used last.
	forget()
}

func (o *Operator) forget() { o.rows.DropFrom(nil) }

func (o *tied) forget() {
	o.peers.DropFrom(nil)
	o.rows.DropFrom(nil)
}

// ClosingTime returns the watermark that closes a key which begins with the given time.
func ClosingTime(bound int64, after time.Duration) int64 {
	if after < 0 {
		return bound + int64(after) // that is the end of a window, which is in range
	}
	return opstate.Plus(bound, int64(after))
}

// closing ranks the rows of windows. It emits the results of a key once, when its window closes, unless that
// window is incomplete.
type closing struct {
	ranking ranking
	after   time.Duration
	val     []byte
}

func discard([]byte) error { return nil }

// openKey returns the ClosingTime of a key, and its value without the timer. val may be nil.
func openKey(key, val []byte, after time.Duration) (at int64, rows []byte, _ error) {
	bound, _, err := value.ViewKey(key)
	if err != nil {
		return 0, nil, err
	}
	if val != nil {
		r := enc.NewReader(val)
		r.Varint()
		if r.Err() != nil {
			return 0, nil, opstate.Corrupt(r.Err())
		}
		rows = r.Rest()
	}
	return ClosingTime(bound.Nanos(), after), rows, nil
}

// Key implements plan.Operator.
func (o *closing) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	at, old, err := openKey(key, old, o.after)
	if err != nil {
		return nil, false, err
	}
	emit := c.Emit
	c.Emit = discard
	rows, keep, err := o.ranking.Key(c, key, old, nil)
	c.Emit = emit
	if err != nil || !keep {
		return nil, false, err
	}
	if at > c.Now {
		o.val = append(enc.AppendVarint(o.val[:0], at), rows...)
		return o.val, true, nil
	}
	if at > c.Cutoff { // the results have the last instant before at as their event time
		err = o.ranking.Results(c, key, rows)
	}
	o.ranking.forget()
	return nil, false, err
}

// Wake implements plan.Operator.
func (*closing) Wake(val []byte) int64 {
	r := enc.NewReader(val)
	return opstate.WakeAt(r.Varint())
}

// DescribeRetention implements plan.RetentionDescriber.
func (*closing) DescribeRetention() (waiting, output string) { return "until its window closes", "" }

// Holds implements plan.Holding. A key closes at a time that depends on nothing but the key.
func (o *closing) Holds(own *plan.State) (plan.Holder, bool) {
	h := own.ClockHolder(o.WaitsWith())
	h.Timing += fmt.Sprintf(", after %d", o.after)
	return h, true
}

// WaitsWith implements plan.Waiting.
func (*closing) WaitsWith() string { return "open ranking" }

// Waits implements plan.Waiting.
func (*closing) Waits(val []byte) (count, until int64, err error) {
	r := enc.NewReader(val)
	return 1, r.Varint(), r.Err()
}
