package sinkport

// LossWatcher is the ability of a sink to notice, between batches too, that its destination has lost committed output.
type LossWatcher interface {
	// Loss returns a permanent error if output is known to be lost. It does no I/O, and any goroutine may call it.
	Loss() error
}
