package plan

import "github.com/tridentd/tridentd/txstate"

// Legacy names the behaviours of earlier semantics versions that a batch must reproduce, because it was recorded under
// such a version. The zero value is the current behaviour. Tasks find it in TaskContext.Legacy, and operators in
// KeyContext.Legacy. Code that computes a result tests these fields and never compares versions.
//
// To correct a result and still replay old batches exactly, add a field that names the old behaviour, set it in
// LegacyOf, and list the correction in docs/internals/format.md. See also Correction.
type Legacy struct {
	// Behaviours of version 1.

	// SplitsNumberKeys keeps 2 and 2.0 apart in untyped keys and in distinct.
	SplitsNumberKeys bool
	// LiteralCSV parses a CSV cell only exactly as it is written, and lets a sink without a list of fields lose the
	// columns that only some files have.
	LiteralCSV bool
	// EncodesHiddenFields writes Go struct fields that are tagged `json:"-"` to JSON sinks.
	EncodesHiddenFields bool
	// NullsEmptyOutput writes the empty keys, values and headers at the start of a task's sink output as null.
	NullsEmptyOutput bool
	// ClosesWindowsByShard lets each shard emit its own rows of closing windows. The windows of one key then leave in
	// the order of their shards, not of time.
	ClosesWindowsByShard bool
	// FoldsStateDigests hashes the writes to a state as one sequence. Later versions add up a hash of each shard,
	// which the slots of a cluster can compute independently.
	FoldsStateDigests bool
	// DigestsCauses includes the step label and the cause in the digests of rejected rows and dead letters.
	DigestsCauses bool
	// OneRowPerKey stores the whole value of each key in one row. It rules out chunks, segments and
	// appending to long lists.
	OneRowPerKey bool
	// UncombinedSessions sends each row of a session window as a delta of its own.
	UncombinedSessions bool

	// Behaviours of versions 1 and 2.

	// DigestsPrivateStates includes the timers and the private states of operators in the ledger entry.
	DigestsPrivateStates bool
	// FoldsSinkDigests hashes all output for a sink as one sequence. Later versions add up a hash of each task, which
	// the slots of a cluster can compute independently.
	FoldsSinkDigests bool
	// OmitsEmptyTotal gives an aggregate without groups no row while it has no input rows.
	OmitsEmptyTotal bool
	// BasicChangeEvents orders a database's change events by log position and time instead of by commit, and ignores
	// their old rows.
	BasicChangeEvents bool
	// ExpiresOnlyByWatermark ignores the gaps between a key's event times when it applies a TTL in event time.
	ExpiresOnlyByWatermark bool
	// SortsJoinRows stores the appended rows of an unbounded join by value instead of by arrival, unless both inputs
	// are append-only.
	SortsJoinRows bool
	// ReplacedOperators says that the batch may have run on operators that no longer exist, and whose stored rows have
	// been converted. They are not reproduced: a replay takes the digests that depend on them from the ledger.
	ReplacedOperators bool

	// Behaviours of versions 1 to 3.

	// IgnoresSQLTypes reads a column of a table in SQL like a field in YAML, and leaves all conversions to the queries.
	IgnoresSQLTypes bool
	// NullsLostColumns reads null for a column that change events have ceased to have, and does not note their columns.
	NullsLostColumns bool

	// Behaviours of versions 1 to 4.

	// IgnoresTombstoneKeys rejects a tombstone of a table in SQL whose primary key has fields of the record's value.
	IgnoresTombstoneKeys bool
	// RunsUnreadUpdates passes an update of a database's row through all steps, whichever columns it has changed. That
	// shows only in the count of filtered rows.
	RunsUnreadUpdates bool

	// Behaviours of versions 1 to 5.

	// MergesServers takes the change events of all database servers for those of one log.
	MergesServers bool
	// ForgetsSnapshots does not store which snapshots a table of change events has had.
	ForgetsSnapshots bool
	// IgnoresPartitionColumns reads no column from the directories NAME=VALUE in the path of a file.
	IgnoresPartitionColumns bool

	// Behaviours of versions 1 to 6.

	// KeepsFailedCalls keeps what the function of an agg.Combine has changed in place before it panicked. Under a TTL in
	// event time, it lets a value on which an aggregate's function fails connect the values before and after it, and
	// folds only the values that the row covers at the end of the batch.
	KeepsFailedCalls bool

	// Behaviours of versions 1 to 7.

	// OrdersByTask gives a key its rows in the order of the tasks that sent them, even where that differs from the order
	// of their source records.
	OrdersByTask bool
	// TablesIgnoreReaders lets an idle table hold back its as-of lookups, and trims its history by its own watermark
	// alone. It also lets a table raise an idle stream that looks it up.
	TablesIgnoreReaders bool
	// RejectsCombinedValues rejects the second argument of a failing agg.Combine, even if it stands for many records, and
	// even if the first lacks the stored value.
	RejectsCombinedValues bool
	// ListsOpenSessions keeps all open sessions of a key in its value, however many they are.
	ListsOpenSessions bool
	// DropsMatchedRows lets an interval join that emits no pairs drop a matched row at the end of the batch, even if its
	// condition can fail for a later pair.
	DropsMatchedRows bool

	// Behaviours of versions 1 to 8.

	// DefersTombstones gives a table with a history the tombstones of each block of records after the block's other
	// records.
	DefersTombstones bool
	// KeepsMovedTombstones lets a tombstone in a history also delete a version that follows it in the input.
	KeepsMovedTombstones bool
	// DedupsByLatestTime lets a dedup with a TTL in event time drop every row that is before its key's latest expiry,
	// however long before. It also forgets a key before it takes the rows that the same watermark has released.
	DedupsByLatestTime bool
	// OverDropsOrigins does not store the origins of the rows that wait in an OVER window. An updater in time order
	// then gets those with equal times by the window's key, and in the order of their arrival.
	OverDropsOrigins bool
	// RepeatsSessionStarts lets a late row in SQL extend an open session back to the start of a closed one, or beyond it.
	RepeatsSessionStarts bool
	// OmitsPages gives each key a row, so that the release that recorded the batch could still read the store.
	OmitsPages bool
	// OmitsSchemaSubjects looks up a schema ID without the subject, and so in the registry's default context.
	OmitsSchemaSubjects bool
	// ForgetsUnknownSchemas says that the ledger does not list the schema IDs that the registry did not know.
	ForgetsUnknownSchemas bool
}

// LegacyOf returns the behaviours of a semantics version.
func LegacyOf(version txstate.Semantics) Legacy {
	var l Legacy
	if Predates(version, txstate.SemanticsStableDigests) {
		l.SplitsNumberKeys = true
		l.LiteralCSV = true
		l.EncodesHiddenFields = true
		l.NullsEmptyOutput = true
		l.ClosesWindowsByShard = true
		l.FoldsStateDigests = true
		l.DigestsCauses = true
		l.OneRowPerKey = true
		l.UncombinedSessions = true
	}
	if Predates(version, txstate.Semantics3) {
		l.DigestsPrivateStates = true
		l.FoldsSinkDigests = true
		l.OmitsEmptyTotal = true
		l.BasicChangeEvents = true
		l.ExpiresOnlyByWatermark = true
		l.SortsJoinRows = true
		l.ReplacedOperators = true
	}
	if Predates(version, txstate.Semantics4) {
		l.IgnoresSQLTypes = true
		l.NullsLostColumns = true
	}
	if Predates(version, txstate.Semantics5) {
		l.IgnoresTombstoneKeys = true
		l.RunsUnreadUpdates = true
	}
	if Predates(version, txstate.Semantics6) {
		l.MergesServers = true
		l.ForgetsSnapshots = true
		l.IgnoresPartitionColumns = true
	}
	if Predates(version, txstate.Semantics7) {
		l.KeepsFailedCalls = true
	}
	if Predates(version, txstate.Semantics8) {
		l.OrdersByTask = true
		l.TablesIgnoreReaders = true
		l.RejectsCombinedValues = true
		l.ListsOpenSessions = true
		l.DropsMatchedRows = true
	}
	if Predates(version, txstate.Semantics9) {
		l.DefersTombstones = true
		l.KeepsMovedTombstones = true
		l.DedupsByLatestTime = true
		l.OverDropsOrigins = true
		l.RepeatsSessionStarts = true
		l.OmitsPages = true
		l.OmitsSchemaSubjects = true
		l.ForgetsUnknownSchemas = true
	}
	return l
}

// Predates reports whether version is earlier than other. As in txstate.Entry, zero stands for the current version.
// It is for decisions about a recorded batch as a whole, such as which corrections it lacks. Results depend on Legacy.
func Predates(version, other txstate.Semantics) bool {
	if version == 0 {
		version = txstate.CurrentSemantics
	}
	return version < other
}
