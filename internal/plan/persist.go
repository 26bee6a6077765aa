package plan

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// Persist is a state that a function of the user updates directly: engine.PartitionPersist. Tasks leave Go values for
// it in TaskContext.Persist. The executor applies those of one task after the other, in task order, so a plan with
// persists cannot run on a cluster.
type Persist struct {
	// Name identifies the persist in errors and metrics.
	Name string
	// Schema describes its state.
	Schema state.Schema
	// Apply applies the rows of one task. It sees the writes of earlier tasks.
	Apply func(ctx context.Context, b *batch.Batch, p batch.Partition, rows any, st ReadWriter) error
	// Regroup, if it is set, turns the rows of a batch's tasks into those for the calls of Apply.
	Regroup func(b *batch.Batch, tasks []PersistInput) []PersistInput
	// Before is the first exchange that runs after the persist, and so can read its state and receive what Next sends.
	// If it is nil, the persist runs after all exchanges. All its rows must come from earlier stages.
	Before *Exchange
	// Next creates a task of the next stage, one for each call of Apply that emits rows. It may be nil. Such a task can
	// send rows only to later persists.
	Next func() RowTask
}

// PersistInput holds the rows of one task, or those for one call of Persist.Apply.
type PersistInput struct {
	Partition batch.Partition
	Rows      any
}

// ReadWriter is the state of a Persist during a batch. Reads see the batch's own writes.
type ReadWriter interface {
	state.Reader
	// Set writes a row.
	Set(key, value []byte)
	// Delete removes a row.
	Delete(key []byte)
	// Emit passes a row to Persist.Next. The caller must not modify it afterwards.
	Emit(row any)
}
