// Package pgsource reads tables of a PostgreSQL database by logical replication. It implements the interfaces of
// package receiver, for PostgreSQL 14 to 18. docs/reference/postgres.md describes it for users.
//
// A session is one call of Receiver.Run. It takes these steps, each in a file of its own:
//
//   - server.go checks that the server can be read without harm, and that it still has the log that we have followed.
//   - review.go checks the definitions of the tables, which catalog.go reads. faults.go says whether they can be
//     published and read, and gaps.go whether something has changed their rows without sending changes. Where only the
//     stream can tell, suspicions.go waits for it. types.go and meaning.go compare the declared types with the
//     database's. differences.go refuses what would give readers other rows than the database does.
//   - slot.go and publication.go create what is missing. The store records their name first.
//   - load.go copies the tables that need it, from the snapshot of a temporary slot. copy.go reads the rows of one,
//     in the pieces of copy_pieces.go, and gives way to DDL.
//   - stream.go decodes the slot's changes, which routes.go and labels.go compare with the definitions. Next to it,
//     feedback.go confirms what is durable, watch.go repeats the review, and sync.go serves Sync with stamp.go.
//     reconnect.go ends a stream that has started before a table's copy.
//
// schema_changes.go describes what differs under follow_schema, and ranges.go the resync of a partition.
//
// idle.go replaces these steps while the pipeline reads no table.
//
// check.go makes the same checks for the command doctor, and schema.go describes a database for the command init.
// schema_watcher.go keeps such a description current for followed views, with probe.go and inventory.go.
//
// Whatever calls for a new copy of a table ends the session. The next one suspends the table (suspend.go), and a
// second receiver copies it in the background (fork.go). A session itself copies only what all batches wait for.
package pgsource
