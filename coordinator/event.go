package coordinator

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// ID names one attempt of one batch.
type ID struct {
	Txid    batch.Txid
	Attempt batch.Attempt
}

func (id ID) String() string { return fmt.Sprintf("%d@%s", id.Txid, id.Attempt) }

// Event is something that has happened.
//
//sumtype:decl
type Event interface{ event() }

// Start is the first event. It holds the store's committed position.
type Start struct {
	Txid  batch.Txid // the last committed; 0 if none
	Time  time.Time  // its timestamp; zero if none
	Epoch batch.Epoch
	// Recorded lists the batches that are recorded but not committed, in txid order. They run first, with the same
	// ranges, timestamp and seed.
	Recorded []batch.Batch
}

// Tick reports that the time requested by SetTimer has been reached. Extra ticks are harmless.
type Tick struct{}

// DataReady reports that a source may have new data since the last planning.
type DataReady struct{}

// Due sets the time at which the pipeline needs a batch even without data, to close a window or apply a TTL. It
// replaces the previous Due; the zero time means none. It is cleared when a batch begins for it or turns out to be
// empty.
type Due struct{ At time.Time }

// Planned answers Begin.
type Planned struct {
	ID
	Plan uint64 // as in Begin
	// OK is false if there was nothing to do. The txid and the attempt are then free again.
	OK bool
	// The result of planning, unless the batch was begun with its recorded ranges.
	Ranges     []batch.Range
	Idle       []batch.Partition
	Joined     []batch.Position
	Drain      []batch.Advance
	Active     []batch.Partition
	Advanced   []batch.Advance
	HeldClocks []batch.HeldClock

	HeldWatermarks []batch.HeldWatermark
	ReadThrough    int64
}

// Processed answers Process.
type Processed struct{ ID }

// Recorded answers Record: the record is durable.
type Recorded struct{ ID }

// Committed answers Commit: everything is durable. ID is that of the last batch in the commit.
type Committed struct{ ID }

// CommitUnknown answers Commit: the write may or may not have happened. ID is that of the last batch in the commit.
type CommitUnknown struct {
	ID
	Err error
}

// Failed answers Begin, Process, Record or Commit. For Commit, ID is that of its last batch. The kind of Err decides
// what happens next; see batch.KindOf. After a failed commit, the local store holds none of it. An external participant
// that already holds the batch skips it on the retry.
type Failed struct {
	ID
	Err error
}

// Aborted answers Abort: no call for its batches is still running, and their resources have been released.
type Aborted struct{ Abort uint64 }

// Reopened answers Reopen: the store is usable again and holds all batches up to Txid.
type Reopened struct {
	Reopen uint64
	Txid   batch.Txid
}

// ReopenFailed answers Reopen.
type ReopenFailed struct {
	Reopen uint64
	Err    error
}

// Drain requests a graceful shutdown: the batches in flight finish and no other begins. A batch that fails is not
// retried.
type Drain struct{}

// Stop drops every batch that has not started to commit, and waits for a running commit.
type Stop struct{}

func (Start) event()         {}
func (Tick) event()          {}
func (DataReady) event()     {}
func (Due) event()           {}
func (Planned) event()       {}
func (Processed) event()     {}
func (Recorded) event()      {}
func (Committed) event()     {}
func (CommitUnknown) event() {}
func (Failed) event()        {}
func (Aborted) event()       {}
func (Reopened) event()      {}
func (ReopenFailed) event()  {}
func (Drain) event()         {}
func (Stop) event()          {}

// FailureOf returns the error that an event reports, nil if it reports none.
func FailureOf(ev Event) error {
	switch ev := ev.(type) {
	case Failed:
		return ev.Err
	case CommitUnknown:
		return ev.Err
	case ReopenFailed:
		return ev.Err
	case Start, Tick, DataReady, Due, Planned, Processed, Recorded, Committed, Aborted, Reopened, Drain, Stop:
	}
	return nil
}
