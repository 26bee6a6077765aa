package pgserve

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/pgport"
)

// The states of a session, as pg_stat_activity names them.
const (
	stateActive        = "active"
	stateIdle          = "idle"
	stateInTransaction = "idle in transaction"
	stateAborted       = "idle in transaction (aborted)"
)

const (
	maxName        = 63  // bytes of a user's or an application's name
	maxShownQuery  = 512 // bytes
	maxSlowQueries = 20
)

// activity is what other goroutines may know of a session.
type activity struct {
	mu sync.Mutex // guards the fields that change after the login; a leaf
	pgport.Session
	// ctx and cancel belong to the work that is running. They are nil if none is.
	ctx    context.Context
	cancel context.CancelCauseFunc
	// handling says that a message is being handled. An interruption then also ends the rest of its work, so that it is
	// not lost between two statements of a query.
	handling    bool
	interrupted error
}

func (a *activity) setHandling(handling bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.handling, a.interrupted = handling, nil
}

func (a *activity) get() pgport.Session {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.Session
}

// start notes work that begins. It returns the cause if that has been interrupted already.
func (a *activity) start(ctx context.Context, cancel context.CancelCauseFunc, text string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ctx = ctx
	a.cancel = cancel
	a.Query = clip(text, maxShownQuery)
	if a.State != stateActive {
		a.State, a.Since = stateActive, time.Now().UTC()
	}
	return a.interrupted
}

func (a *activity) finish() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ctx, a.cancel = nil, nil
}

func (a *activity) rest(state, application string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.State = state
	a.Since = time.Now().UTC()
	a.Application = application
}

// clip returns at most the first n bytes of a text, as valid UTF-8.
func clip(text string, n int) string {
	if len(text) > n {
		text = strings.Clone(text[:n])
	}
	return strings.ToValidUTF8(text, "")
}

// interrupt cancels the work for the current message, if there is one.
func (s *session) interrupt(cause error) {
	s.activity.mu.Lock()
	defer s.activity.mu.Unlock()
	if s.activity.handling {
		s.activity.interrupted = cause
	}
	if s.activity.cancel != nil {
		s.activity.cancel(cause)
	}
}

var errStatementTimeout = failure(pgerror.QueryCanceled, "canceling statement due to statement timeout")

// work runs f for the statement with the given text. Its context ends with a cancel request, with the
// statement_timeout, and when the client hangs up.
func (s *session) work(text string, f func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(s.ctx)
	defer cancel(nil)
	if timeout := s.settings.statementTimeout; timeout > 0 {
		defer time.AfterFunc(timeout, func() { cancel(errStatementTimeout) }).Stop()
	}
	defer s.activity.finish()
	if err := s.activity.start(ctx, cancel, text); err != nil {
		return err
	}
	defer s.watchConnection()()
	err := f(ctx)
	if err != nil && ctx.Err() != nil && !errors.Is(err, errStatementTimeout) { // that may have a hint
		return context.Cause(ctx)
	}
	return locate(err, text)
}

// watchConnection ends the session if the client hangs up during slow work, which nobody could cancel otherwise. The
// session must not read until it has called stop.
func (s *session) watchConnection() (stop func()) {
	var watch struct {
		sync.Mutex
		stopped bool
		done    chan struct{} // nil unless it has begun
	}
	timer := time.AfterFunc(s.server.limits.slow, func() {
		watch.Lock()
		if watch.stopped {
			watch.Unlock()
			return
		}
		watch.done = make(chan struct{})
		defer close(watch.done)
		s.raw.SetReadDeadline(time.Time{}) //nolint:errcheck // reading fails too then
		watch.Unlock()
		if s.awaitHangup() {
			s.end(io.EOF)
		}
	})
	return func() {
		timer.Stop()
		watch.Lock()
		defer watch.Unlock()
		watch.stopped = true
		if watch.done != nil {
			s.deadline = longAgo
			s.raw.SetReadDeadline(longAgo) //nolint:errcheck // reading fails too then
			<-watch.done
		}
	}
}

// runStatement runs a statement through session.work. It records the duration, and lists the statement if it was slow.
func (s *session) runStatement(text string, f func(context.Context) error) error {
	began := time.Now()
	err := s.work(text, f)
	took := time.Since(began)
	s.server.seconds.Observe(took.Seconds())
	if took >= s.server.limits.slow {
		now := s.activity.get()
		q := pgport.SlowQuery{Client: now.Client, Ended: time.Now().UTC(), Seconds: took.Seconds(), Query: now.Query}
		if err != nil {
			q.SQLState = string(explain(err).code)
		}
		s.server.noteSlow(q)
	}
	return err
}

func (s *server) noteSlow(q pgport.SlowQuery) {
	s.slowTotal.Inc()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slow = append([]pgport.SlowQuery{q}, s.slow[:min(len(s.slow), maxSlowQueries-1)]...)
}

// Status implements pgport.Server.
func (s *server) Status() pgport.Status {
	st := pgport.Status{Listen: s.listener.Addr().String(), MaxSessions: s.limits.sessions, Sessions: s.listSessions()}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.SlowQueries = append([]pgport.SlowQuery{}, s.slow...)
	return st
}

func (s *server) listSessions() []pgport.Session {
	all := []pgport.Session{}
	for _, ses := range s.allSessions() {
		all = append(all, ses.activity.get())
	}
	slices.SortFunc(all, func(a, b pgport.Session) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.PID, b.PID)) })
	return all
}
