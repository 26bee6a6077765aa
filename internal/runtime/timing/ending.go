package timing

import (
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// Phase says how far a run has got toward its end. A run that is not bounded stays in the first phase.
//
//	Reading -> Settling -> Settled    if partitions have become idle too late for the batches that read the input
//	Reading -> Draining -> Drained    under Config.Drains
type Phase uint8

const (
	// Reading is the phase in which a run begins.
	Reading Phase = iota
	// Settling waits for one more batch, which finds the idle partitions.
	Settling
	// Settled follows the commit of that batch.
	Settled
	// Draining reads no more records, and raises the watermarks until nothing is open.
	Draining
	// Drained runs no more batches.
	Drained
)

// IsDrain reports whether a drain has begun.
func (p Phase) IsDrain() bool { return p == Draining || p == Drained }

// Goal says which windows and timers a bounded run must process before it stops. It is fixed when the run has read its
// input, because later watermarks and timers must not keep it from stopping.
type Goal struct {
	// Times has the watermarks. It is nil until they are known, and in a drain.
	Times *watermark.Times
	// Time is the batch time up to which timers fire without a pause. It is zero if there is no such limit.
	Time time.Time
}

// ending is the state of a bounded run's end.
type ending struct {
	phase Phase
	goal  Goal
	// missedIdleness says that a batch has read a timeless range of a partition whose idle timeout had passed. That batch
	// could not know that the partition was idle, and the next run would be in the same position.
	missedIdleness bool
	// settlesWith is the first batch that has started in the phase Settling, or 0.
	settlesWith batch.Txid

	turns map[drainTurn]int64 // see nextTurn; nil unless the drain takes turns
	// nothingOpenAt is a txid after which the drain has found nothing open, not even future rows, or nil.
	nothingOpenAt *batch.Txid
}

// postponeEnd notes that the run has more to do before it can fix its goal.
func (m *Machine) postponeEnd(now time.Time) {
	if !m.cfg.Drains {
		m.end.goal = Goal{Time: now.Truncate(time.Millisecond)}
	}
}

// approachEnd takes the next step after the end offsets have committed, and reports whether that needs a planning.
func (m *Machine) approachEnd(ev EndsCommitted) (replan bool) {
	e := &m.end
	switch {
	case len(ev.View.Times.Held) > 0:
		m.postponeEnd(ev.Now)
	case e.phase == Reading && m.cfg.Drains:
		e.phase = Draining
		return true
	case e.phase == Reading && m.cfg.Bounded && m.needsSettling(ev):
		e.phase = Settling
		e.goal.Times = nil
		return true
	case (e.phase == Reading || e.phase == Settled) && e.goal.Times == nil:
		e.goal = Goal{Times: ev.View.Times, Time: ev.Now.Truncate(time.Millisecond)}
	}
	return false
}

// needsSettling reports whether partitions are idle that the batches so far could not know of.
func (m *Machine) needsSettling(ev EndsCommitted) bool {
	return m.findIdleAtEnd(ev) || m.end.missedIdleness && ev.View.Waits.Exist()
}

func (e *ending) noteStart(txid batch.Txid) {
	if e.phase == Settling && e.settlesWith == 0 {
		e.settlesWith = txid
	}
}

func (e *ending) noteCommit(txid batch.Txid) {
	if e.phase == Settling && txid == e.settlesWith {
		e.phase = Settled
	}
}
