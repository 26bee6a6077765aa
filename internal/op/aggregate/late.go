package aggregate

import (
	"bytes"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Lateness says what becomes of a change to a row once its window has closed. It is a set of flags.
type Lateness byte

// Applied is for the results of other windows, which arrive in the batch that closes this one at the latest.
const Applied Lateness = 0

// The flags of Lateness.
const (
	// Dropped leaves the window as it is. The other flags need it.
	Dropped Lateness = 1 << iota
	// ReportsInserts rejects a new row, or the new version of a row, as late.
	ReportsInserts
	// ReportsRemovals rejects the retraction of a row that has no new version.
	ReportsRemovals

	// Reported has all flags.
	Reported = Dropped | ReportsInserts | ReportsRemovals
)

// In returns the Lateness of a row in the nth of its windows. Only the first window reports a change, because it is
// the first to close.
func (l Lateness) In(n int) Lateness {
	if n > 0 {
		return l & Dropped
	}
	return l
}

// AppendHead appends what a row begins with in tumbling, sliding and session windows. identity is the key of the upstream
// row in the key encoding, or empty if that is unknown. It names the row in the report of a late change.
func (l Lateness) AppendHead(dst, identity []byte) []byte {
	if l&^Dropped == 0 {
		identity = nil
	}
	return enc.AppendBytes(append(dst, byte(l)), identity)
}

type rowHead struct {
	Lateness
	identity []byte
}

func readHead(r *enc.Reader) rowHead { return rowHead{Lateness(r.Byte()), r.Bytes()} }

// lateChanges reports the late changes of one key. Those of one upstream row are adjacent, so an update is reported once.
type lateChanges struct {
	step     string
	upstream opstate.Expiry
	allowed  time.Duration // the allowed lateness

	identity, removed []byte // the current row's identity, and the arguments of its old version
	inserts, removals int64
	removedAt         int64 // is not after the time of the old version
}

// mark returns the watermark by which the windows close.
func (l *lateChanges) mark(c *plan.KeyContext) plan.Watermark {
	return plan.Watermark(c.Now).Less(l.allowed)
}

func (l *lateChanges) markText(c *plan.KeyContext) string {
	return plan.TimeText(int64(l.mark(c))) + plan.LatenessNote(l.allowed)
}

// note takes a late change whose Row holds the arguments of the functions. at is not after the row's time.
func (l *lateChanges) note(c *plan.KeyContext, key []byte, h rowHead, change plan.Change, at int64) {
	if len(h.identity) == 0 || !bytes.Equal(h.identity, l.identity) {
		l.flush(c, key)
		l.identity = append(l.identity, h.identity...)
	}
	switch {
	case !change.Retracts():
		l.inserts += change.Count()
		if h.Lateness&ReportsInserts != 0 {
			l.reject(c, key, "added or changed", change.Row, change.Count(), at)
		}
	case h.Lateness&ReportsRemovals != 0 && !l.upstream.Excuses(c, l.step, at):
		l.removed = append(l.removed[:0], change.Row...)
		l.removals -= change.Count()
		l.removedAt = at
	}
}

// flush is called after the last change of a key.
func (l *lateChanges) flush(c *plan.KeyContext, key []byte) {
	l.reject(c, key, "removed", l.removed, l.removals-l.inserts, l.removedAt)
	l.identity = l.identity[:0]
	l.inserts = 0
	l.removals = 0
}

func (l *lateChanges) reject(c *plan.KeyContext, key []byte, what string, arguments []byte, n, at int64) {
	for range n {
		row := "a row"
		if len(l.identity) > 0 {
			row = "the row with key " + value.KeyText(l.identity)
		}
		c.Reject(plan.Rejected{
			Kind: plan.RejectLate, Step: l.step, Key: []byte(value.KeyText(key)), Value: opstate.RowJSON(arguments),
			Cause: fmt.Sprintf("%s was %s after its window had closed: watermark %s", row, what, l.markText(c)),
			Delay: l.mark(c).Delay(at),
		})
	}
}
