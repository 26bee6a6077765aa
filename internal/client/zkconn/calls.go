package zkconn

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
)

// call is one request.
type call struct {
	name  string // the name of the operation
	path  string // including the chroot
	right string // the permission that the request needs, and on which znode
	write bool
	size  int
}

type sessionKey struct{}

// InSession returns a context whose calls run in the session with this number, or fail with CodeZKExpired.
func InSession(ctx context.Context, number uint64) context.Context {
	return context.WithValue(ctx, sessionKey{}, number)
}

// full returns p with the chroot in front of it.
func (c *Conn) full(p string) string {
	if c.cfg.Chroot == "" {
		return p
	}
	if p == "/" {
		return c.cfg.Chroot
	}
	return c.cfg.Chroot + p
}

// do makes a call, and repeats it where that is safe, until CallTimeout passes or ctx ends.
func do[T any](ctx context.Context, c *Conn, op call, request func(*zk.Conn) (T, error)) (T, error) {
	var none T
	if err := checkPath(op.path); err != nil {
		return none, newError(batch.Permanent, batch.CodeConfiguration, fmt.Errorf("%s: %w", op.name, err))
	}
	if op.size > c.cfg.MaxBytes {
		return none, newError(batch.Permanent, batch.CodeZKTooLarge,
			fmt.Errorf("%s %s: the request has %d bytes, the limit is %d", op.name, op.path, op.size, c.cfg.MaxBytes))
	}
	limited, cancel := context.WithTimeout(ctx, c.cfg.CallTimeout)
	defer cancel()
	type result struct {
		value T
		err   error
	}
	for {
		g, err := c.connection(limited, ctx, op)
		if err != nil {
			return none, err
		}
		l := c.current()
		answer := make(chan result, 1)
		go func() {
			defer c.leave()
			defer c.watch()()
			value, err := request(g.zk)
			answer <- result{value, err}
		}()
		var r result
		select {
		case r = <-answer:
		case <-limited.Done():
			return none, c.tooLate(ctx, op, op.write)
		}
		if r.err == nil {
			return r.value, nil
		}
		again, err := c.classify(limited, op, g, l, r.err)
		if !again || limited.Err() != nil {
			return r.value, err
		}
	}
}

// connection waits for a connection and a free slot, and returns the client of the session. leave frees the slot when
// the library has answered, which may be after the caller has returned.
func (c *Conn) connection(limited, ctx context.Context, op call) (*generation, error) {
	select {
	case c.places <- struct{}{}:
	case <-limited.Done():
		return nil, c.tooLate(ctx, op, false)
	}
	for {
		g, changed, err := c.enter(ctx, op)
		if g != nil {
			return g, nil
		}
		if err == nil {
			select {
			case <-changed:
				continue
			case <-limited.Done():
				err = c.tooLate(ctx, op, false)
			}
		}
		<-c.places
		return nil, err
	}
}

// enter returns the connected client, or else a channel that is closed when the state changes.
func (c *Conn) enter(ctx context.Context, op call) (*generation, <-chan struct{}, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session.State == Closed {
		return nil, nil, newError(batch.Transient, batch.CodeUnavailable, fmt.Errorf("%s %s: %w", op.name, op.path, ErrClosed))
	}
	if want, ok := ctx.Value(sessionKey{}).(uint64); ok && (c.session.Number != want || c.session.State == Expired) {
		return nil, nil, newError(batch.Transient, batch.CodeZKExpired, fmt.Errorf("%s %s: the session that it belongs to has expired", op.name, op.path))
	}
	if c.session.State != Connected {
		return nil, c.changed, nil
	}
	c.wg.Add(1)
	return c.gen, nil, nil
}

// leave frees the slot that the method connection has taken for a call.
func (c *Conn) leave() {
	<-c.places
	c.wg.Done()
}

// tooLate returns the error of a call that has timed out. sent says that a write may have been applied.
func (c *Conn) tooLate(ctx context.Context, op call, sent bool) error {
	unknown := func(format string, args ...any) error {
		err := fmt.Errorf(format, args...)
		if sent {
			err = fmt.Errorf("%w: %w", err, ErrOutcomeUnknown)
		}
		return err
	}
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return unknown("%s %s: %w", op.name, op.path, context.Cause(ctx))
	}
	if e := c.wrong(); e != nil {
		e.Err = unknown("%s %s: %w", op.name, op.path, e.Err)
		return e
	}
	limit := rounded(c.cfg.CallTimeout)
	if ctx.Err() != nil {
		limit = "the time that was left"
	}
	code := batch.CodeZKNoAnswer
	if sent && c.answering() {
		code = batch.CodeZKOverloaded
	}
	return newError(batch.Transient, code, unknown("%s %s: no answer within %s", op.name, op.path, limit))
}

// answering reports whether the connected server has answered anything since the oldest pending request.
func (c *Conn) answering() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.line == nil {
		return false
	}
	_, answering := c.line.waiting()
	return answering
}

// watch closes the connection if a request has no reply within CallTimeout, so that the library abandons it too. The
// time restarts if the library moves the request to another connection.
func (c *Conn) watch() (stop func()) {
	var (
		mu   sync.Mutex
		done bool
		t    *time.Timer
		on   = c.current()
	)
	mu.Lock()
	defer mu.Unlock()
	t = time.AfterFunc(c.cfg.CallTimeout, func() {
		mu.Lock()
		defer mu.Unlock()
		now := c.current()
		switch {
		case done:
		case now != nil && now == on:
			c.breakLine(now)
		default:
			on = now
			t.Reset(c.cfg.CallTimeout)
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		done = true
		t.Stop()
	}
}

func (c *Conn) current() *line {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.line
}

// breakLine closes a connection on which a request has had no answer within CallTimeout.
func (c *Conn) breakLine(l *line) {
	f := &failure{code: batch.CodeZKNoAnswer, text: "a request had no answer within " + rounded(c.cfg.CallTimeout)}
	if _, answering := l.waiting(); answering {
		f.code = batch.CodeZKOverloaded
	}
	l.end(f)
}
