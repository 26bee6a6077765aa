// Package cdc keeps a table that follows the change events of a database table.
//
// The events of one row key arrive in order, except that a restarted connector repeats some. Events of different keys
// arrive in any order, because they are in different partitions. The table therefore goes by their positions, which
// package debezium orders:
//
//   - An event that precedes the last one applied to its key is a duplicate.
//   - A truncate deletes the rows of its table that it does not precede, and makes that table's events before it
//     obsolete. One that names no table applies to all.
//   - A new snapshot deletes the older rows that it lacks, keeps them, or stops the run: see debezium.Snapshots.
//   - Each database server has its own log. Its positions and truncates do not concern the rows of another.
//   - The delete of a key change passes the old row to the insert with the same position, which may lack unchanged
//     values. If that insert comes first, it waits, and the later events of its key wait after it.
//   - Within a transaction, a key can have several rows: see overlap.
//
// # Exchanges
//
// The result is that of applying a batch's events one by one, in task order. A [Sender] sends each event to the shard of
// its row key, where the table's operator applies it. Three exchanges before that one handle what involves several
// keys. They have no work unless the batch calls for it.
//
//   - The log has a single key, and gets the positions of events without their rows. It follows each partition's
//     progress, tells a key which of its events are repeated, and broadcasts truncates, the ends of snapshots and
//     the start of a new log.
//   - The fetch collects the keys that take part in key changes, each with its row and all its events in the batch.
//   - The mover has a single key. It applies the events of those keys in order, because a row can pass through any
//     number of keys in one batch, and sends each key's outcome to the table.
//
// A table with a history, or with a condition that removes rows, needs more than the rows that users see. Its operator
// keeps a private mirror of the database's table, and feeds an ordinary table in one more exchange.
//
// A table without a key has exchanges and states of its own: see [InstallKeyless].
//
// # Stored layout
//
// Besides its rows, a table has the three states of [Schemas].
//
//   - The positions have a keyState for each row key, and a header for each shard. The header holds the shard's copy of
//     the horizon, and a keyState that stands for those of all rows that have none. The rows of a snapshot share their
//     position, so each of them costs one stored key, not two.
//   - The log has one value: its timer, the start of each server's log, the lanes, and the latest snapshots.
//   - The moves have one value, with a copy of the horizon and the bounds of the expiry queue. Their nodes are the halves
//     of key changes, by LSN, and the elements of that queue.
package cdc
