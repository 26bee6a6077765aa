package timing

import (
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// Event is something that has happened to a run. The machine modifies nothing that an event refers to.
//
//sumtype:decl
type Event interface{ isEvent() }

// Restored says that the run continues from what the store holds, at its start or after a failed write. The
// machine forgets all partitions, so Positioned follows for each.
type Restored struct {
	Clock      time.Time       // the timestamp of the last batch
	HasArchive map[string]bool // the sources that have archived partitions
}

// Opened says that the sources are open. A replay does not send it.
type Opened struct {
	Now time.Time
	// FiredUntil is the time up to which all timers in batch time have fired, or zero in a new store. It is needed only if
	// a source is Awaited.
	FiredUntil time.Time
}

// Positioned says that a partition is new, has been loaded from the store or the archive, or has been moved by a reset.
type Positioned struct{ At txstate.SavedPosition }

// Archived says that the positions of some partitions have been moved to the archive.
type Archived struct{ Partitions []batch.Partition }

// Examined has the status of the sources. If Machine.WatchesOutages, it is due every WatchEvery.
//
// It decides Replan.
type Examined struct {
	Now     time.Time
	Sources map[int]*Source // as in View
}

// Planning says that the planning of a batch begins.
type Planning struct {
	Now        time.Time // by the clock of Examined
	BatchTime  time.Time
	IsRecorded bool
}

// RangesChosen says that a new batch has its ranges, if any. The view must have been taken after that.
//
// It decides HeldWatermarks, HeldClocks, QueryEnds and GaveUp.
type RangesChosen struct {
	View  *View
	Batch *batch.Batch
}

// Starting says that a new batch, which has its ranges and its held watermarks, may be about to run.
//
// It decides Idleness and Advanced.
type Starting struct {
	View  *View
	Batch *batch.Batch
}

// Launched says that a batch is in flight.
type Launched struct{ Batch *batch.Batch }

// Aborted says that the newest batch in flight has been dropped.
type Aborted struct{ Batch *batch.Batch }

// Committed says that the oldest batch in flight has committed.
type Committed struct {
	Batch         *batch.Batch
	Reads         []Read // indexed like Batch.Ranges; needed only if a source has event time
	Before, After *watermark.Times
}

// Read is what a batch has found in one range.
type Read struct {
	HasRecords bool
	First      time.Time // the timestamp of its first record, or zero if that has none
	ShowsTime  bool      // see plan.TaskContext.ShowsTime
	Latest     int64     // its largest event time, or txstate.NoTime
	IsLate     bool      // some of its records were rejected as late
}

// EndsPending says that a bounded run has not committed its end offsets yet.
type EndsPending struct{ Now time.Time }

// EndsCommitted says that a bounded run has committed its end offsets. It is repeated after each further commit.
//
// It decides Replan.
type EndsCommitted struct {
	Ends map[batch.Partition]int64
	Now  time.Time
	View *View
}

// DrainResumed says that a drain is about to look for due timers, with no batch in flight.
type DrainResumed struct{ BatchTime time.Time }

// DrainSurveyed lists what a drain has found open, with nothing due and no batch in flight.
//
// It decides Drain. If that is empty, the phase is Drained.
type DrainSurveyed struct {
	View *View
	Open []Open
}

// Open stands for the windows or the waiting items of one kind in a state.
type Open struct {
	State *plan.State
	Kind  string
	// Until is the watermark that releases them. It leaves out future rows, because so high a watermark would make all
	// later input late.
	Until int64
}

// Inspected says that the status of the run has been requested. It affects only Machine.Progress.
type Inspected struct {
	Now  time.Time
	View *View
}

func (Restored) isEvent()      {}
func (Opened) isEvent()        {}
func (Positioned) isEvent()    {}
func (Archived) isEvent()      {}
func (Examined) isEvent()      {}
func (Planning) isEvent()      {}
func (RangesChosen) isEvent()  {}
func (Starting) isEvent()      {}
func (Launched) isEvent()      {}
func (Aborted) isEvent()       {}
func (Committed) isEvent()     {}
func (EndsPending) isEvent()   {}
func (EndsCommitted) isEvent() {}
func (DrainResumed) isEvent()  {}
func (DrainSurveyed) isEvent() {}
func (Inspected) isEvent()     {}

// Decision is the result of an event. Each event names the fields that it decides, and leaves the others empty.
type Decision struct {
	// These are for the fields of batch.Batch.
	HeldWatermarks []batch.HeldWatermark
	HeldClocks     []batch.HeldClock
	Idleness       watermark.Idleness
	Advanced       []batch.Advance
	Drain          []batch.Advance

	// QueryEnds lists the sources, by index, whose current end offsets are wanted in Source.Ends. Earlier answers are
	// obsolete.
	QueryEnds []int
	// GaveUp lists the sources, by index, whose clocks run again although they have not caught up.
	GaveUp []int
	// Replan asks for a planning at once.
	Replan bool
}
