// Package downtime carries warnings about failed servers from the clients that notice them to a pipeline's status. The
// runtime therefore needs no client library to show them.
package downtime

import (
	"slices"
	"sync"
)

// Reporter watches a set of servers. It must be comparable.
type Reporter interface {
	// Warnings describes each failed server that a pipeline uses. It does no I/O.
	Warnings(pipeline string) []string
}

var reporters sync.Map // the keys are Reporters

// Register includes a reporter's warnings in those of this process, until the returned function is called.
func Register(r Reporter) (unregister func()) {
	reporters.Store(r, nil)
	return func() { reporters.Delete(r) }
}

// Warnings returns the distinct warnings of all reporters for a pipeline, sorted.
func Warnings(pipeline string) []string {
	var all []string
	for r := range reporters.Range {
		all = append(all, r.(Reporter).Warnings(pipeline)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
