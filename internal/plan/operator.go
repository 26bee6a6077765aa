package plan

import (
	"cmp"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Operator is the logic of a Process exchange, like Flink's KeyedProcessFunction. It has a stored value and one timer
// for each key. operator_traits.go lists the optional interfaces that it can implement.
//
// Its results must be a function of its arguments: it keeps only buffers from call to call. One goroutine uses it at a
// time. It must recover the panics of users' functions that it calls, because any other panic ends the process.
type Operator interface {
	// Key processes one key of a batch. old is the stored value, or nil. Unless Exchange.Ordered applies, deltas are in
	// task order, and within a task in the order in which they were added.
	// There are none if only the timer fires, or if Process.Changes is set.
	//
	// It returns the new value, or false to remove the key. The timer of the new value must be later than c.Now. The
	// arguments are valid until Key returns, and value must stay valid until the next call.
	Key(c *KeyContext, key, old []byte, deltas [][]byte) (value []byte, keep bool, err error)
	// Wake returns when the timer of a key with the given value fires, in nanoseconds, or NoWake. It is a pure
	// function.
	Wake(value []byte) int64
}

// NoWake is what Operator.Wake returns for a value without a timer.
const NoWake = txstate.NoTime

// WakeAtOnce is a timer in batch time that fires in the next batch. A run is not caught up while there is one.
const WakeAtOnce int64 = 0

// HeldClock is KeyContext.Now for the operator of QuerySink.State while its sink is held. No timer fires by it. The
// operator must emit nothing, and set a timer at WakeAtOnce for each key that it will have to emit.
const HeldClock int64 = txstate.NoTime + 1

// KeyContext is an operator's view of its batch and of the current key.
type KeyContext struct {
	// Batch has the txid, the timestamp and the random seed.
	Batch *batch.Batch
	// Shard is the shard of the key.
	Shard int
	// Key is the current key.
	Key []byte
	// OnBad is the policy for a row on which a user's function fails.
	OnBad OnBad
	// StepPolicies lists the steps that override OnBad.
	StepPolicies StepPolicies
	// Skipped is as in txstate.Entry.
	Skipped []txstate.Location
	// Now is the operator's current time in nanoseconds: the watermark or the batch timestamp, as the Clock of
	// Process.State says. Timers up to it are due. It is txstate.NoTime while there is no watermark.
	Now int64
	// Cutoff and NextCutoff are the cutoff of Process.State during the batch and after it, or txstate.NoTime. See Cutoffs.
	Cutoff, NextCutoff int64
	// Meter counts the operator's work, and unwinds Key when the batch is cancelled. It may be nil. The deltas, the rows of
	// the indexes and the results are counted already. A long loop over other rows must call Meter.Examine.
	Meter *effort.Meter

	// Changes holds the key's deltas if Process.Changes is set.
	Changes Changes

	// Index holds the key's ordered rows. An error in it fails the batch, and takes precedence over that of Key.
	Index *index.Index
	// Shared holds the key's rows in Process.Shared, if that is set.
	Shared IndexVersions
	// Output gives access to Process.Output.
	Output Output
	// MapChanged adds the key's change of one of Process.Maps to that map's digest. change is a hash of what the batch
	// has changed there, so it is called at most once for a key and a map.
	MapChanged func(name string, change uint64)
	// Node reads a node, as earlier batches have left it. A node is a row that the operator stores in Process.State
	// besides the values of its keys, such as a chunk of a long list; Nesting describes its key. The row stays valid
	// until the shard is finished.
	Node func(key []byte) (row []byte, ok bool, err error)
	// PutNode writes a node, or deletes it if value is nil. It copies both arguments.
	PutNode func(key, value []byte)
	// State reads the state of an earlier exchange, like TaskContext.State. In a cluster, it can read only the rows
	// that this shard writes.
	State func(name string) state.Reader

	// Emit passes a row with the current key to Exchange.Next.
	Emit func(row []byte) error
	// Retract passes a row with the current key to Exchange.Retract. It is nil if the exchange has no such task.
	Retract func(row []byte) error
	// Replace has the effect of Retract for an old row and Emit for a new one. It is nil unless their tasks are
	// UpdateTasks.
	Replace func(old, row []byte) error
	// Pairs has faster forms of Emit and Retract for rows that consist of two parts.
	Pairs PairEmitter
	// Send adds a delta for the later exchange with the given index. It requires Exchange.Next.
	Send func(exchange int, key, delta []byte) error
	// Reject records a rejected row.
	Reject func(r Rejected)
	// Warn reports a warning when the batch commits.
	Warn func(w Warning)
	// NoteLateVersion is TaskContext.NoteLateVersion.
	NoteLateVersion func(r *Rejected)
	// Speller spells the texts for Reject and Warn, which can go to another worker.
	Speller phrase.Speller
}

// IndexVersions shows the index of another exchange before and after a batch. It must not be written. The zero value
// stands for no index.
type IndexVersions struct{ Before, After *index.Index }

// Select selects a key in both versions.
func (v IndexVersions) Select(shard int, key []byte) {
	if v.After != nil {
		v.Before.Select(shard, key)
		v.After.Select(shard, key)
	}
}

// Err returns the first error of either version.
func (v IndexVersions) Err() error {
	if v.After == nil {
		return nil
	}
	return cmp.Or(v.Before.Err(), v.After.Err())
}

// RetractRow retracts the row that Output had for a key before the batch, if there was one and Retract is set.
func (c *KeyContext) RetractRow(key []byte) error {
	if c.Retract == nil {
		return nil
	}
	row, ok, err := c.Output.Get(key)
	if !ok {
		return err
	}
	return c.Retract(row)
}

// PairEmitter passes the two sides of a joined row to a PairTask without copying them into one row. Each function is
// nil unless the task of Exchange.Next or Exchange.Retract is a PairTask.
type PairEmitter struct {
	Emit    func(left, right []byte, time int64) error
	Retract func(left, right []byte) error
}

// Output reads and writes the rows of Process.Output. Writes copy their arguments, and are applied in the order of
// shards, keys and calls. If a write exceeds the memory limit, the batch fails when Operator.Key returns.
//
// In a batch, the Output is also a ListOutput and a SweepOutput. An operator that needs one asserts it.
type Output interface {
	// Get reads a row as earlier batches have left it.
	Get(key []byte) (row []byte, ok bool, err error)
	// Put writes a row.
	Put(key, value []byte)
	// Delete removes a row.
	Delete(key []byte)
	// Expire removes a row whose retention has ended. Unlike Delete, it can leave the row in an external state.
	Expire(key []byte)
}

// ListOutput writes rows with long lists (State.Lists) at a cost that does not grow with the list.
type ListOutput interface {
	Output
	// Extend applies deltas to a row. The digest covers the deltas. It returns the new row, or possibly nil if
	// State.Appends is set. It must be the batch's only write to the key.
	Extend(key []byte, deltas [][]byte) (row []byte, err error)
	// NeedsWholeRows reports whether rows must hold their lists, and not a longlist.Ref to chunks of them.
	NeedsWholeRows() bool
	// PutAs is Put for a row that is digested in its short form, so that the digest does not depend on NeedsWholeRows.
	// It must be the batch's last write to the key.
	PutAs(key, value, short []byte)
	// Grew reports bytes that have been added to a list which the batch does not read. Occasionally it calls size, and
	// fails if the list has become too large for memory.
	Grew(added int, size func() (int, error)) error
}

// SweepOutput lets an operator visit all its rows, for example to truncate a table.
type SweepOutput interface {
	Output
	// Sweep makes the batch call Operator.Key for each later key of the shard that has a row, even if it has no deltas.
	// It may be called once for each shard.
	Sweep() error
}
