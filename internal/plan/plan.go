// Package plan defines the compiled form of a pipeline, which package engine (Go) and package spec (YAML) produce and
// package internal/exec runs.
//
// A plan has one Task per source partition: the whole chain of steps from decoding to the map-side combine, fused by
// the compiler. A task outputs combined deltas by key for each exchange that it feeds. Only bytes pass between stages.
// The deltas of all tasks of a batch are merged per shard, in key order and, for equal keys, in source-partition order.
// They then update a state or feed a later stage. Nothing in a plan depends on the number of cores.
package plan

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// DefaultShards is the number of shards of a pipeline's key space, fixed when it is first run.
const DefaultShards = 256

// OnBad is what happens to a record that can't be decoded or whose function fails.
type OnBad uint8

const (
	Stop       OnBad = iota // the pipeline stops with the record's place and the cause
	Skip                    // the record goes to the local state _rejected, in the same commit
	DeadLetter              // the record goes to the target of Plan.Dead, like all other rejected rows of the source
)

// String is the policy's name in pipelines' files.
func (p OnBad) String() string { return [...]string{"stop", "skip", "dead_letter"}[p] }

// Plan is a compiled pipeline.
type Plan struct {
	Name string
	// Text is a canonical description of everything that decides the results: sources, steps, states. Its hash is
	// the plan's hash in the ledger. Limits and comments are no part of it.
	Text string
	// Definition is the same by its parts; nil if the author of the plan doesn't tell. See Define.
	Definition *Definition
	// Lines describe the plan for people: one line per source, step, exchange and state (validate prints them).
	Lines  []string
	Report Report

	Sources   []*Source   // by ID
	Exchanges []*Exchange // an exchange is fed by sources and by exchanges before it only
	Persists  []*Persist
	Sinks     []*Sink    // by name
	Outside   []*Outside // by state
	// Steps are the policies that override those of sources and stages: see SetStepPolicies.
	Steps StepPolicies
	// Dead is what becomes of records under the policy DeadLetter; nil if no source or step has it.
	Dead *DeadLetters
	// RejectedRetention is how long the state _rejected keeps a row; 0: indefinitely. See SetRejectedRetention.
	RejectedRetention time.Duration

	Statics []*Static
	Queries []*Query // by name

	Batch Limits

	Ledger     Ledger
	Memory     int64 // limit of a run, in bytes; 0: the run's own. No part of Plan.Text.
	Savepoints Savepoints

	// Keeper is where the master keeps its record besides the store; nil: nowhere.
	Keeper  *Keeper
	Journal *Journal // nil: the data directory is the only copy of the store
	Cluster *Cluster // nil: one process runs the pipeline

	// Corrections are those that can affect the plan: see Correct.
	Corrections []Correction
	// Initial compiles the pipeline for a store that keeps the initial semantics. It is nil if that gives the same plan.
	Initial func(Stored) (*Plan, error)
	// Derive returns a plan that computes the given states from other states, or nil if they need the sources. Each
	// source of that plan is named after a state, and its records are that state's stored keys and values. It may be nil.
	Derive func(states []string) *Plan
	// KeepsInitial makes new batches follow the initial semantics: see UnderInitialSemantics.
	KeepsInitial bool
}

// Sum is the hash of Text, by which the store and the ledger know the plan.
func (p *Plan) Sum() uint64 { return xxhash.Sum64String(p.Text) }

// Keeper is a coordination service (ZooKeeper) that records the leader's progress and may elect the leader. It is not
// part of Plan.Text, because no result depends on it.
type Keeper struct {
	Describe string // in one line, without secrets
	// Record returns the mirror that maintains the progress record. It does no I/O. If the mirror is a txstate.Gate,
	// batches commit only while the gate is open.
	Record func(env Env) (txstate.Mirror, error)
	// Lock creates the lock, under whose lease the mirror works. If nil, any process that holds the data directory may
	// run.
	Lock func(env Env) (txstate.Lock, error)
	// Check asks the servers.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

// Journal is a server outside that holds the store and the lock. It is no part of Plan.Text.
type Journal struct {
	// Open does no I/O.
	Open  func(env Env) (txstate.Journal, error)
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

// NewLock returns the constructor of the pipeline's lock, or nil if any process that holds the data directory may run.
func (p *Plan) NewLock() func(Env) (txstate.Lock, error) {
	switch {
	case p.Journal != nil:
		return func(env Env) (txstate.Lock, error) { return p.Journal.Open(env) }
	case p.Keeper != nil:
		return p.Keeper.Lock
	}
	return nil
}

// Ledger says what is kept of committed batches. It is no part of Plan.Text.
type Ledger struct {
	// Changes keeps each batch's write sets beside its entry, so that a replay that comes out different can name key and
	// both values.
	Changes bool
	// Entries are trimmed by whichever bound is met first, never above what a savepoint needs.
	MaxAge     time.Duration // of commit time; 0: DefaultLedgerAge, negative: none
	MaxBytes   int64         // on disk; 0: DefaultLedgerBytes, negative: none
	MaxBatches int64         // 0: none
	// Beyond these nothing is kept for savepoints either.
	HeldAge   time.Duration // 0: no bound
	HeldBytes int64         // of the whole ledger; 0: no bound
}

// Defaults of Ledger.
const (
	DefaultLedgerAge   = 7 * 24 * time.Hour
	DefaultLedgerBytes = 2 << 30
)

// Savepoints says where and when savepoints are made by themselves. It is no part of Plan.Text.
type Savepoints struct {
	To    string        // an absolute directory path or a bucket's URL; empty: no savepoints are made
	Every time.Duration // 0: DefaultSavepointEvery
	Keep  int           // of those made by schedule; 0: DefaultSavepointKeep
}

// Defaults of Savepoints.
const (
	DefaultSavepointEvery = time.Hour
	DefaultSavepointKeep  = 24
)

// Limits are the settings of batching. Zero values stand for the defaults.
type Limits struct {
	MaxRecords int64 // per source partition and batch; 0: adaptive, at most DefaultMaxRecords
	MaxBytes   int64 // raw bytes of all that is in flight; 0: DefaultMaxBytes
	MaxPending int   // batches in flight; 0: DefaultMaxPending
	Interval   time.Duration
	Timeout    time.Duration // of one attempt, after which it counts as a transient failure; 0: none
	Retry      Retry
}

// Defaults of Limits.
const (
	DefaultMaxRecords = 200_000
	DefaultMaxBytes   = 64 << 20
	DefaultMaxPending = 4
)

// DefaultRetention is for how long of batch time a window's rows are kept after it has closed.
const DefaultRetention = 7 * 24 * time.Hour

// Retry is the policy for transient failures.
type Retry struct {
	Min, Max time.Duration // backoff; 0: 100 ms and 30 s
	Attempts int           // per txid; 0: for ever
	For      time.Duration // per txid, since its first failure; 0: for ever
}

// Source is one source and the chain of steps that begins at it.
type Source struct {
	ID string
	// Framing is what the source is opened with. Code that supplies its own records (the test kit) must match it.
	Framing emitter.Framing
	Open    func(env Env) (emitter.Emitter, error)
	NewTask func() Task
	Fields  Fields
	OnBad   OnBad
	// LoadFirst: other sources wait until this one has been read to the end that it has when it is first opened.
	LoadFirst bool
	Time      *EventTime // nil: the source has no event time
	// Parallel bounds how many of its partitions are worked on at once; 0: as many as there are procs. No result depends on it.
	Parallel int
	// Mirror creates the mirror of the source's committed positions; nil if there is none. It does no I/O.
	Mirror func(env Env) (txstate.Mirror, error)
	// Mirrored names what Mirror writes, for example a topic's offsets in a group: two sources that wrote the same
	// would write over each other.
	Mirrored []string
	// Exporter creates a txstate.Exporting that writes the source's positions on request to the named consumer group,
	// or to the source's own if the name is empty. It is nil if the source has no such destination.
	Exporter func(env Env, place string) (txstate.Mirror, error)
	// Survey asks the source's servers without opening it; nil: it can't be asked.
	Survey func(ctx context.Context, env Env, q emitter.SurveyQuery) ([]emitter.Survey, error)
	// Resend sends records to the source's topics: see emitter.Resending; nil: nothing can be sent there.
	Resend func(ctx context.Context, env Env, records []emitter.Resent) (int, error)
	// Check asks the source's servers how they are; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

// Env is what a source is opened with.
type Env = emitter.Env

// EventTime is a source's rule for the watermark.
type EventTime struct {
	Lateness time.Duration
	Idle     time.Duration // 0: DefaultIdle
	Future   time.Duration // a time further than this ahead of the batch timestamp is rejected; 0: DefaultFuture
}

// Defaults of EventTime.
const (
	DefaultIdle   = time.Minute
	DefaultFuture = time.Hour
)

// Task runs the chain of one source partition (or, in a later stage, of one shard), for one batch at a time. A
// task isn't used by two goroutines at once; it keeps its buffers from batch to batch.
type Task interface {
	// Begin starts a batch. Whatever an earlier batch left is dropped.
	Begin(tc *TaskContext) error
	// Process takes the next records, in offset order.
	Process(c *batch.Chunk) error
	// End completes tc.Out.
	End() error
}

// StageTask is the Task of a later stage: it takes the merged rows of one shard in key order.
type StageTask interface {
	Begin(tc *TaskContext) error
	// Row takes one key with its merged delta (batch aggregates), its value (states, as State.Emit says) or a row that an
	// Operator emitted for it.
	Row(key, value []byte) error
	End() error
}

// RowTask is the task of a stage behind a Persist.
type RowTask interface {
	Begin(tc *TaskContext) error
	// Row takes what Persist.Apply emitted, in order.
	Row(row any) error
	End() error
}

// TaskContext is a task's view of its batch.
type TaskContext struct {
	Batch     *batch.Batch
	Semantics txstate.Semantics // of the batch; zero in a query, which stands for the current version
	Partition batch.Partition   // zero in later stages
	Shard     int               // in later stages
	// Final says, in later stages, that the next rows are those of windows that have just closed (EmitCloses).
	Final bool
	// State returns a state as the exchanges, and the persists placed between them, that stand before have left it in this
	// batch. It is nil in the source stage. The state must exist and not be Mergeable. A Reader isn't used by two goroutines
	// at once.
	State  func(name string) state.Reader
	OnBad  OnBad // of the source or stage: see Policy
	Steps  StepPolicies
	Future time.Duration
	// Careful asks the task to guard each user function by itself, so that a panic is a bad record of that step.
	// Without it, the task may let panics through: the executor runs it again, careful.
	Careful bool
	// Watermarks holds, by index in Plan.Sources, what the batch before left; txstate.NoTime where there is none.
	Watermarks []int64
	// Statics holds, by index in Plan.Statics, what Static.Build returned.
	Statics []any

	// EventTime is the largest event time seen in this partition, in nanoseconds; the task raises it.
	EventTime int64
	// Out[i] receives the deltas for exchange i. Entries for exchanges that the task doesn't feed stay empty.
	Out []*Deltas
	// Persist[i] receives the rows for Plan.Persists[i], as that expects them; nil for none.
	Persist []any
	// Sinks[i] receives the output for Plan.Sinks[i]; nil for none.
	Sinks []*sink.Buffer
	// Refused is nil unless a database has refused rows of the batch. The task then passes it each record for
	// Plan.Sinks[i], in order, and rejects a refused one as a bad record instead of adding it to Sinks[i].
	Refused func(i int, r *sink.Record) (cause string, refused bool)
	// Rejected holds the rejected rows, in offset order.
	Rejected []Rejected
	// Filtered counts the rows that filters dropped. The task adds to it.
	Filtered int64
	// Peeked are the rows that a task's peeks show, in the order in which they came to them.
	Peeked []Peeked
	// Warnings are those that the task has passed to Warn.
	Warnings []Warning
	// Trace, if not nil, makes the task record what each step emits. A task that cannot trace leaves it empty.
	Trace *Trace
}

// RejectKind says why a row was rejected.
type RejectKind string

const (
	RejectBad    RejectKind = deadletter.Bad
	RejectLate   RejectKind = deadletter.Late
	RejectFuture RejectKind = deadletter.Future
)

// Rejected is a rejected row. Key and Value are copies of the source record's. In later stages, Key is the row's key as
// text, Value is the row as JSON if it was repartitioned, and there is no Timestamp.
type Rejected struct {
	Kind      RejectKind
	Offset    int64
	Timestamp int64
	Key       []byte
	Value     []byte
	Headers   []batch.Header // of a source record under the policy DeadLetter; copied
	Step      string
	Cause     string
	Remedy    string // the setting that would let the row pass, if there is one; it is reported but not stored
	// From is, in later stages, the record that the row comes from; nil where it stands for several.
	From *Origin
}

// Origin is where a record was read.
type Origin struct {
	Partition batch.Partition
	Offset    int64
}

// Peek is a place in a plan of which rows are shown to people. It is no part of Plan.Text, and no result depends on it.
type Peek struct {
	Stream string
	N      int // counts the stream's peeks, from 1
	Rows   int // the most of each batch that are shown; a task needs to give no more
}

// Peeked is a row that has come to a peek. It refers to nothing of the task that gives it.
type Peeked struct {
	Peek      *Peek
	Partition batch.Partition // in later stages, as Rejected: the stage's name and the shard
	Offset    int64           // of the record that the row comes from; in later stages, the row's number in its shard
	Fields    []any           // names and values by turns
}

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
	// Index is a state for the operator's own use, whose keys need not be the exchange's; nil: none.
	Index *State
	// Next makes the tasks of the stage behind the exchange; nil if there is none.
	Next func() StageTask
	// InOrder brings nothing together: each task that has deltas is followed by one of the stage behind, whose Shard is its number
	// among these, and which takes them one by one as they were added. It is for stages that only wait for a state. There is no State.
	InOrder bool
	// Reads names the state in which the stage behind an InOrder exchange looks up the keys of its deltas.
	Reads string
	// FormatKey writes an encoded key for people, in errors.
	FormatKey func(key []byte) string
	// Parallel bounds how many shards are worked on at once; 0: as many as there are procs. No result depends on it.
	Parallel int
}

// State is a state that an exchange updates.
type State struct {
	Schema state.Schema
	// Mergeable states are written as merge operands, without reading. That requires agg.Merge to be exactly
	// associative and the new value to be unused within the batch: nothing is emitted before a window closes, and no
	// later stage reads the state.
	Mergeable bool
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
	// Update appends the new value to dst. old is nil where the key is absent. keep = false removes the key.
	Update func(dst, old, delta []byte) (value []byte, keep bool, err error)
}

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

// KeyContext is an operator's view of its batch.
type KeyContext struct {
	Batch     *batch.Batch
	Semantics txstate.Semantics // of the batch
	Shard     int
	OnBad     OnBad
	// Now is the operator's clock: timers up to it are due. It is txstate.NoTime where there is no watermark yet.
	Now int64
	// Emit hands a row to Exchange.Next, with the key.
	Emit func(row []byte) error
	// EmitPair is the PairTask.Pair of Exchange.Next, with the key; nil if that is not a PairTask.
	EmitPair func(left, right []byte, time int64) error
	// Reject rejects a row.
	Reject func(r Rejected)
	// Row reads a row of Exchange.Output as the batches before have left it.
	Row func(key []byte) (row []byte, ok bool, err error)
	// Put and Delete write a row of Exchange.Output. They are applied in the order of shards, keys and calls. Both arguments are copied.
	Put    func(key, value []byte)
	Delete func(key []byte)
	// Expire is Delete for the row of a session whose retention has ended: outside it may stay.
	Expire func(key []byte)
	// Node reads a row of Exchange.Index as the batches before have left it. PutNode copies and writes one; nil deletes it.
	Node    func(key []byte) (row []byte, ok bool, err error)
	PutNode func(key, value []byte)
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

// Sink is a target outside that takes rows. It is no part of the definition of any state.
type Sink struct {
	Name string
	// Describe names the target in one line, without addresses and secrets.
	Describe string
	// AtLeastOnce says that Open makes a sink.Repeating.
	AtLeastOnce bool
	// KeepsEmpty exempts the sink from the initial semantics' fault of writing empty values as null. It is set for
	// encodings that no batch of that version has used.
	KeepsEmpty bool
	// Open returns the sink for one run. It does no I/O.
	Open func(env Env) (sink.Sink, error)
	// Check asks the target how it is; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
	// Transactions asks for those that the target's servers hold for the pipeline; nil, or if it returns nil: they hold none.
	Transactions func() (sink.Transactions, error)
}

// Outside is a state whose rows are copied to an external store for other programs to read. The pipeline reads the
// local rows. It is not part of Plan.Text, because no result depends on it.
type Outside struct {
	Schema state.Schema // of a state of the plan that isn't Mergeable
	// Describe names the place in one line, without addresses and secrets.
	Describe string
	// Expires: rows of windows in time whose retention has ended go outside, too. Otherwise they stay there.
	Expires bool
	// Open returns the table for one run. It does no I/O.
	Open func(env Env) (sink.Table, error)
	// Check asks the store how it is; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

// DeadLetters configures the handling of records that a source or step with the policy DeadLetter rejects. The plan has
// a sink named DeadLettersSink, to which no task sends anything. Its output is the batch's dead letters, ordered by
// source partition, then by later stage and shard.
type DeadLetters struct {
	// Encode makes the target's record of a letter; r comes empty. It is a pure function.
	Encode func(l *deadletter.Letter, r *sink.Record) error
	// Read passes on what the target holds of the pipeline, in the order in which it lies there; nil: it can't be read.
	Read  func(ctx context.Context, env Env, yield func(*deadletter.Letter) error) error
	Limit DeadLimit
}

// DeadLettersSink is the name of the sink that takes dead letters.
const DeadLettersSink = deadletter.Sink

// DeadLimit is how many bad records may become dead letters before the pipeline stops: what is met first counts. Late records, and those
// of the future, don't.
type DeadLimit struct {
	Count int64   // within Within; 0: any number
	Share float64 // of the records read within Within, once there are more than DeadShareFrom; 0: any share
	// Within is how far back of the batch's clock is looked.
	Within time.Duration
}

// Defaults of DeadLimit, and how many dead letters within DeadLimit.Within are never too large a share.
const (
	DefaultDeadCount  = 1000
	DefaultDeadShare  = 0.01
	DefaultDeadWithin = time.Hour
	DeadShareFrom     = 10
)

// WithDefaults fills in what isn't set: Count and Share where neither is, and Within.
func (l DeadLimit) WithDefaults() DeadLimit {
	if l.Count == 0 && l.Share == 0 {
		l.Count, l.Share = DefaultDeadCount, DefaultDeadShare
	}
	if l.Within == 0 {
		l.Within = DefaultDeadWithin
	}
	return l
}

// Definition is the part of the limit that decides what the store keeps, in one line.
func (l DeadLimit) Definition() string { return "counted within " + l.Within.String() }

// String is the limit for people: "1000 or 1% within 1h0m0s".
func (l DeadLimit) String() string {
	var parts []string
	if l.Count > 0 {
		parts = append(parts, strconv.FormatInt(l.Count, 10))
	}
	if l.Share > 0 {
		parts = append(parts, Percent(l.Share))
	}
	return strings.Join(parts, " or ") + " within " + l.Within.String()
}

// Percent writes a share of 1 in percent.
func Percent(share float64) string { return strconv.FormatFloat(share*100, 'g', 3, 64) + "%" }

// ReadWriter is a state under change by one batch. Reads see the batch's own writes.
type ReadWriter interface {
	state.Reader
	Set(key, value []byte)
	Delete(key []byte)
	// Emit hands a row to Persist.Next. It must not be changed any more.
	Emit(row any)
}

// Static is a table that is read whole when the pipeline starts and copied into the store.
type Static struct {
	Name   string
	Fields Fields
	Open   func(env Env) (emitter.Emitter, error)
	// Check asks the table's source how it is; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
	// Build makes the table that tasks find in TaskContext.Statics. The records may be kept.
	Build func(parts []StaticPart) (any, error)
}

// StaticPart is the content of one partition of a static table's source.
type StaticPart struct {
	Partition batch.Partition
	Chunk     batch.Chunk
}
