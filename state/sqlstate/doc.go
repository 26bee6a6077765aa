// Package sqlstate keeps the rows of a state in a table of a SQL database, PostgreSQL, SQLite or one with a sqlsink.Dialect, too, for other programs to read. The table always
// equals the state at a committed batch: a batch's changes and how far the table has come are written in one transaction.
//
// Each field of the state's key, and each aggregate, is a column, and the key is the primary key. The table is made where there is none; one that is
// there is held against the state, and never changed: the error says which statements would make it fit.
//
// How far the table has come is a row of tridentd_sinks, beside the table, whose sink is called state:NAME:TABLE.
package sqlstate
