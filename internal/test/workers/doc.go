// Package workers tests package cluster through the Go API, with all workers in the test's process. It has only tests.
//
// They are not beside that package, because go test would then compile everything between it and engine a second time.
package workers
