package sinkport

import "context"

// Maintainer is a sink whose Commit ends with work that no row waits for, such as compaction.
type Maintainer interface {
	// TakeOverMaintenance makes Commit leave that work to the function that it returns. Each call of the function does a
	// limited amount, and logs any failure. Call it only after a successful Commit, or after it has returned true.
	TakeOverMaintenance() (maintain func(context.Context) (hasMore bool))
}
