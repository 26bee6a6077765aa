package compute

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
)

// This file counts the reads of a batch: see Span.Reads. Each goroutine has a counter of its own.

// countingReader counts the keys that are read from a state.
type countingReader struct {
	rows  *view
	reads *int64
}

// Get implements state.Reader.
func (r countingReader) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	*r.reads++
	return r.rows.Get(ctx, key)
}

// Prefetch implements plan.Prefetcher.
func (r countingReader) Prefetch(keys [][]byte) {
	if p, ok := r.rows.base.(plan.Prefetcher); ok {
		p.Prefetch(keys)
	}
}

// readNode reads a row of the exchange's own state that belongs to no single key.
func (w *shardWorker) readNode(ctx context.Context, key []byte) ([]byte, bool, error) {
	w.reads++
	w.meter.Tick()
	return w.in.state.Get(ctx, key)
}

// takeReads returns the number of the worker's reads since the last call.
func (w *shardWorker) takeReads() int64 {
	n := w.reads
	w.reads = 0
	for _, x := range w.indexes.byName { // order: they are added up
		n += x.TakeReads()
	}
	return n
}

// takeReads returns the number of the batch's reads since the last call.
func (out *stateOutput) takeReads() int64 {
	n := out.reads
	out.reads = 0
	return n
}
