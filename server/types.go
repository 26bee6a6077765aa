package server

import "github.com/tridentd/tridentd/internal/server"

// Unknown is the value of an offset or a lag that is not known yet.
const Unknown = server.Unknown

// These types are the arguments and results of the methods of Client.
type (
	// Catalog describes a pipeline in SQL, and is empty for any other.
	// Fields: File, Relations, Operators.
	Catalog = server.Catalog
	// Cells are the values of a row, each as JSON.
	// Methods: Size.
	Cells = server.Cells
	// ClusterStatus is the state of a cluster as one worker knows it.
	// Fields: Worker, Master, Workers, Slots, MasterStatus.
	ClusterStatus = server.ClusterStatus
	// DatabaseStatus describes a database whose tables the pipeline replicates.
	// Fields: Name, Sources, Slot, Loading, CopiedRows, ExpectedRows, Suspended, Adopted, Warnings, Measured, LagBytes,
	// LagSeconds, RetainedBytes.
	DatabaseStatus = server.DatabaseStatus
	// DeadLetters are the newest dead letters, newest first.
	// Fields: Configured, Total, Rows.
	DeadLetters = server.DeadLetters
	// DeletedKeys is the result of a KeyDeletion.
	// Fields: Txid, Absent, Views.
	DeletedKeys = server.DeletedKeys
	// DiskUsage is the space that the store of one process takes.
	// Fields: StoreBytes, Bases, BaseBytes.
	DiskUsage = server.DiskUsage
	// ErrorStatus describes a failure.
	// Fields: Kind, Code, Message, Remedy, Txid, Since, Record.
	// Methods: Err.
	ErrorStatus = server.ErrorStatus
	// ExplainQuery selects one row, and bounds the search for its changes.
	// Fields: State, Keys, ID, From, Before, Limit, Timeout, Text.
	ExplainQuery = server.ExplainQuery
	// Explanation is the history of one row.
	// Fields: State, KeyColumns, Key, Columns, Txid, Current, Method, From, To, Total, Changes, Older, Begins,
	// SQLTypes.
	Explanation = server.Explanation
	// FailedView is a view that cannot be read, because its query fails on a row.
	// Fields: Name, Rows, Row, Cause.
	FailedView = server.FailedView
	// FileStatus describes the file of a running pipeline.
	// Fields: Path, Differs, Reloading, Error.
	// Methods: Warning.
	FileStatus = server.FileStatus
	// Finding is a doctor.Finding.
	// Fields: Level, Subject, Code, Text, Remedy.
	Finding = server.Finding
	// Header is a header of a record.
	// Fields: Key, Value.
	Header = server.Header
	// HotKey is a key that has a large fraction of an operator's recent rows.
	// Fields: Fraction, Key, Message.
	HotKey = server.HotKey
	// InFlight is a batch between its beginning and its commit.
	// Fields: Txid, Attempt, Phase.
	InFlight = server.InFlight
	// KeyDeletion is a request to delete keys from a state.
	// Fields: Keys, DryRun.
	KeyDeletion = server.KeyDeletion
	// KeyPart is one column of a HotKey.
	// Fields: Column, Value.
	KeyPart = server.KeyPart
	// LedgerCall summarizes the answers that a batch has recorded for one call.
	// Fields: Call, Keys, Bytes, Digest.
	LedgerCall = server.LedgerCall
	// LedgerEntry is a ledger entry as the API returns it.
	// Fields: Txid, Attempt, Epoch, Attempts, Time, Committed, Seed, Records, Bytes, Filtered, Rejected, Late, Future,
	// Dead, Ranges, Joined, Idle, Active, Watermarks, Drain, Advanced, HeldClocks, HeldWatermarks, Statics, States,
	// Sinks, Refusals, Calls, Chain, Reset, Imported, Migrated, Corrected, HeldSinks, ResetSinks, SkippedRecords,
	// DeletedKeys, SkippedOperators, Semantics, Build, Arch, Plan, Took.
	LedgerEntry = server.LedgerEntry
	// LedgerPartition names a partition.
	// Fields: Source, Topic, Partition.
	// Methods: String.
	LedgerPartition = server.LedgerPartition
	// LedgerPosition is the offset at which the pipeline began to read a partition.
	// Fields: Source, Topic, Partition, TopicID, Next.
	// Methods: String.
	LedgerPosition = server.LedgerPosition
	// LedgerRange is the range of offsets that a batch read from one partition.
	// Fields: Source, Topic, TopicID, Partition, Start, End, Records, Bytes, Digest, EventTime.
	LedgerRange = server.LedgerRange
	// LedgerRefusal is a row that the database of a sink or of an external state did not accept.
	// Fields: Sink, State, Key, Cause.
	LedgerRefusal = server.LedgerRefusal
	// LedgerSink describes the batch's output for one sink.
	// Fields: Sink, Records, Digest, Kept.
	LedgerSink = server.LedgerSink
	// LedgerState is what the batch did to one state.
	// Fields: State, Writes, Digest.
	LedgerState = server.LedgerState
	// LedgerStatic is one version of a static table.
	// Fields: Name, Rows, Digest.
	LedgerStatic = server.LedgerStatic
	// LedgerStatus describes the range of txids in the ledger, and its size.
	// Fields: First, Base, Bytes, HeldFor, ReplayFrom, ReplaySince.
	LedgerStatus = server.LedgerStatus
	// LedgerWatermark is the watermark of a source; null if it has none yet.
	// Fields: Source, Time.
	LedgerWatermark = server.LedgerWatermark
	// MirrorStatus is the status of a mirror of the committed positions.
	// Fields: Name, Txid, Pending, Written, Error, Failures.
	MirrorStatus = server.MirrorStatus
	// MirroredOffset is what a consumer group or ZooKeeper holds for a partition.
	// Fields: Next, Txid, By.
	MirroredOffset = server.MirroredOffset
	// Offsets compares the committed offsets with their mirrors.
	// Fields: Txid, Partitions, Databases, Errors.
	Offsets = server.Offsets
	// OperatorStats describes a source or an operator, with the stateless steps that follow it.
	// Fields: Kind, Name, Serves, Role, Owners, RowsIn, Retractions, RowsOut, Filtered, Rejected, Reads, States,
	// Writes, DiskBytes, Seconds, ProcessorSeconds, HotKey.
	OperatorStats = server.OperatorStats
	// PartitionOffsets are the offsets of one partition.
	// Fields: Source, Topic, Partition, Committed, Txid, End, LogEnd, Lag, Group, ZooKeeper, Error, EventTime.
	// Methods: String.
	PartitionOffsets = server.PartitionOffsets
	// PartitionStatus holds the offsets of one source partition.
	// Fields: Source, Topic, Partition, Committed, End, LogEnd, Lag, Oldest, Error, EventTime.
	PartitionStatus = server.PartitionStatus
	// PartitionTime is the progress of a partition in event time.
	// Fields: Latest, Idle, HoldsWatermark.
	PartitionTime = server.PartitionTime
	// Payload is the beginning of a record's key or value.
	// Fields: Text, Encoding, Bytes, Truncated.
	// Methods: Decode.
	Payload = server.Payload
	// PhaseSeconds is the time that the phases of a batch took.
	// Fields: Plan, Read, Process, Commit.
	PhaseSeconds = server.PhaseSeconds
	// Position is the committed position of one partition.
	// Fields: Source, Topic, Partition, Next, Txid, Identity, LeaderEpoch.
	// Methods: Saved.
	Position = server.Position
	// Positions are the committed positions of a pipeline.
	// Fields: Pipeline, Txid, Epoch, Positions.
	Positions = server.Positions
	// PostgresStatus describes the sessions of PostgreSQL's clients.
	PostgresStatus = server.PostgresStatus
	// QueryCall is one call of a query.
	// Fields: Name, Args, Texts, AtLeast.
	QueryCall = server.QueryCall
	// QueryInfo describes a query.
	// Fields: Name, Params, Columns, States.
	QueryInfo = server.QueryInfo
	// Reclaimed is the result of Client.Reclaim.
	// Fields: Bytes, Base.
	Reclaimed = server.Reclaimed
	// Record is a source record.
	// Fields: Source, Topic, Partition, Offset, Timestamp, Key, Value, Headers.
	// Methods: String, Size.
	Record = server.Record
	// RejectedRow is a rejected row or a dead letter.
	// Fields: Txid, Kind, Step, Cause, Stage, Source, Topic, Partition, Offset, Timestamp, Key, Value, Headers.
	// Methods: String, Size.
	RejectedRow = server.RejectedRow
	// RejectedStatus counts the rejected rows of one cause.
	// Fields: Kind, Step, Count, DeadLetters, Cause, Location, Remedy.
	RejectedStatus = server.RejectedStatus
	// Relation is a table, a view or a sink.
	// Fields: Name, Kind, Line, Connector, Query, Columns, Reads, Stored, Unreadable, Remedy.
	Relation = server.Relation
	// RelationColumn is a column with its type in SQL.
	// Fields: Name, Type, PrimaryKey.
	RelationColumn = server.RelationColumn
	// RelationOperator is an operator or an index, with the relations that need it.
	// Fields: Name, Role, States, Serves.
	RelationOperator = server.RelationOperator
	// Reload is the result of a reload.
	// Fields: Txid, Changes, Stalled.
	Reload = server.Reload
	// RowChange is what one batch did to a row.
	// Fields: Txid, Committed, Op, Before, After, Ranges.
	RowChange = server.RowChange
	// RowID is the encoded key of a row.
	// Methods: MarshalText, UnmarshalText.
	RowID = server.RowID
	// RowWriter receives the result of a query.
	// Methods: Begin, Row.
	RowWriter = server.RowWriter
	// SQLQuery is an ad hoc query.
	// Fields: Text, AtLeast, Timeout, MaxRows.
	SQLQuery = server.SQLQuery
	// Savepoint describes a savepoint.
	// Fields: Name, Txid, Created, Bytes, Chain, Reason.
	Savepoint = server.Savepoint
	// SavepointStatus is the status of a pipeline's scheduled savepoints.
	// Fields: Place, Name, Txid, Bytes, Seconds, Covered, Made, Failures, Error.
	SavepointStatus = server.SavepointStatus
	// Savepoints lists the savepoints in a location, newest first.
	// Fields: Location, Savepoints, Error.
	Savepoints = server.Savepoints
	// SinkStatus describes the output of one sink up to the last committed batch.
	// Fields: Name, Target, Txid, Records, Waiting, WaitingSince.
	SinkStatus = server.SinkStatus
	// SlotStatus is the state of one slot of a cluster.
	// Fields: Slot, Worker, Phase, Applied, Restored, Total.
	SlotStatus = server.SlotStatus
	// SlowWork is a batch or a fill that takes long.
	// Fields: Txid, Seconds, Step, Operator, Examined, Emitted, SpilledBytes, Message.
	SlowWork = server.SlowWork
	// SourceTime is the progress of a source in event time.
	// Fields: Source, Watermark, Lateness, Idle, HeldBy, HeldBack, Notice, Stall.
	SourceTime = server.SourceTime
	// Stall says why a watermark does not rise, and what helps.
	// Fields: Cause, Partition, NeedsAttention, Message, Remedy.
	Stall = server.Stall
	// Status is the current status of a pipeline.
	// Fields: Pipeline, Version, PID, Data, Listen, Started, Uptime, Role, Cluster, Ready, Reasons, Stopping, Held,
	// Paused, File, Epoch, Committed, CommittedAt, InFlight, Partitions, EventTimes, Databases, Drift, Mirrors, Sinks,
	// Savepoints, Postgres, Ledger, Rejected, Warnings, FailedViews, ImpairedViews, Histories, Slow, LastError,
	// Failing, BatchSeconds.
	Status = server.Status
	// TableComparison says how a stored table differs from the database's.
	// Fields: Source, Txid, Equal, Missing, Extra, Changed, Examples.
	TableComparison = server.TableComparison
	// ViewHistory says from when a view or a state counts its input as the pipeline is written.
	// Fields: Name, Kind, Txid, Since.
	ViewHistory = server.ViewHistory
	// ViewStatus is the status that a view or a sink has in tridentd.views.
	// Fields: Name, Status, Cause.
	ViewStatus = server.ViewStatus
	// Wait describes the windows, sessions, rows or timers that one step holds back.
	// Fields: Views, Sinks, Step, Item, Count, Future, Partial, WaitsFor, Source, HeldBy, Watermark, Due, Exact,
	// Error, Message.
	Wait = server.Wait
	// Waits lists the results that wait after a batch, in the order in which their steps run.
	// Fields: Txid, Waits.
	Waits = server.Waits
)
