// Package executor tests package exec with pipelines that are built in Go or read from files. It has only tests.
//
// They are not beside that package, because go test would then compile everything between it and engine a second time.
package executor
