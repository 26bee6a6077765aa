package quota

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// ErrMemory is wrapped by the error of a reader that would not fit in the budget even if it were the only one.
var ErrMemory = pgerror.New(pgerror.OutOfMemory, "memory that a reader may use")

// Account reserves the memory of one buffer. It is for one goroutine at a time. The zero value has no limit.
type Account struct {
	reader *Reader
	size   int
}

// Open returns an empty account of the context's reader.
func Open(ctx context.Context) Account { return Account{reader: ReaderOf(ctx)} }

// Size returns the bytes that are reserved.
func (a *Account) Size() int { return a.size }

// Reserve makes the reservation at least size bytes. It waits for other readers until ctx ends. what names the content
// of the buffer, for the error that wraps ErrMemory.
func (a *Account) Reserve(ctx context.Context, size int, what string) error {
	if a.TryReserve(size) {
		return nil
	}
	p, more := a.reader.pool, size-a.size
	if more > a.reader.Room() {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
			fmt.Errorf("with %s, the query needs more than the %d MiB of %w", what, p.exclusive>>20, ErrMemory),
			"select fewer or smaller values, close open cursors, or raise memory_limit")
	}
	if err := p.await(ctx, a.reader, more); err != nil {
		return err
	}
	a.size = size
	return nil
}

// Expect is like Reserve for an estimated size. An estimate that is too high does not make the reader fail. Expect
// takes at most half of what the reader could get, which is enough to make large readers take turns.
func (a *Account) Expect(ctx context.Context, size int) error {
	return a.Reserve(ctx, min(size, a.size/2+a.reader.Room()/2), "what it computes")
}

// TryReserve is Reserve, but returns false in place of waiting or failing.
func (a *Account) TryReserve(size int) bool {
	return a.growIf(size, func(p *Pool, more int) bool { return a.reader.held+more <= p.exclusive })
}

// ReserveSpare is TryReserve for a buffer that the reader can do without, for example by spilling. Such buffers get only
// the first half of the shared part.
func (a *Account) ReserveSpare(size int) bool {
	return a.growIf(size, func(p *Pool, more int) bool {
		if a.reader == p.owner {
			return a.reader.held+more <= p.shared/2
		}
		return p.used+more <= p.shared/2
	})
}

// growIf grows the reservation if that needs no waiting and is allowed. Pool.mu is held during the call of allowed.
func (a *Account) growIf(size int, allowed func(p *Pool, more int) bool) bool {
	if size <= a.size {
		return true
	}
	if a.reader != nil {
		p, more := a.reader.pool, size-a.size
		p.mu.Lock()
		defer p.mu.Unlock()
		if !allowed(p, more) || !p.grant(a.reader, more) {
			return false
		}
	}
	a.size = size
	return true
}

// Shrink makes the reservation at most size bytes.
func (a *Account) Shrink(size int) {
	if size >= a.size {
		return
	}
	if a.reader != nil {
		p := a.reader.pool
		p.mu.Lock()
		defer p.mu.Unlock()
		p.release(a.reader, a.size-size)
	}
	a.size = size
}

// Release returns all bytes. The account may be used again.
func (a *Account) Release() { a.Shrink(0) }
