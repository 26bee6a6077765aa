package plan

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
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

	// Revision orders this version of the pipeline among others.
	Revision Revision
	// Migration is the migration that the pipeline declares, or nil.
	Migration *Migration
	// AutoMigration makes a start of a pipeline in SQL apply the changes that need no decision, as a reload does.
	AutoMigration bool
	// MaxStaleness is the staleness from which reads fail, unless the reader sets another; 0 for none.
	MaxStaleness time.Duration
	// ViewTimeouts say when a view is suspended.
	ViewTimeouts ViewTimeouts
	// Declared has a digest of the value of each setting in a pipeline file, by its path, such as "ledger.kafka" or
	// "sources.orders". A reload compares them. It is nil for a pipeline in Go.
	Declared map[string]uint64
	// SpellMigration formats a migration as a declaration in the pipeline's language, for error messages. It may be
	// nil.
	SpellMigration func(*Migration) string
	// Caller is the command or the program that uses the plan. Only messages depend on it.
	Caller phrase.Caller
}

// Limits bound the size, the number and the duration of batches.
type Limits struct {
	// MaxRecords limits the records of one source partition in one batch. If it is zero, the limit adapts to the load,
	// up to DefaultMaxRecords.
	MaxRecords int64
	// MaxBytes limits the raw bytes of all batches in flight. Zero means DefaultMaxBytes.
	MaxBytes int64
	// MaxPending limits the number of batches in flight. Zero means DefaultMaxPending.
	MaxPending int
	// Interval is the least time between the starts of two batches.
	Interval time.Duration
	// Timeout limits one attempt at a batch, which then counts as a transient failure. Zero means no limit.
	Timeout time.Duration
	// Retry is the policy for transient failures.
	Retry Retry
}

// Defaults of Limits.
const (
	DefaultMaxRecords = 200_000
	DefaultMaxBytes   = 64 << 20
	DefaultMaxPending = 4
)

// Retry says how often and for how long a batch is retried after transient failures.
type Retry struct {
	// Min and Max bound the backoff. Zero means 100 ms and 30 s.
	Min, Max time.Duration
	// Attempts limits the attempts at one batch. Zero means no limit.
	Attempts int
	// For limits the time since the batch first failed. Zero means no limit.
	For time.Duration
}

// Ledger says how much history of committed batches the store keeps. Entries are trimmed when they exceed MaxAge,
// MaxBytes or MaxBatches, unless a savepoint still needs them.
type Ledger struct {
	// Changes keeps each batch's writes with its entry, so that a replay that differs can name the key and both values.
	Changes bool
	// MaxAge limits the time since an entry was committed. Zero means DefaultLedgerAge, and a negative value no limit.
	MaxAge time.Duration
	// MaxBytes limits the size on disk. Zero means DefaultLedgerBytes, and a negative value no limit.
	MaxBytes int64
	// MaxBatches limits the number of entries. Zero means no limit.
	MaxBatches int64
	// HeldAge is the age at which an entry is trimmed even if a savepoint needs it. Zero means no limit.
	HeldAge time.Duration
	// HeldBytes is the size of the ledger at which the same happens. Zero means no limit.
	HeldBytes int64
}

// Defaults of Ledger.
const (
	DefaultLedgerAge   = 7 * 24 * time.Hour
	DefaultLedgerBytes = 2 << 30
)

// WithDefaults returns the settings with the default for each limit that is zero and has one.
func (l Ledger) WithDefaults() Ledger {
	if l.MaxAge == 0 {
		l.MaxAge = DefaultLedgerAge
	}
	if l.MaxBytes == 0 {
		l.MaxBytes = DefaultLedgerBytes
	}
	return l
}

// Savepoints says where and when savepoints are taken automatically.
type Savepoints struct {
	// To is an absolute directory path or the URL of a bucket. If it is empty, none are taken.
	To string
	// Every is the interval between them. Zero means DefaultSavepointEvery.
	Every time.Duration
	// Keep is how many of the automatic savepoints are kept. Zero means DefaultSavepointKeep.
	Keep int
}

// Defaults of Savepoints.
const (
	DefaultSavepointEvery = time.Hour
	DefaultSavepointKeep  = 24
)

// Transactions groups the sources that carry the change events of one database. Batches end at that database's commits,
// so that no state shows half a transaction.
type Transactions struct {
	// Commits is the ID of the source that reads Debezium's transaction topic.
	Commits string
	// Sources holds the settings of each source of change events, by its ID.
	Sources map[string]*debezium.Transactions
}

// TransactionsState names the state that lists the latest database transactions that batches have applied.
const TransactionsState = "_transactions"
