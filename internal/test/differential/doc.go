// Package differential compares both front ends with SQLite. From a seed, its test generates one pipeline in YAML, in
// Go and in SQL, with input, batch boundaries and a crash, and requires equal results after every commit. The Go
// pipeline also gets one of the operators that YAML does not have. The package has no code but its tests.
// Package backlog checks that the results do not depend on those batch boundaries.
//
//	go test ./internal/test/differential -seeds 20000 -timeout 2h    # many cases
//	go test ./internal/test/differential -first 1234 -seeds 1        # one case
//	go test ./internal/test/differential -release PATH               # also convert the stores of that tridentd
package differential
