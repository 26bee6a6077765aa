// Package reuse keeps a connection between the calls of a function that would otherwise open a new connection each
// time.
//
// The pool travels in a context, because those calls go through public interfaces such as emitter.Surveyed.
package reuse

import (
	"context"
	"sync"
)

// Conn is a connection, or something that has one.
type Conn interface{ Close() }

// Pool has at most one idle connection for each key. The zero value keeps none. It is safe for concurrent use.
type Pool struct {
	mu   sync.Mutex   // never held during I/O, or while another lock is taken
	idle map[any]Conn // nil unless the pool is open
}

// Open makes a closed pool keep connections.
func (p *Pool) Open() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = map[any]Conn{}
}

// Close ends the idle connections. It does not wait for those in use, which Put ends.
func (p *Pool) Close() {
	p.mu.Lock()
	idle := p.idle
	p.idle = nil
	p.mu.Unlock()
	for _, c := range idle { // order: they are independent
		c.Close()
	}
}

// Take removes and returns the connection of a key, or returns nil. As in a context, each user has its own type of key.
func (p *Pool) Take(key any) Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.idle[key]
	delete(p.idle, key)
	return c
}

// Put keeps a connection, or else closes it.
func (p *Pool) Put(key any, c Conn) {
	p.mu.Lock()
	keep := p.idle != nil && p.idle[key] == nil
	if keep {
		p.idle[key] = c
	}
	p.mu.Unlock()
	if !keep {
		c.Close()
	}
}

type poolKey struct{}

// NewContext returns a context that carries a pool.
func NewContext(ctx context.Context, p *Pool) context.Context {
	return context.WithValue(ctx, poolKey{}, p)
}

// FromContext returns the pool of a context, or else one that keeps nothing.
func FromContext(ctx context.Context) *Pool {
	if p, ok := ctx.Value(poolKey{}).(*Pool); ok {
		return p
	}
	return new(Pool)
}
