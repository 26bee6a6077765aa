package codec

import "time"

// ChangeEvent is a change of one row of a database table, or a truncate of the table. Package connect/debezium decodes
// such events, and engine.Capture applies them to a table.
type ChangeEvent[V any] struct {
	Op ChangeOp
	// Before is the old row of an update, a delete or a tombstone. Databases often send only its key, or nothing.
	Before RowImage[V]
	// After is the new row of a snapshot, an insert or an update. Large values that have not changed may be missing.
	After RowImage[V]
	// KeyChange marks the delete and the insert that stand for an update of the primary key.
	KeyChange bool

	// Table is the table's name, qualified by its database and schema. A truncate deletes only the rows whose last
	// event had the same Table, or all rows if its own is empty. It leaves the rows of other servers, which Origin
	// identifies.
	Table string
	// BinlogFile and BinlogOffset are the number of MySQL's binlog file and the position in it; 0 if they are unknown.
	BinlogFile, BinlogOffset int64

	LSN        int64     // PostgreSQL's log sequence number; 0 if it is unknown
	CommitTime time.Time // zero if it is unknown

	// Origin is what the decoder knows beyond the fields above. A function that maps events should copy it.
	Origin ChangeOrigin `json:"-" trident:"-"`
}

// ChangeOrigin holds the details by which engine.Capture orders and checks an event. The zero value means unknown.
type ChangeOrigin struct {
	// Position is the event's server and its place in that server's commit order, in an encoding that is private to
	// tridentd.
	Position []byte
	// Unlogged names the columns of a delete's Before that may hold a filler instead of the row's value.
	Unlogged []string
	// Unverified marks a delete in which any value may be a default, because it has neither a schema nor a record key.
	Unverified bool
	// Unkeyed names the columns that are not in the record's key. It is set for an update without Before.
	Unkeyed []string
	// Flattened says that the event was only a row, so a tombstone may be the only sign of a delete.
	Flattened bool
	// Incremental marks a row of an incremental snapshot.
	Incremental bool
	// Marked says that the connector marks the last row of a snapshot. Otherwise only a change separates two snapshots.
	Marked bool
	// EndsSnapshot marks the last row that a snapshot has read from its table.
	EndsSnapshot bool
	// WholeSnapshots says that a new snapshot deletes the rows that it lacks, and PartialSnapshots that it keeps them.
	// Without either, such a row stops the run.
	WholeSnapshots, PartialSnapshots bool
	// OneServer says that the events of all topics are known to come from one database server.
	OneServer bool
	// Shards says that events with different names of servers are known to come from different servers.
	Shards bool
	// SharedKeys says that a key stands for the same row on all servers and in all database tables.
	SharedKeys bool
	// AcceptedRisks names the risks that do not stop the run, as debezium.Format.AcceptRisks takes them.
	AcceptedRisks []string
}

// RowImage is a row, or a part of one. The zero value stands for no row.
type RowImage[V any] struct {
	Valid bool
	Row   V
	// Missing names the columns that the event lacks. Their fields are zero.
	Missing []string
}

// ChangeOp is the operation of a ChangeEvent.
type ChangeOp string

// The operations.
const (
	OpSnapshot  ChangeOp = "snapshot" // a row as a snapshot has read it
	OpInsert    ChangeOp = "insert"
	OpUpdate    ChangeOp = "update"
	OpDelete    ChangeOp = "delete"
	OpTombstone ChangeOp = "tombstone" // follows a delete, and outlasts it in a compacted topic
	OpTruncate  ChangeOp = "truncate"
)
