package plan

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// State is a table in the store that one exchange writes.
type State struct {
	// Schema gives the state's name, its columns and its windows.
	Schema state.Schema
	// Settings are those of the operator whose own state this is. It is nil if the Schema describes them all.
	Settings OperatorSettings
	// RetractsByNullRule says that the operator could not retract its results after a change of Exchange.NullKeys.
	RetractsByNullRule bool
	// Untyped is set for the own state of an operator in YAML or SQL.
	Untyped Untyped

	// Update appends the new value of a key to dst, for a Fold. old is nil if the key is absent. If keep is false, the
	// key is removed.
	Update func(dst, old, delta []byte) (value []byte, keep bool, err error)
	// Overwrites says that Update ignores old, so a batch reads the old row only if it must retract it.
	Overwrites bool
	// Emit says which rows go to Exchange.Next. A Fold has it set if and only if it has a next stage. For a
	// Process.Output, the operator decides what to emit by it.
	Emit Emit

	// Clock closes the state's windows, or fires the timers of its operator.
	Clock Clock
	// TimeSources are the indices in Plan.Sources of the sources whose lowest watermark is the ClockEvent.
	TimeSources []int
	// Lags makes the operator's clock stay Lag behind that watermark, so that it remembers enough for late rows. That clock
	// is the state's cutoff: it never falls, whatever an edit does to Lag, and the rows before it must be rejected.
	Lags bool
	Lag  time.Duration
	// LookedUp are the TimeSources that reach the state only through the tables of as-of lookups. They hold its clock
	// back, but do not raise its idle sources.
	LookedUp []int
	// JoinSides has the IDs of the sources of each side, if the state is that of a join by time of append-only streams.
	JoinSides [2][]string
	// AsOf is nil unless the state holds the versions of a table or the rows of an as-of lookup.
	AsOf *AsOf
	// FollowsClock says that the operator's results must be those for the present time. A run is then not caught up while
	// one of its timers is overdue. It requires ClockBatch.
	FollowsClock bool
	// Polls says that the operator sets its timer for the next batch while it waits. A run treats that timer like those
	// of FollowsClock.
	Polls bool
	// HasTTL says that the operator's timers expire the rows of a table of change events. Other states leave that to a
	// companion with RoleTTL.
	HasTTL bool
	// UserTimers says that the user's functions set the operator's timers. They can be any distance apart, and can set
	// further timers without end. A run is not caught up while one of them is overdue.
	UserTimers bool
	// AwaitedSources are the IDs of the sources whose records can cancel the operator's timers in batch time. Its clock
	// stands while one of them catches up: see BatchClock.
	AwaitedSources []string
	// Reach is how long before the event time of a result the rows may lie that it is computed from, in nanoseconds. With
	// windows it counts from their start, and is 0 unless they only mark the times at which groups are complete.
	Reach int64
	// Delay is how far the watermark may have to pass the event time of a row until the operator releases it, in
	// nanoseconds. It is 0 for windows and sessions, whose size and Gap say that.
	Delay int64
	// Withholds says that the operator has no windows, but leaves out the results before KeyContext.Cutoff that missing
	// rows would make wrong.
	Withholds bool

	// The remaining fields describe the rows of an aggregate, whose values are cells (package aggcell).

	// Zero returns the cells of a group without records. It is nil if the values are not cells.
	Zero func() []byte
	// Mergeable makes batches write deltas as Pebble merge operands, without reading the rows. That requires aggcell.Merge
	// to be exactly associative, and the new value to be unused within the batch: nothing is emitted before a window
	// closes, and no later stage reads the state.
	Mergeable bool
	// Lists says that a cell holds the list of a collect, and that Update is aggcell.Merge.
	Lists bool
	// Appends lets batches append to long Lists without rewriting them. Like Mergeable, which takes precedence, it
	// requires the new value to be unused within the batch.
	Appends bool
	// Gap is the gap of session windows in nanoseconds, if the rows are those of sessions, and otherwise 0.
	Gap int64
	// AllowedLateness is that of its windows or sessions, in nanoseconds.
	AllowedLateness int64
	// HidesOpen says that a window gets its rows only in the batch that closes it. Until then, a companion holds them. For
	// a Fold, tasks announce the windows that get rows with empty deltas: see sliding.Announced.
	HidesOpen bool
	// Derived says that the cells are valid only together with a companion state, so rows cannot be imported.
	Derived bool
}

// BatchClock returns the ClockBatch of the state in a batch with the given timestamp and held clocks.
func (s *State) BatchClock(timestamp time.Time, held []batch.HeldClock) int64 {
	now := timestamp.UnixNano()
	for _, c := range held {
		if slices.Contains(s.AwaitedSources, c.Source) {
			now = min(now, c.Time)
		}
	}
	return now
}

// NeedWholeRows makes each batch compute and write the complete value of every row that it changes.
func (s *State) NeedWholeRows() { s.Mergeable, s.Appends = false, false }

// Emit is a set of reasons for which the rows of a state go to the next stage.
type Emit uint8

const (
	// EmitUpdates sends each key that a batch has changed, with its new value.
	EmitUpdates Emit = 1 << iota
	// EmitCloses sends all rows of each window that closes, in order of time and key, with TaskContext.Final set. Batch
	// T applies its own deltas, and then closes the windows whose ends the watermark of batch T-1 has reached. If a
	// batch writes to a closed window, which a newly added source can cause, the window closes and is sent again.
	EmitCloses
	// EmitDeletes sends each key that a batch has removed, with a nil value. It requires EmitUpdates.
	EmitDeletes
	// EmitOnTime gives each result of a window a TaskContext.Timing, and sends all rows of a window when it ends. A batch
	// sends each row at most once. It requires EmitUpdates and EmitCloses, and excludes Exchange.Retract.
	EmitOnTime
	// OmitEarly leaves out the updates of the windows that have not ended. It requires EmitOnTime.
	OmitEarly
)

// Clock is the kind of time that closes windows and fires timers.
type Clock uint8

const (
	// ClockEvent is event time: the watermark that the previous batch left for State.TimeSources.
	ClockEvent Clock = iota
	// ClockBatch is processing time: the batch timestamp.
	ClockBatch
	// ClockRead is batch.Batch.ReadThrough. It can go back, and its timers start no batch, so they must emit nothing.
	ClockRead
)

// Untyped says how a state depends on fields in which one number can occur as several kinds, such as 2 and 2.0.
type Untyped struct {
	// Keys names the key columns that are such fields.
	Keys []string
	// Hashes says that the state keeps the hashes of such a field.
	Hashes bool
	// FollowsMatching says that its rows may have passed a lookup or a join, whose keys can be such fields.
	FollowsMatching bool
}

// IsZero reports whether the state does not depend on such fields.
func (u Untyped) IsZero() bool { return len(u.Keys) == 0 && !u.Hashes && !u.FollowsMatching }
