// Package outage tests that one failed server stops nothing. It has no code but its tests.
//
// TestOutage is a table. A row is a kind of server, and a cell is one fault of one server in a replicated set, injected
// while tridentd processes use that set in every way they can. Results must be exact, and each use must advance within
// 30 seconds of when a new client could. With -v the test logs those times.
//
// The test needs TRIDENTD_TEST_FULL=1. It runs all cells, or with -cells N that many short ones, chosen by the seed:
//
//	TRIDENTD_TEST_FULL=1 go test -v -timeout 0 -tags realkafka -run TestOutage/kafka ./internal/test/outage
package outage
