package sqldb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/delay"
)

// The kernel of a frozen server still acknowledges packets, so TCP keepalives do not detect it. A deadline cannot tell
// it from a healthy server that runs a long statement. The difference is that a healthy server answers new clients. So
// when connections have been waiting and the server has sent nothing on any of them, a probe opens a new one. If that
// gets no answer either, all connections to the server are closed, and their users see an error that names it.

const (
	// livenessTick is the interval at which the traffic of a server is checked.
	livenessTick = time.Second
	// probeAfter is for how long connections wait for a silent server before it is probed.
	probeAfter = 3 * time.Second
	// refuseFor is for how long new connections fail at once after a failed probe. database/sql hides the error of a
	// pooled connection and opens another, which would delay the report by another timeout.
	refuseFor = pollWait + time.Second
)

// liveness opens connections, and closes those whose server has stopped answering.
type liveness struct {
	connect pgconn.DialFunc
	timeout time.Duration // of a probe

	mu        sync.Mutex
	endpoints map[string]*endpoint // by address; each has a goroutine that runs watch
	failedAt  map[string]time.Time // by address: when a probe last failed
}

// endpoint is one address of a server.
type endpoint struct {
	network, address string

	waiting atomic.Int64  // the number of reads and writes in progress
	reads   atomic.Uint64 // the number of reads that have returned data

	inspecting sync.Mutex // limits the inspections of backends to one connection

	sockets []*socket          // the open ones; guarded by liveness.mu
	stop    context.CancelFunc // ends watch
}

// newLiveness returns a liveness whose probes wait for timeout, but at least for connectTimeout. Users set a short one
// to reach the next host sooner, and a brief stall must not end their long statements.
func newLiveness(connect pgconn.DialFunc, timeout time.Duration) *liveness {
	timeout = max(timeout, connectTimeout)
	return &liveness{
		connect: connect, timeout: timeout, endpoints: map[string]*endpoint{}, failedAt: map[string]time.Time{},
	}
}

// dial is a pgconn.DialFunc that returns a *socket.
func (l *liveness) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if l.hasJustFailed(address) {
		return nil, stoppedAnswering(address)
	}
	conn, err := l.connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.endpoints[address]
	if e == nil {
		watching, stop := context.WithCancel(context.Background())
		e = &endpoint{network: network, address: address, stop: stop}
		l.endpoints[address] = e
		go l.watch(watching, e)
	}
	s := &socket{Conn: conn, owner: l, endpoint: e}
	e.sockets = append(e.sockets, s)
	return s, nil
}

func (l *liveness) hasJustFailed(address string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.failedAt[address]) < refuseFor
}

func stoppedAnswering(address string) error {
	return fmt.Errorf("the server at %s has stopped answering", address)
}

// watch checks an endpoint until ctx ends.
func (l *liveness) watch(ctx context.Context, e *endpoint) {
	var silence time.Duration
	for {
		reads := e.reads.Load()
		if delay.Sleep(ctx, livenessTick) != nil {
			return
		}
		l.superviseBackends(ctx, e)
		silence += livenessTick
		if e.waiting.Load() == 0 || e.reads.Load() != reads {
			silence = 0
		}
		if silence < probeAfter {
			continue
		}
		silence = 0
		if isNoAnswer(l.probe(ctx, e)) && ctx.Err() == nil && e.reads.Load() == reads {
			l.fail(e)
		}
	}
}

// remove forgets a socket, and its endpoint if that has no other.
func (l *liveness) remove(s *socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := s.endpoint
	e.sockets = slices.DeleteFunc(e.sockets, func(other *socket) bool { return other == s })
	if len(e.sockets) == 0 {
		e.stop()
		delete(l.endpoints, e.address)
	}
}

// probe asks the server whether it supports GSSAPI encryption, and waits for any answer. That needs no login and no free
// connection slot. Unlike an abandoned request for TLS, it leaves no error in the server's log.
func (l *liveness) probe(ctx context.Context, e *endpoint) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	conn, err := l.connect(ctx, e.network, e.address)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // only the answer matters
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	frontend := pgproto3.NewFrontend(conn, conn)
	frontend.Send(&pgproto3.GSSEncRequest{})
	if err := frontend.Flush(); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}

// isNoAnswer reports whether a probe has had no response at all. A refusal is a response: a proxy that is draining
// refuses new connections, and still serves the old ones.
func isNoAnswer(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// fail closes all connections of an endpoint. That includes the idle ones, which a pool would otherwise try one by one.
func (l *liveness) fail(e *endpoint) {
	l.mu.Lock()
	l.failedAt[e.address] = time.Now()
	sockets := slices.Clone(e.sockets)
	l.mu.Unlock()
	for _, s := range sockets {
		s.abort(stoppedAnswering(e.address))
	}
}

// socket is a connection that counts its traffic, and that another goroutine can close with a cause.
type socket struct {
	net.Conn
	owner    *liveness
	endpoint *endpoint
	closed   atomic.Bool
	cause    atomic.Pointer[error] // set by abort

	// These are for the supervision of its backend.
	backend     atomic.Pointer[backend] // nil until the login has succeeded
	waiting     atomic.Int64            // as in endpoint
	reads       atomic.Uint64           // as in endpoint
	unanswered  atomic.Int64            // the bytes that have been written since the last read
	supervised  atomic.Bool
	readsAtTick uint64 // guarded by liveness.mu
}

func (s *socket) Read(b []byte) (int, error) {
	s.addWaiting(1)
	n, err := s.Conn.Read(b)
	s.addWaiting(-1)
	if n > 0 {
		s.endpoint.reads.Add(1)
		s.reads.Add(1)
		s.unanswered.Store(0)
	}
	return n, s.explain(err)
}

func (s *socket) Write(b []byte) (int, error) {
	s.unanswered.Add(int64(len(b)))
	s.addWaiting(1)
	n, err := s.Conn.Write(b)
	s.addWaiting(-1)
	return n, s.explain(err)
}

func (s *socket) addWaiting(n int64) {
	s.endpoint.waiting.Add(n)
	s.waiting.Add(n)
}

func (s *socket) SetWriteDeadline(t time.Time) error { return s.explain(s.Conn.SetWriteDeadline(t)) }

// Close returns no error if the socket is already closed, so that closing a pool with an aborted connection succeeds.
func (s *socket) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	s.owner.remove(s)
	return s.Conn.Close()
}

func (s *socket) isClosed() bool { return s.closed.Load() }

// abort closes the socket. Its current and later reads and writes fail with cause.
func (s *socket) abort(cause error) {
	s.cause.CompareAndSwap(nil, &cause)
	_ = s.Close() // its user gets the cause
}

// explain replaces the error of an aborted socket with the cause.
func (s *socket) explain(err error) error {
	if cause := s.cause.Load(); err != nil && cause != nil {
		return abortedError{*cause}
	}
	return err
}

// abortedError is a net.Error that counts as a timeout. While pgconn waits for the first row of a result, it replaces
// any other error with "conn closed", which names neither the server nor the cause.
type abortedError struct{ error }

func (abortedError) Timeout() bool   { return true }
func (abortedError) Temporary() bool { return false }
