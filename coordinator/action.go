package coordinator

import (
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Action is something to be done by the caller.
//
//sumtype:decl
type Action interface{ action() }

// Begin requests the planning of a batch: its ranges and its idle and joined partitions, starting where the previous
// batch ends. At most one Begin is outstanding.
type Begin struct {
	Batch batch.Batch
	// Recorded means that Batch already holds the ranges, and that exactly these must be read.
	Recorded bool
	// Plan numbers the planning calls of this run. A call that finds nothing releases its attempt number, so its answer
	// is identified by Plan instead.
	Plan uint64
}

// Process requests the computation of a planned batch's changes. It must have no external effects.
type Process struct{ ID }

// Record requests that a processed batch's ranges be made durable. Requests come in txid order, one at a time.
type Record struct{ ID }

// Commit requests that consecutive batches be made durable, each atomically. At most one Commit is outstanding.
type Commit struct{ Batches []ID }

// Abort requests that all calls for the batches be cancelled and awaited, and that the batches' resources then be
// released. The newest batch comes first. Aborts are performed in the order of their requests.
type Abort struct {
	Abort   uint64 // to be returned in Aborted
	Batches []ID
}

// Success reports that a batch has committed. It has no answer.
type Success struct{ ID }

// Reopen requests that the store be reopened to find out which batches it holds.
type Reopen struct{ Reopen uint64 }

// SetTimer requests a Tick at a given time. The zero time means that none is needed.
type SetTimer struct{ At time.Time }

// Stopped is the last action. Err is nil after Drain and Stop.
type Stopped struct{ Err error }

func (Begin) action()    {}
func (Process) action()  {}
func (Record) action()   {}
func (Commit) action()   {}
func (Abort) action()    {}
func (Success) action()  {}
func (Reopen) action()   {}
func (SetTimer) action() {}
func (Stopped) action()  {}
