// Package waiting tests the edits of stateful operators while rows wait in them, in Go, YAML and SQL. The tests delete
// some or all input files once they have been read, and compare the results with a model or with values worked out by
// hand.
package waiting
