package debezium

// Op is the operation of a change event from a database. The numbers are stored.
type Op uint8

// The operations.
const (
	OpSnapshot Op = iota + 1 // a row as a snapshot has read it
	OpInsert
	OpUpdate
	OpDelete
	OpTombstone // the record without a value that follows a delete, and outlasts it in a compacted topic
	OpTruncate
)

// String returns the operation's name in lower case.
func (o Op) String() string {
	return [...]string{"", "snapshot", "insert", "update", "delete", "tombstone", "truncate"}[o]
}

// Sets reports whether an event with this operation has a new row.
func (o Op) Sets() bool { return o == OpSnapshot || o == OpInsert || o == OpUpdate }
