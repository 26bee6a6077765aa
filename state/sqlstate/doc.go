// Package sqlstate copies a state's rows to a table in PostgreSQL, SQLite, or any database with a sqlsink.Dialect, for
// other programs to read. The table always equals the state at a committed batch, because a batch's changes and the
// progress are written in one transaction.
//
// Each key field and each aggregate is a column, and the key is the primary key. A missing table is created. An
// existing one is validated against the state and never altered; the error lists the statements that would make it fit.
//
// The progress is a row of tridentd_sinks, next to the table, with the sink name state:NAME:TABLE.
package sqlstate
