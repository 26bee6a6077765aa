package pgserve

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/plan"
)

// session is the state of one connection.
type session struct {
	*wire
	server *server
	raw    net.Conn // below TLS
	// ctx ends when the session must. Its cause is sent to the client.
	ctx context.Context
	end context.CancelCauseFunc

	// These are set during the login.
	certificate *x509.Certificate // the server's; nil without TLS
	token       string
	secret      [4]byte   // of cancel requests
	defaults    *settings // what RESET returns to

	activity activity
	deadline time.Time     // for reading
	received atomic.Int64  // when the current message arrived, in microseconds since 1970
	message  quota.Account // of the current message and its syntax tree

	// mu guards the fields below, and wire's output. It is held while a message is handled, and not while the session
	// waits for one.
	mu         sync.Mutex
	memory     account
	settings   *settings
	reported   *settings // as the client knows them
	inStandby  string    // inHotStandby, as the client knows it
	tx         transaction
	statements map[string]*statement
	portals    map[string]*portal
	created    int  // the number of portals so far
	snapshots  int  // that are held
	skipping   bool // a message of the extended protocol has failed, so those before the next Sync are ignored
	binding    weak.Pointer[binding]
	txid       batch.Txid // that the last query has read
	warned     []string   // see warnAbout
	// viewsAwaited is how many bytes had arrived from the client before the last successful awaitViews.
	viewsAwaited int64
	// checkedImport is the result of the last Pipeline.AwaitViews for tridentd.read_after.
	checkedImport *plan.Import
	// warnedOfStale is when it last had a warning about stale rows.
	warnedOfStale time.Time
}

// lastWrite is for how long a session that must end, or must release its snapshots, may still wait for its client.
const lastWrite = time.Second

func newSession(srv *server, conn net.Conn) *session {
	s := &session{
		wire: newWire(conn, srv.limits.idle), server: srv, raw: conn, memory: account{budget: &srv.memory},
		statements: map[string]*statement{}, portals: map[string]*portal{},
	}
	s.activity.Address, s.activity.Started = conn.RemoteAddr().String(), time.Now().UTC()
	s.activity.State, s.activity.Since = stateIdle, s.activity.Started
	s.ctx, s.end = context.WithCancelCause(srv.ctx)
	if srv.pipeline != nil {
		s.ctx, s.reader = srv.pipeline.Budget().NewReader(s.ctx, func() { s.end(errEvicted) })
	}
	s.message = quota.Open(s.ctx)
	context.AfterFunc(s.ctx, func() {
		if !errors.Is(context.Cause(s.ctx), net.ErrClosed) {
			conn.SetReadDeadline(longAgo) //nolint:errcheck // it is closed next
			time.AfterFunc(lastWrite, s.disconnect)
		}
	})
	return s
}

func (s *session) disconnect() {
	s.raw.Close() //nolint:errcheck // the session's goroutine gets the error
}

// hangUp closes the connection in an orderly way. Without the alert that ends TLS, libpq takes a cancel request to have
// failed.
func (s *session) hangUp() {
	if conn, ok := s.conn.(*tls.Conn); ok && s.broken == nil {
		defer time.AfterFunc(lastWrite, s.disconnect).Stop()
		conn.CloseWrite() //nolint:errcheck // the client may have gone
	}
	s.disconnect()
}

func (s *session) close() {
	s.end(net.ErrClosed)
	s.server.unregister(s)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releaseSnapshots()
	s.memory.give(s.memory.own)
	s.reader.Close()
}

// guarded turns a panic into an error, so that no client can stop the pipeline.
func (s *session) guarded(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			s.server.log.Error("a PostgreSQL session has panicked", "panic", v, "stack", string(debug.Stack()))
			s.out = s.out[:0] // it may end in half a message
			err = failure(pgerror.InternalError, "internal error: %v", v).
				withHint("this is a bug in tridentd: report it with the query; the pipeline is not affected")
		}
	}()
	return f()
}

// sayGoodbye tells the client why its session ends, unless the client has ended it.
func (s *session) sayGoodbye(err error) {
	if s.ctx.Err() != nil {
		err = context.Cause(s.ctx)
	}
	e, ok := errors.AsType[*sqlError](err)
	if !ok {
		return
	}
	s.server.log.Debug("ending a PostgreSQL session", "client", s.activity.Address, "sqlstate", string(e.code), "error", e.message)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.patience = lastWrite
	s.send(e.response("FATAL"))
	_ = s.flush() // the connection is closed in any case
}

func (s *session) setReadDeadline(t time.Time) error {
	if !t.Equal(s.deadline) {
		s.deadline = t
		if err := s.raw.SetReadDeadline(t); err != nil {
			return err
		}
	}
	return context.Cause(s.ctx) // afterwards, since the deadline may have replaced the one that ends the session
}

// serve handles messages until the session ends.
func (s *session) serve() error {
	for {
		limit, expired := s.idleLimit()
		var deadline time.Time
		if limit > 0 {
			deadline = time.Now().Add(limit)
		}
		if err := s.setReadDeadline(deadline); err != nil {
			return err
		}
		switch err := s.next(); {
		case errors.Is(err, os.ErrDeadlineExceeded) && expired != nil:
			return expired
		case err != nil:
			return err
		}
	}
}

var (
	errIdleSnapshot = failure(pgerror.IdleInTransactionTimeout,
		"terminating connection: it has held a snapshot while idle for too long").
		withHint("end the transaction, or close its cursors, before you pause")
	errIdleInTransaction = failure(pgerror.IdleInTransactionTimeout,
		"terminating connection due to idle-in-transaction timeout")
	errIdleSession = failure(pgerror.IdleSessionTimeout, "terminating connection due to idle-session timeout")
)

// idleLimit returns for how long the session waits for a message, and the error after that. The time is 0 for no limit.
func (s *session) idleLimit() (limit time.Duration, expired *sqlError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit, expired = s.settings.idleSession, errIdleSession
	if s.tx.explicit {
		limit, expired = s.settings.idleInTransaction, errIdleInTransaction
	}
	if s.snapshots > 0 && (limit == 0 || limit > s.server.limits.idle) {
		return s.server.limits.idle, errIdleSnapshot
	}
	return limit, expired
}

// next reads and handles one message. An error ends the session.
func (s *session) next() error {
	defer s.message.Release()
	s.reader.Stall()
	kind, n, err := s.header(s.server.limits.message)
	if err != nil {
		return err
	}
	var refused error
	if n > smallMessage {
		s.reader.Resume()
		refused = s.reserveMessage(n * messageCopies)
		if err := s.setReadDeadline(time.Now().Add(s.server.limits.idle)); err != nil {
			return err
		}
		s.reader.Stall()
	}
	var body []byte
	if refused == nil {
		body, err = s.read(n)
	} else {
		_, err = s.in.Discard(n)
	}
	s.reader.Resume()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.handle(kind, body, refused); err != nil {
		return err
	}
	return s.flushIfFull()
}

// reserveMessage waits for the memory of a long message. The statement_timeout and a cancel request end the wait.
func (s *session) reserveMessage(size int) error {
	if s.message.TryReserve(size) {
		return nil
	}
	return s.work("", func(ctx context.Context) error { return s.message.Reserve(ctx, size, "its message") })
}

// handlers has the messages that can fail without ending the session.
var handlers = map[byte]func(*session, []byte) error{
	'Q': decoded((*session).simpleQuery),
	'P': decoded((*session).parse),
	'B': decoded((*session).bind),
	'D': decoded((*session).describe),
	'E': decoded((*session).execute),
	'C': decoded((*session).closeObject),
	'F': func(*session, []byte) error {
		return failure(pgerror.FeatureNotSupported, "the function call protocol is not supported")
	},
}

// decoded returns a handler that ends the session if its message is malformed.
func decoded[M any, P interface {
	*M
	pgproto3.FrontendMessage
}](handle func(*session, P) error) func(*session, []byte) error {
	return func(s *session, body []byte) error {
		m := P(new(M))
		if err := decode(m, body); err != nil {
			s.end(err)
			return err
		}
		return handle(s, m)
	}
}

// handle answers a message. If refused is set, its body has been dropped for that reason. An error ends the session.
func (s *session) handle(kind byte, body []byte, refused error) error {
	switch kind {
	case 'X': // Terminate
		return io.EOF
	case 'H': // Flush
		return s.flush()
	case 'S': // Sync
		s.skipping = false
		return s.ready()
	case 'd', 'c', 'f': // of a COPY FROM that was refused; the protocol says to ignore them
		return nil
	}
	handler := handlers[kind]
	switch {
	case handler == nil:
		return failure(pgerror.ProtocolViolation, "invalid message type %q", kind)
	case s.skipping:
		return nil
	}
	s.received.Store(time.Now().UnixMicro())
	s.beginImplicitly()
	err := refused
	if err == nil {
		s.activity.setHandling(true)
		err = handler(s, body)
		s.activity.setHandling(false)
	}
	if s.ctx.Err() != nil || s.broken != nil {
		return errors.Join(context.Cause(s.ctx), s.broken)
	}
	if err != nil {
		s.report(err)
	}
	if kind == 'Q' || kind == 'F' {
		return s.ready()
	}
	if err != nil {
		s.skipping = true
		return s.flush() // the client may be waiting after a Flush
	}
	return nil
}

// report sends an error, and aborts the transaction.
func (s *session) report(err error) {
	e := explain(s.server.pipeline.Speller().Error(err))
	if e.code == pgerror.UndefinedTable || e.code == pgerror.UndefinedColumn { // it may be in a file that has been edited
		if warning := s.server.pipeline.FileWarning(); warning != "" {
			e = e.withHint(warning)
		}
	}
	s.server.failed.WithLabelValues(e.code.Class()).Inc()
	s.send(e.response("ERROR"))
	s.abort()
}

func (s *session) warn(e *sqlError) {
	s.send((*pgproto3.NoticeResponse)(e.response("WARNING")))
}

// ready ends an implicit transaction, and tells the client that it may send the next query.
func (s *session) ready() error {
	status, state := byte('I'), stateIdle
	switch {
	case s.tx.failed:
		status, state = 'E', stateAborted
	case s.tx.explicit:
		status, state = 'T', stateInTransaction
	default:
		s.endTransaction(true)
	}
	s.activity.rest(state, s.settings.application)
	s.reportSettings()
	s.send(&pgproto3.ReadyForQuery{TxStatus: status})
	return s.flush()
}

// simpleQuery runs the statements of a text. As in PostgreSQL, none runs if one has a syntax error.
func (s *session) simpleQuery(m *pgproto3.Query) error {
	s.dropStatement("")
	s.dropPortal("")
	var commands []*command
	err := s.work(m.String, func(ctx context.Context) (err error) {
		commands, err = s.commandsOf(ctx, m.String, nil)
		return err
	})
	if err == nil && len(commands) == 0 {
		s.send(&pgproto3.EmptyQueryResponse{})
	}
	for i := 0; i < len(commands) && err == nil; i++ {
		s.beginImplicitly()
		s.tx.several = len(commands) > 1
		p := &portal{command: commands[i], describes: true}
		err = s.runStatement(m.String, func(ctx context.Context) error { return s.run(ctx, p, 0) })
		s.stop(p)
	}
	return err
}
