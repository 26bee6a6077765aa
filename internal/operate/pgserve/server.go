// Package pgserve serves a pipeline's tables and views over PostgreSQL's protocol. Everything is read-only.
//
// Each connection has one goroutine, which reads a message, handles it and writes the answer. Package adhoc computes
// the queries, pgcatalog supplies the system catalog, and pgvalue encodes values. Sessions share no lock while they
// wait for a client, so a slow one delays nobody else.
package pgserve

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgcatalog"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// Serve serves the connections of a listener in the background. If the pipeline is nil, it refuses every session.
func Serve(l net.Listener, cfg pgport.Config, p query.Pipeline) pgport.Server {
	s := newServer(cfg, p, defaultLimits)
	s.start(l)
	return s
}

// server implements pgport.Server.
type server struct {
	*metrics
	cfg         pgport.Config
	log         hclog.Logger
	pipeline    query.Pipeline // nil if it has failed to start
	limits      limits
	memory      budget
	scram       *scramKeys
	failures    failedLogins
	storeClosed atomic.Bool
	catalog     atomic.Pointer[pgcatalog.Catalog]

	listener net.Listener
	ctx      context.Context // ends with Close
	close    context.CancelCauseFunc
	running  sync.WaitGroup

	mu       sync.Mutex // guards the fields below; a leaf
	arriving []net.Conn // those that have not logged in yet, oldest first
	sessions map[int32]*session
	lastPID  int32
	slow     []pgport.SlowQuery // newest first
}

func newServer(cfg pgport.Config, p query.Pipeline, l limits) *server {
	s := &server{
		cfg: cfg, log: cfg.Logger, limits: l, scram: newScramKeys(),
		pipeline: p, sessions: map[int32]*session{},
	}
	s.metrics = newMetrics(s)
	s.memory.limit = defaultMemory
	if s.pipeline != nil && s.pipeline.MemoryLimit() > 0 {
		s.memory.limit = max(s.pipeline.MemoryLimit()/memoryShare, minMemory)
	}
	s.ctx, s.close = context.WithCancelCause(context.Background())
	return s
}

func (s *server) start(l net.Listener) {
	s.listener = l
	s.running.Go(s.accept)
	if s.cfg.Tokens != nil {
		s.running.Go(s.watchTokens)
	}
}

func (s *server) accept() {
	for {
		conn, err := s.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // the process is out of file descriptors, for example
			s.log.Debug("accepting a PostgreSQL client", "error", err)
			_ = delay.Sleep(s.ctx, 100*time.Millisecond) // Accept fails once the server is closed
		default:
			s.arrive(conn)
			s.running.Go(func() { s.run(newSession(s, conn)) })
		}
	}
}

// arrive notes a connection that has to log in. If there are too many, it closes the oldest, so that connections that
// say nothing cannot keep others out.
func (s *server) arrive(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.arriving) >= s.limits.arriving {
		s.arriving[0].Close() //nolint:errcheck // its goroutine ends in any case
		s.arriving = s.arriving[1:]
	}
	s.arriving = append(s.arriving, conn)
}

func (s *server) arrived(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arriving = slices.DeleteFunc(s.arriving, func(c net.Conn) bool { return c == conn })
}

// run handles a connection from its first byte to its end.
func (s *server) run(ses *session) {
	defer ses.hangUp()
	defer ses.close()
	defer s.arrived(ses.raw) // unless it logs in
	err := ses.guarded(ses.login)
	if err == nil {
		err = ses.guarded(ses.serve)
	}
	ses.sayGoodbye(err)
}

// register gives a session its PID, unless there are too many.
func (s *server) register(ses *session) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sessions) >= s.limits.sessions {
		return failure(pgerror.TooManyConnections, "too many clients: the limit is %d", s.limits.sessions).
			withHint("close idle connections, or use a smaller pool")
	}
	for taken := true; taken; _, taken = s.sessions[s.lastPID] {
		s.lastPID = s.lastPID%(1<<30) + 1
	}
	ses.activity.PID = s.lastPID
	s.sessions[s.lastPID] = ses
	return nil
}

func (s *server) unregister(ses *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, ses.activity.PID)
}

func (s *server) session(pid int32) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions[pid]
}

func (s *server) allSessions() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.sessions))
}

// watchTokens ends the sessions whose token has been removed from its file.
func (s *server) watchTokens() {
	for delay.Sleep(s.ctx, s.limits.recheckTokens) == nil {
		sessions := s.allSessions() // first, so that none has logged in with a token that is newer than the list
		if len(sessions) == 0 {
			continue
		}
		valid := s.cfg.Tokens()
		for _, ses := range sessions {
			if !slices.Contains(valid, ses.token) {
				ses.end(failure(pgerror.InvalidAuthorization, "the session's token is no longer valid").
					withHint("connect again with a current token"))
			}
		}
	}
}

var errStoreClosed = failure(pgerror.CannotConnectNow, "the pipeline's store is closed").
	withHint("retry when the pipeline has restarted")

// latest returns the last committed state. The caller closes its snapshot.
func (s *server) latest() (*view, error) {
	switch {
	case s.pipeline == nil:
		return nil, failure(pgerror.CannotConnectNow, "the pipeline has failed to start").
			withHint("tridentd status shows the cause")
	case s.storeClosed.Load():
		return nil, errStoreClosed
	}
	sql, snap, err := s.pipeline.ReadSQL()
	if err != nil {
		e := *explain(err)
		e.code = pgerror.CannotConnectNow
		return nil, &e
	}
	v := &view{snap: snap, engine: sql.(*adhoc.Engine), catalog: s.catalog.Load()} // this package links adhoc, which has made it
	tables, err := v.engine.Catalog(snap)
	if err != nil {
		return nil, errors.Join(err, snap.Close())
	}
	if v.catalog == nil || v.catalog.Source != tables {
		v.catalog = pgcatalog.New(s.cfg.Pipeline, tables)
		s.catalog.Store(v.catalog)
	}
	return v, nil
}

// BeginReads implements pgport.Server.
func (s *server) BeginReads() { s.storeClosed.Store(false) }

// EndReads implements pgport.Server.
func (s *server) EndReads() {
	s.storeClosed.Store(true)
	for _, ses := range s.allSessions() {
		go ses.loseSnapshots()
	}
}

// Close implements pgport.Server.
func (s *server) Close() {
	s.close(failure(pgerror.AdminShutdown, "the pipeline is shutting down"))
	s.listener.Close() //nolint:errcheck // it only stops accepting
	s.running.Wait()
}
