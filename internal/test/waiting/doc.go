// Package waiting tests the edits of stateful operators while rows wait in them, in Go, YAML and SQL. Each test deletes
// its input files as soon as they have been read, and compares the results with a model or with values worked out by
// hand.
package waiting
