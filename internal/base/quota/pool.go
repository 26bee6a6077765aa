// Package quota is the memory budget that all readers of a process share.
//
// A [Reader] is a session or a request. Each of its buffers has an [Account], and reserves bytes before it grows. Nobody
// knows in advance what a query needs, so readers wait for memory while they hold some. That cannot deadlock, because a
// [Pool] has two parts. All readers draw on the shared part. One that finds no room there moves to the exclusive part,
// which serves one reader at a time, the longest waiting first. That reader never waits, and fails only if it
// outgrows the exclusive part. So whether a query fails does not depend on the other readers.
//
// A client that stops reading keeps its memory only while no other reader needs it: see [Reader.Stall].
package quota

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// Guaranteed is how many bytes a reader gets without waiting, even from a full pool. It is enough for a lookup or a
	// count. The limits on connections bound the total.
	Guaranteed = 128 << 10
	// modest is the size up to which a reader may also use the last quarter of the shared part.
	modest = 1 << 20
	// patience is for how long a client may stall while other readers wait for its memory.
	patience = 5 * time.Second
)

// Pool is a budget. It is safe for concurrent use.
type Pool struct {
	shared, exclusive int // the sizes of the parts

	mu      sync.Mutex       // guards the fields below, and those of the readers; no other lock is taken under it
	used    int              // the bytes in use in the shared part
	owner   *Reader          // the reader that has the exclusive part, or nil
	queue   []*request       // the waiting requests, sorted by Reader.ticket
	tickets int              // the number of tickets issued so far
	holders map[*Reader]bool // the readers that hold more than Guaranteed
}

// request is a reader's wait for more bytes.
type request struct {
	reader  *Reader
	more    int
	granted chan struct{}
}

// NewPool returns a budget of size bytes.
func NewPool(size int64) *Pool {
	quarter := int(min(size/4, math.MaxInt/8))
	return &Pool{shared: quarter, exclusive: 3 * quarter, holders: map[*Reader]bool{}}
}

// Size returns the bytes of both parts.
func (p *Pool) Size() int { return p.shared + p.exclusive }

// Usage returns the bytes that readers hold, and how many readers wait for more.
func (p *Pool) Usage() (held, waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	held = p.used
	if p.owner != nil {
		held += p.owner.held
	}
	return held, len(p.queue)
}

// admits reports whether a reader may hold held bytes if that brings the usage of the shared part to used bytes.
func (p *Pool) admits(used, held int) bool {
	switch {
	case held <= Guaranteed:
		return true
	case held <= modest:
		return used <= p.shared
	}
	return used <= p.shared/4*3
}

// grant gives a reader more bytes if it need not wait for them.
//
// REQUIRES: p.mu is held.
func (p *Pool) grant(r *Reader, more int) bool {
	if r != p.owner && !r.closed && !p.admits(p.used+more, r.held+more) {
		if p.owner != nil {
			return false
		}
		p.owner = r
		p.used -= r.held
	}
	p.add(r, more)
	return true
}

// REQUIRES: p.mu is held.
func (p *Pool) add(r *Reader, n int) {
	if r.closed {
		return
	}
	r.held += n
	if r != p.owner {
		p.used += n
	}
	if r.held > Guaranteed {
		p.holders[r] = true
	} else {
		delete(p.holders, r)
	}
}

// release takes bytes back from a reader.
//
// REQUIRES: p.mu is held.
func (p *Pool) release(r *Reader, n int) {
	p.add(r, -n)
	if r.held <= Guaranteed {
		r.ticket = 0
	}
	p.dispatch()
}

// dispatch frees the exclusive part if its owner no longer needs it, and grants the requests that fit.
//
// REQUIRES: p.mu is held.
func (p *Pool) dispatch() {
	if o := p.owner; o != nil && p.admits(p.used+o.held, o.held) {
		p.owner = nil
		p.used += o.held
	}
	var waiting []*request
	for _, q := range p.queue {
		if p.grant(q.reader, q.more) {
			close(q.granted)
		} else {
			waiting = append(waiting, q)
		}
	}
	p.queue = waiting
}

// await blocks until a reader has more bytes, or until ctx ends.
func (p *Pool) await(ctx context.Context, r *Reader, more int) error {
	p.mu.Lock()
	if p.grant(r, more) {
		p.mu.Unlock()
		return nil
	}
	q := &request{reader: r, more: more, granted: make(chan struct{})}
	p.enqueue(q)
	p.mu.Unlock()

	check := time.NewTicker(patience / 5) // clock: it only decides who is evicted
	defer check.Stop()
	for {
		select {
		case <-q.granted:
			return nil
		case <-ctx.Done():
			p.withdraw(q)
			return context.Cause(ctx)
		case <-check.C:
			for _, stalled := range p.inTheWay() {
				stalled.evict()
			}
		}
	}
}

// enqueue puts a request in the place that its reader has had since its first wait. Otherwise a reader that grows in small
// steps, some of which are granted, would never reach the front.
//
// REQUIRES: p.mu is held.
func (p *Pool) enqueue(q *request) {
	if q.reader.ticket == 0 {
		p.tickets++
		q.reader.ticket = p.tickets
	}
	at := len(p.queue)
	for at > 0 && p.queue[at-1].reader.ticket > q.reader.ticket {
		at--
	}
	p.queue = slices.Insert(p.queue, at, q)
}

// withdraw cancels a request, which may have been granted meanwhile.
func (p *Pool) withdraw(q *request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.queue, q); i >= 0 {
		p.queue = slices.Delete(p.queue, i, i+1)
	} else {
		p.release(q.reader, q.more)
	}
}

// inTheWay returns the stalled readers that must be evicted: the owner of the exclusive part, and the largest of the
// others until the rest holds at most a quarter of the shared part.
func (p *Pool) inTheWay() (all []*Reader) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var sharing []*Reader
	for r := range p.holders { // order: sorted below
		switch {
		case !r.hasStalled():
		case r == p.owner:
			all = append(all, r)
		default:
			sharing = append(sharing, r)
		}
	}
	slices.SortFunc(sharing, func(a, b *Reader) int { return cmp.Compare(a.held, b.held) })
	held := 0
	for _, r := range sharing {
		held += r.held
		if held > p.shared/4 {
			all = append(all, r)
		}
	}
	return all
}
