// Package pool has a free list for buffers, a semaphore for goroutines, and a queue of parallel jobs.
package pool

import (
	"context"
	"sync"
)

// List is a free list. Unlike sync.Pool it survives garbage collections, so tasks keep their grown buffers.
type List[T any] struct {
	mu   sync.Mutex
	free []T
}

// Get takes a value from the list, if it has one.
func (p *List[T]) Get() (v T, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.free)
	if n == 0 {
		return v, false
	}
	v = p.free[n-1]
	clear(p.free[n-1:]) // the caller may never put it back
	p.free = p.free[:n-1]
	return v, true
}

// Put adds a value to the list.
func (p *List[T]) Put(v T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, v)
}

// Clear leaves all values to the garbage collector.
func (p *List[T]) Clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = nil
}

// Permits is a counting semaphore. Its capacity is the number of permits.
type Permits chan struct{}

// Acquire waits for a permit, or returns the cause of the context's end.
func (s Permits) Acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Release returns a permit.
func (s Permits) Release() { <-s }
