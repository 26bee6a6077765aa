package compute

import (
	"bytes"
	"errors"
	"iter"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file compares the rows that a fill has rejected with those that the store has.

// UnreportedLateRows yields the late rows among filled that stored lacks. Both have the rows of a RejectedState in key
// order. A row is reported if the same step has found it late. The new rows have the given txid, and unused keys.
func UnreportedLateRows(filled, stored iter.Seq2[pebblestate.Row, error], txid batch.Txid) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		ofFill, stopFill := newRejectionCursor(filled)
		defer stopFill()
		ofStore, stopStore := newRejectionCursor(stored)
		defer stopStore()
		for ofFill.current != nil && ofStore.err == nil {
			location := ofFill.current.location
			reported := map[string]int{} // by step, which can reject several rows of one record
			var unused int64
			for r := range ofStore.rowsAt(location) {
				unused = r.n + 1
				if r.Kind() == plan.RejectLate {
					reported[r.Step()]++
				}
			}
			for r := range ofFill.rowsAt(location) {
				if r.Kind() != plan.RejectLate {
					continue
				}
				if reported[r.Step()] > 0 {
					reported[r.Step()]--
					continue
				}
				if !yield(r.renumbered(unused, txid), nil) {
					return
				}
				unused++
			}
		}
		if err := errors.Join(ofFill.err, ofStore.err); err != nil {
			yield(pebblestate.Row{}, err)
		}
	}
}

// rejectionCursor reads the rows of RejectedState in key order.
type rejectionCursor struct {
	next    func() (pebblestate.Row, error, bool)
	current *Rejection // nil at the end, and after an error
	err     error
}

func newRejectionCursor(rows iter.Seq2[pebblestate.Row, error]) (_ *rejectionCursor, stop func()) {
	c := &rejectionCursor{}
	c.next, stop = iter.Pull2(rows)
	c.advance()
	return c, stop
}

func (c *rejectionCursor) advance() {
	c.current = nil
	row, err, ok := c.next()
	if c.err = err; ok && err == nil {
		c.current, c.err = DecodeRejection(row)
	}
}

// rowsAt yields the rows with a location, and passes over those before it.
func (c *rejectionCursor) rowsAt(location []byte) iter.Seq[*Rejection] {
	return func(yield func(*Rejection) bool) {
		for c.current != nil && bytes.Compare(c.current.location, location) <= 0 {
			r := c.current
			c.advance()
			if bytes.Equal(r.location, location) && !yield(r) {
				return
			}
		}
	}
}
