package quota

import (
	"context"
	"io"
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// Reader is a session or a request. It is safe for concurrent use. A nil Reader has no limit.
type Reader struct {
	pool         *Pool
	evict        func()
	stalledSince atomic.Pointer[time.Time]

	// Pool.mu guards these.
	held   int
	ticket int // its place in the queue; 0 until it waits, and again once it holds little
	closed bool
}

type readerKey struct{}

// NewReader returns a reader that holds nothing, and a context that has it. evict must disconnect the reader's client. It
// may be called repeatedly, from any goroutine, and must not block. It may be nil for a reader that never calls Stall.
func (p *Pool) NewReader(ctx context.Context, evict func()) (context.Context, *Reader) {
	r := &Reader{pool: p, evict: evict}
	return context.WithValue(ctx, readerKey{}, r), r
}

// Enter returns ctx if it has a reader, and otherwise a context with a new one.
func (p *Pool) Enter(ctx context.Context) context.Context {
	if ReaderOf(ctx) == nil {
		ctx, _ = p.NewReader(ctx, nil)
	}
	return ctx
}

// ReaderOf returns the reader of a context, or nil.
func ReaderOf(ctx context.Context) *Reader {
	r, _ := ctx.Value(readerKey{}).(*Reader)
	return r
}

// Stall notes that the reader begins to wait for its client. If it still does after five seconds, and other readers
// wait for its memory, it is evicted.
func (r *Reader) Stall() {
	if r != nil {
		r.stalledSince.Store(new(time.Now())) // clock: it only decides who is evicted
	}
}

// Resume notes that the reader no longer waits for its client.
func (r *Reader) Resume() {
	if r != nil {
		r.stalledSince.Store(nil)
	}
}

func (r *Reader) hasStalled() bool {
	since := r.stalledSince.Load()
	return since != nil && time.Since(*since) >= patience // clock: it only decides who is evicted
}

// Write writes to the reader's client. It does so in pieces, so that a slow client does not count as stalled.
func (r *Reader) Write(client io.Writer, b []byte) (written int, _ error) {
	const pieceBytes = 64 << 10
	defer r.Resume()
	for piece := range slices.Chunk(b, pieceBytes) {
		r.Stall()
		n, err := client.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Crowded reports whether other readers hold so much that this one should prefer small buffers to speed.
func (r *Reader) Crowded() bool {
	if r == nil {
		return false
	}
	p := r.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	others := p.used
	if r != p.owner {
		others -= r.held
	}
	return others > p.shared/4
}

// Room returns how many more bytes the reader can get by waiting.
func (r *Reader) Room() int {
	if r == nil {
		return math.MaxInt
	}
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	return r.pool.exclusive - r.held
}

// Close releases all accounts of the reader. They count nothing afterwards.
func (r *Reader) Close() {
	if r == nil {
		return
	}
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	r.pool.add(r, -r.held)
	r.closed = true
	r.pool.dispatch()
}
