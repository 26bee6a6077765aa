// Package values tests how values enter and leave SQL. Rows with awkward values of each type start in PostgreSQL, pass
// through a real producer or one of our sinks, and must be equal when they are back in PostgreSQL.
//
// A table without a primary key must have the database's counts after each step of RecordKeyless.java.
//
// The output of Debezium and DuckDB is recorded in testdata. With TRIDENTD_TEST_FULL=1, the tests also run Debezium
// itself. After a change to the rows, record again. That needs Java, Maven, and Python with the package duckdb:
//
//	go test -tags realsql ./internal/test/values -run TestRecord -record
package values
