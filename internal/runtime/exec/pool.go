package exec

import (
	"context"
	"sync"
)

// pool is a free list. Unlike sync.Pool it survives garbage collections, so tasks keep their grown buffers.
type pool[T any] struct {
	mu   sync.Mutex
	free []T
}

// get takes a value from the list, if it has one.
func (p *pool[T]) get() (v T, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.free)
	if n == 0 {
		return v, false
	}
	v, p.free = p.free[n-1], p.free[:n-1]
	return v, true
}

// put adds a value to the list.
func (p *pool[T]) put(v T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, v)
}

// clear leaves all values to the garbage collector.
func (p *pool[T]) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = nil
}

// slots is a counting semaphore. Its capacity is the number of permits.
type slots chan struct{}

// acquire waits for a permit, or returns the cause of the context's end.
func (s slots) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// release returns a permit.
func (s slots) release() { <-s }
