// Package plan defines the compiled form of a pipeline, which package engine (Go) and package spec (YAML) produce and
// package internal/runtime/exec runs.
//
// A plan has one Task per source partition: the whole chain of steps from decoding to the map-side combine, fused by
// the compiler. A task outputs combined deltas by key for each exchange that it feeds. Only bytes pass between stages.
// The deltas of all tasks of a batch are merged per shard, in key order and, for equal keys, in source-partition order.
// They then update a state or feed a later stage. Nothing in a plan depends on the number of cores.
package plan

import (
	"context"
	"encoding/json"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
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

// Plan is a compiled pipeline. It is immutable once its front end has finished it.
type Plan struct {
	Name string
	// Text is a canonical description of the Computation. The ledger records its hash with each batch, so its wording
	// must not change. It leaves out comments and the RunSettings.
	Text string
	// Definition describes the same part by part, so that a change to the pipeline can be located. It may be nil; call
	// Define for a complete one.
	Definition *Definition
	// Lines describe the plan to users, one line for each source, step, exchange and state. The command validate prints
	// them.
	Lines []string
	// Report holds further remarks and warnings for users.
	Report Report

	Computation
	RunSettings

	// Choices are the decisions of a store that the plan has been compiled with.
	Choices Choices
	// Compiler implements Compile. It may be nil if no choice can affect the plan.
	Compiler Compiler
	// Deriver lets a migration fill states from other states. It is nil for a pipeline in Go.
	Deriver Deriver
}

// Computation is the part of a plan that determines its results.
type Computation struct {
	// Sources are sorted by ID.
	Sources []*Source
	// Statics are the tables that tasks look up in memory.
	Statics []*Static
	// Exchanges run in this order. Each receives deltas only from the sources and from earlier exchanges.
	Exchanges []*Exchange
	// Persists are the states that a Go function updates directly.
	Persists []*Persist
	// Sinks are sorted by name.
	Sinks []*Sink

	// Steps holds the policies for bad records that override those of the sources. See SetStepPolicies.
	Steps StepPolicies
	// Dead configures dead letters. It is nil if no source or step has the policy DeadLetter.
	Dead *DeadLetters
	// RejectedRetention is how long the state _rejected keeps a row. Zero means indefinitely. See SetRejectedRetention.
	RejectedRetention time.Duration

	// Queries are the named queries that clients can call with arguments, sorted by name.
	Queries []*Query
	// Streams returns the streams that clients can read by name, sorted. It may be nil.
	Streams func() []*Stream
	// SQLColumns holds the declared columns of each table and view of a pipeline in SQL, by the name of its state.
	SQLColumns map[string][]SQLColumn

	// Corrections lists the corrections of earlier releases' results that can affect this plan. See Correct.
	Corrections []Correction
	// Copies has an element for each operator that receives retractions. It may be empty if all need their copies.
	Copies []Copy
	// Logical is the encoded relational plan, which the store keeps for Deriver.Copies. It is nil unless a copy is
	// optional.
	Logical json.RawMessage
}

// RunSettings say how and where a plan runs. They are not part of Plan.Text, and they can change between runs: the
// results of a recorded batch do not depend on them.
type RunSettings struct {
	// Batch limits the size and the number of batches.
	Batch Limits
	// Transactions lists the groups of sources whose batches must end at a database's commits.
	Transactions []*Transactions
	// Memory is the memory limit in bytes. Zero leaves it to the options of the run.
	Memory int64

	// Ledger says how much history of committed batches is kept.
	Ledger Ledger
	// Savepoints schedules automatic savepoints.
	Savepoints Savepoints
	// ExternalStates lists the states that are also written to external stores, sorted by name.
	ExternalStates []*ExternalState

	// Coordination is the service that records the leader's progress, or nil.
	Coordination *Coordination
	// Journal is the server that holds the store. If it is nil, the data directory is the only copy.
	Journal *Journal
	// Cluster spreads the work over several processes. If it is nil, one process runs the pipeline.
	Cluster *Cluster

	// Migration is the migration that the pipeline declares, or nil.
	Migration *Migration
	// SpellMigration formats a migration as a declaration in the pipeline's language, for error messages. It may be nil.
	SpellMigration func(*Migration) string
}

// Sum is the hash of Text, by which the store and the ledger know the plan.
func (p *Plan) Sum() uint64 { return xxhash.Sum64String(p.Text) }

// Coordination is a coordination service (ZooKeeper) that records the leader's progress and may elect the leader. It is not
// part of Plan.Text, because no result depends on it.
type Coordination struct {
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
	case p.Coordination != nil:
		return p.Coordination.Lock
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
	// Results is set only in a plan from Plan.Derive. The records are the current results of that exchange.
	Results *Exchange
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
