package plan

import (
	"time"

	"github.com/tridentd/tridentd/internal/format/debezium"
)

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

// Retry is the policy for transient failures.
type Retry struct {
	Min, Max time.Duration // backoff; 0: 100 ms and 30 s
	Attempts int           // per txid; 0: for ever
	For      time.Duration // per txid, since its first failure; 0: for ever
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

// Transactions are the sources of one database whose batches end at its commits. They decide only which ranges a batch
// has, so they are no part of Plan.Text.
type Transactions struct {
	Commits string                            // the source that reads the transaction topic
	Sources map[string]*debezium.Transactions // of change events, by ID
}

// TransactionsState is the state that lists the latest source transactions that batches have applied.
const TransactionsState = "_transactions"
