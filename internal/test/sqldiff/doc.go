// Package sqldiff compares pipelines in SQL with PostgreSQL. From a seed, its test generates queries, changes to their
// tables, batch boundaries and restarts, and requires each view, and a sink of the first, to hold PostgreSQL's rows after
// every commit. A query that is refused fails the test.
// With rows that make expressions fail, it also requires a view to fail when the query must, and to recover.
// The package has no code but its tests.
//
//	go test -tags realsql ./internal/test/sqldiff -run Generated -seeds 2000 -timeout 2h    # many cases, of ten queries each
//	go test -tags realsql ./internal/test/sqldiff -run Generated -first 1234 -seeds 1       # one case
//	go test -tags realsql ./internal/test/sqldiff -run Logic -v -logic '/dir/select*.test'  # files of sqllogictest
//	go test -tags realsql ./internal/test/sqldiff -run MovingBounds -seeds 500              # the clock and subqueries as bounds
//	go test -tags realsql ./internal/test/sqldiff -run Reloads -seeds 100                   # edits of a running pipeline, and kills
//
// TestEditedEqualsNew needs no server. It compares a pipeline after random edits with a new store:
//
//	TRIDENTD_TEST_SEEDS=1,2000 go test -tags realsql ./internal/test/sqldiff -run EditedEqualsNew -timeout 0
package sqldiff
