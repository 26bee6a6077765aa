// Package sqlsink writes a pipeline's output to a table in PostgreSQL, SQLite, or any database with a [Dialect]. A
// batch's rows and the sink's progress are written in one transaction, so the table receives each batch atomically and
// exactly once. The sinks of a pipeline that have the same connection share that transaction.
//
// The progress (pipeline, sink, txid, epoch and chain) is a row of tridentd_sinks, next to the output table. It is
// updated only if it still holds what this process last read or wrote, which fences a former leader. If the outcome of
// a COMMIT is unknown, a claim terminates that transaction if it is still open, waits for it to end, and reads the row.
//
// On PostgreSQL, the rows are sent before the commit, in a transaction that holds an advisory lock on the sink's name.
// A claim terminates any backend that holds this lock. SQLite has no server that could do so. There the rows are
// written and rolled back as a check, then written again with the progress at commit. A process that is paused at that
// moment locks the database until it resumes or exits.
package sqlsink
