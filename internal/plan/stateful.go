package plan

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Exchange brings deltas with equal keys together and says what is done with them.
type Exchange struct {
	Name string // the stream's name, for errors and figures
	// Merge appends to dst the combination of delta a, then b. It must be associative. nil: deltas are put one behind the
	// other. An Operator has none, as it takes them one by one.
	Merge func(dst, a, b []byte) ([]byte, error)
	// State is updated with the merged deltas; nil for a batch aggregate. With an Operator it is what that keeps.
	State *State
	// Operator makes what works on the state's keys instead of Merge and State.Update; nil: these do.
	Operator func() Operator
	// Output is a state that the operator writes rows to; nil: none. Its Update isn't used.
	Output *State
	// Index is the state that holds the operator's KeyContext.Index. If it is nil, State holds it.
	Index *State
	// IndexOnly says that the operator keeps no value for its keys, so none is read.
	IndexOnly bool
	// Changes, if set, makes the operator take its deltas as KeyContext.Changes.
	Changes ChangeOrder
	// Next makes the tasks of the stage behind the exchange; nil if there is none.
	Next func() StageTask
	// Retract makes the tasks that take the results which a batch replaces or deletes, encoded as for Next. They send
	// retractions to later exchanges, and do nothing else. It is nil if no exchange needs them, and requires Next.
	Retract func() StageTask
	// Total, if set, makes one row of the results exist from the first batch on.
	Total *Total
	// InOrder brings nothing together: each task that has deltas is followed by one of the stage behind, whose Shard is its number
	// among these, and which takes them one by one as they were added. It is for stages that only wait for a state. There is no State.
	InOrder bool
	// Divisible says that Next may take the deltas of one key in several calls. There is no Merge and no State.
	Divisible bool
	// Reads names the state in which the stage behind an InOrder exchange looks up the keys of its deltas.
	Reads string
	// Previews, if not 0, is the index of a later exchange. In a batch in which this exchange has deltas of its own, it also
	// gets those that the other has so far, after its own.
	Previews int
	// Upstream is nil if the exchange waits for all earlier ones.
	Upstream *Upstream
	// Combine, if set, joins two deltas of the Operator, in either order, into one with the same effect: see Combiner.
	Combine func(dst, a, b []byte) ([]byte, error)
	// Helper says that the exchange does part of the work of the next one. Users see the two as one operator.
	Helper bool
	// FormatKey writes an encoded key for people, in errors.
	FormatKey func(key []byte) string
	// Parallel bounds how many shards are worked on at once; 0: as many as there are procs. No result depends on it.
	Parallel int
}

// Private lists the states that only the exchange's operator reads. Ledger entries have no digests of them.
func (e *Exchange) Private() []*State {
	switch {
	case e.Operator == nil:
		return nil
	case e.Index == nil:
		return []*State{e.State}
	}
	return []*State{e.State, e.Index}
}

// State is a state that an exchange updates.
type State struct {
	Schema state.Schema
	// Mergeable states are written as merge operands, without reading. That requires agg.Merge to be exactly
	// associative and the new value to be unused within the batch: nothing is emitted before a window closes, and no
	// later stage reads the state.
	Mergeable bool
	// Lists says that the values are cells with a list of collect, and that Update is agg.Merge.
	Lists bool
	// Appends says that batches need not write long Lists whole. Like Mergeable, which takes precedence, it requires the
	// new value to be unused within the batch.
	Appends bool
	// Emit says which rows go to Exchange.Next; it is empty where there is none, or an operator says it.
	Emit Emit
	// Clock is what an operator's timers go by, or what closes the windows of a windowed state.
	Clock Clock
	// TimeSources are the indices in Plan.Sources whose watermarks close the windows of a windowed state, or are the clock
	// of an operator; of ClockEvent.
	TimeSources []int
	// Gap is that of sessions, in nanoseconds, where the state has their rows; else 0.
	Gap int64
	// Zero returns the cells of a value that no record has reached; nil where the values are no cells.
	Zero func() []byte
	// Derived says that the cells can be continued only together with a companion state, so they cannot be imported.
	Derived bool
	// Update appends the new value to dst. old is nil where the key is absent. keep = false removes the key.
	Update func(dst, old, delta []byte) (value []byte, keep bool, err error)
}

// NeedWholeRows makes each batch compute and write the whole value of every row that it changes.
func (s *State) NeedWholeRows() { s.Mergeable, s.Appends = false, false }

// Emit is a set of reasons for which a state's rows go to the stage behind it.
type Emit uint8

const (
	// EmitUpdates sends each key that a batch changed, with its new value.
	EmitUpdates Emit = 1 << iota
	// EmitCloses sends all rows of each window that closes, in order of time and key, with TaskContext.Final set. Batch T closes the
	// windows whose ends the watermark left by T-1 has reached, once T's own deltas are applied. A window that a batch writes
	// to after it closed, as a source that joined has held the watermark's sources back, closes again and is sent again.
	EmitCloses
	// EmitDeletes sends each key that a batch removed, with a nil value. It needs EmitUpdates.
	EmitDeletes
)

// Clock is what an operator's timers, or windows, go by.
type Clock uint8

const (
	ClockEvent Clock = iota // the watermark of the state's TimeSources that the batch before left
	ClockBatch              // the batch's clock
)

// NoWake is what Operator.Wake returns for a value that doesn't want to be woken.
const NoWake = txstate.NoTime

// WakeAtOnce is a timer in batch time that fires in the next batch. A run is not caught up while there is one.
const WakeAtOnce int64 = 0

// Operator works on the keys of one state with all that comes for them, and may want to be woken at times. What it does is a
// function of its arguments: it keeps nothing from call to call but buffers, and isn't used by two goroutines at once. It guards the
// functions of users that it calls: a panic of its own ends the process.
type Operator interface {
	// Key takes all that a batch brings for a key, in the order of tasks (sources by id, topic, partition; stages behind them)
	// and, within a task, in the order in which it was added: nothing, if the key is only woken. old is nil where the key is
	// absent. It returns the new value, or keep = false, which removes the key. A value that is kept must not want to be
	// woken at or before c.Now. The arguments may be used until it returns; value until the next call.
	Key(c *KeyContext, key, old []byte, deltas [][]byte) (value []byte, keep bool, err error)
	// Wake tells when a value wants to be woken, in nanoseconds; NoWake: never. It is a pure function.
	Wake(value []byte) int64
}

// Waiting is an Operator that holds results back until its clock advances. A bounded run reports them, or drains them.
type Waiting interface {
	// WaitsWith names what the operator holds back, in the singular; "" if it holds nothing back.
	WaitsWith() string
	// Waits returns how many of those a key's value holds, and the clock that releases the last of them.
	Waits(value []byte) (count, until int64, err error)
}

// Enumerating is an Operator whose current results follow from its state.
type Enumerating interface {
	// Results emits the current results of a key, as Key has emitted them. It changes nothing, and uses only Index and Emit
	// of c. value is nil if the exchange is IndexOnly.
	Results(c *KeyContext, key, value []byte) error
}

// KeyContext is an operator's view of its batch.
type KeyContext struct {
	Batch  *batch.Batch
	Legacy Legacy // the old behaviours that the batch reproduces
	Shard  int
	OnBad  OnBad
	// Now is the operator's clock: timers up to it are due. It is txstate.NoTime where there is no watermark yet.
	Now int64
	// Changes are the key's deltas if Exchange.Changes is set.
	Changes Changes
	// Index holds the key's ordered rows. An error of it fails the batch, and takes precedence over that of Key.
	Index *index.Index
	// Emit hands a row to Exchange.Next, with the key.
	Emit func(row []byte) error
	// EmitPair is the PairTask.Pair of Exchange.Next, with the key; nil if that is not a PairTask.
	EmitPair func(left, right []byte, time int64) error
	// Retract and RetractPair are Emit and EmitPair for Exchange.Retract. They are nil if there is no such task.
	Retract     func(row []byte) error
	RetractPair func(left, right []byte) error
	// Reject rejects a row.
	Reject func(r Rejected)
	// Warn reports a warning when the batch commits.
	Warn func(w Warning)
	// Row reads a row of Exchange.Output as the batches before have left it.
	Row func(key []byte) (row []byte, ok bool, err error)
	// Put and Delete write a row of Exchange.Output. They are applied in the order of shards, keys and calls. Both arguments are copied.
	Put    func(key, value []byte)
	Delete func(key []byte)
	// Sweep makes the batch call Key for each later key of the shard that has a row in Exchange.Output, even if it has no
	// deltas. It may be called once for each shard.
	Sweep func() error
	// State is as TaskContext.State. In a cluster, it can read only the rows whose home is the shard.
	State func(name string) state.Reader
	// WholeRows says that a row of Exchange.Output must not be a longlist.Ref.
	WholeRows bool
	// PutAs is Put for a row whose digest covers its short form, so that the digest does not depend on WholeRows. It
	// must be the batch's last write to the key.
	PutAs func(key, value, short []byte)
	// Extend applies deltas to a row of an Exchange.Output that has Lists. The digest covers the deltas. It returns the
	// new row, or may return nil if the state Appends. It must be the batch's only write to the key.
	Extend func(key []byte, deltas [][]byte) (row []byte, err error)
	// Grew reports bytes that are added to a value which the batch does not read. Now and then it calls size, and fails if
	// the value has become too large for memory. It may be nil.
	Grew func(added int, size func() (int, error)) error
	// Expire is Delete for the row of a session whose retention has ended: outside it may stay.
	Expire func(key []byte)
	// Node reads a further row of Exchange.State (see Nesting) as the batches before have left it. PutNode copies and
	// writes one; nil deletes it. What Node returns stays valid until the shard is finished.
	Node    func(key []byte) (row []byte, ok bool, err error)
	PutNode func(key, value []byte)
}

// RetractRow retracts the row that Exchange.Output had for a key before the batch, if there was one and anything takes
// retractions.
func (c *KeyContext) RetractRow(key []byte) error {
	if c.Retract == nil {
		return nil
	}
	row, ok, err := c.Row(key)
	if !ok {
		return err
	}
	return c.Retract(row)
}

// Persist is a partitionPersist: rows kept per task and applied to a state one task after the other, in
// source-partition order, then in the order of the stages before it and their shards, with the writes of earlier ones visible.
type Persist struct {
	Name   string
	Schema state.Schema
	Apply  func(ctx context.Context, b *batch.Batch, p batch.Partition, rows any, st ReadWriter) error
	// Before is the exchange ahead of which the rows are applied, so that it and those behind it may take what Next makes, and
	// read the state; nil: behind all exchanges. All the rows must come of stages before it.
	Before *Exchange
	// Next makes the tasks of the stage behind: one for each task whose rows made Apply emit something. What a task has for
	// other persists goes to later ones. nil if there is none.
	Next func() RowTask
}

// ReadWriter is a state under change by one batch. Reads see the batch's own writes.
type ReadWriter interface {
	state.Reader
	Set(key, value []byte)
	Delete(key []byte)
	// Emit hands a row to Persist.Next. It must not be changed any more.
	Emit(row any)
}
