// Package backlog tests that a backlog gives the results of live input. From a seed, it generates a chain of operators
// with branches, and input that is never late. It runs that input live, as one batch, and with random cuts, and varies
// the pace of the partitions, restarts, spilling and workers. The package has no code but its tests.
//
// The judge is a model on plain lists, which knows the records but nothing of batches or the ledger. Where the manual
// leaves an order open, all runs must agree with the live one. A key may differ only if its rows give a cause for
// that, and validate names the same cause.
//
// With the build tag realsql, it also generates chains of SQL views with the spellings that keep a bounded state. Their
// judge is PostgreSQL, which runs the plain equivalent of each view. No difference is excused there.
//
// README.md lists the options that the generators draw, and those that they do not.
//
//	go test ./internal/test/differential/backlog -seeds 1000 -timeout 1h    # many cases
//	go test ./internal/test/differential/backlog -first 1234 -seeds 1       # one case
package backlog
