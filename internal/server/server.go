// Package server exposes a running pipeline: over HTTP for people, probes and Prometheus, and over a Unix socket in the
// data directory for the commands. openapi.yaml describes the routes, and SECURITY.md who may use them.
//
// Programs serve a pipeline with package cli, daemon or admin. The public package server exports [Client] and the types
// in its methods, so those must stay compatible.
//
// The probes, the status and the metrics come from memory, and rows from a snapshot of the local store, so they never
// wait for an external system. Rows are committed and synced.
//
// The caller implements Backend and any of the optional interfaces, calls Start once its data directory is locked, and
// calls Close at the end.
package server

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgport"
)

// Config configures a Server.
type Config struct {
	Backend Backend
	// Metrics, if set, is served at /metrics. The server adds the metrics of the Go runtime and the process.
	Metrics prometheus.Gatherer
	// Listen is the host:port of the API, empty for DefaultListen, or ListenOff. Port 0 takes a free one. An address
	// other than loopback needs tokens and TLS in Access.
	Listen string
	// MetricsListen, if set, is a host:port that serves only /healthz, /readyz and /metrics, to anyone.
	MetricsListen string
	// PostgresListen is the host:port for PostgreSQL's protocol, or ListenOff. If it is empty, that is served only if
	// Listen is empty too, on DefaultPostgresListen. It needs a program that imports package adhoc.
	PostgresListen string
	// Access may be nil.
	Access *Access
	// Console, if set, holds index.html and the directory assets.
	Console fs.FS
	// DataDir is the pipeline's data directory. Where users cannot be identified, the server keeps its own token next to
	// it. If it is empty, those users are refused unless Access admits them.
	DataDir string
	// SocketDir is the data directory if the socket is to be created in it, and otherwise empty. Start fails if another
	// process answers there.
	SocketDir string
	Logger    hclog.Logger
}

// isSocketOnly reports whether no rows are served over TCP.
func (c Config) isSocketOnly() bool {
	return c.Listen == ListenOff && (c.PostgresListen == "" || c.PostgresListen == ListenOff)
}

// Server serves one pipeline until Close.
type Server struct {
	backend Backend
	log     hclog.Logger
	metrics http.Handler
	guard   *guard
	costs   costs
	console staticFiles

	verifying verificationOwner

	addr          string  // of the API; empty if it is off
	tcp, probeTCP *served // nil if off

	postgres pgport.Server // nil if off
	own      *prometheus.Registry

	closing context.Context // ends when Close is called
	close   context.CancelCauseFunc

	mu     sync.Mutex // guards the fields below
	sock   *socket    // nil without a socket
	onSock *served
	// Reads from the store end with this context; see EndReads.
	reads    context.Context
	endReads context.CancelCauseFunc
}

// New returns a server that listens nowhere, for its Handler. It ignores SocketDir.
func New(cfg Config) (s *Server, err error) {
	if cfg.Backend == nil {
		panic("server: no Backend")
	}
	s = &Server{backend: cfg.Backend, log: cfg.Logger, costs: newCosts(), console: staticFiles{fs: cfg.Console}}
	if s.log == nil {
		s.log = hclog.NewNullLogger()
	}
	if s.guard, err = newGuard(cfg.Access, s.log); err != nil {
		return nil, err
	}
	if !cfg.isSocketOnly() {
		if err := s.guard.requireOwnToken(cfg.DataDir, s.log); err != nil {
			return nil, err
		}
	}
	s.closing, s.close = context.WithCancelCause(context.Background())
	s.reads, s.endReads = context.WithCancelCause(context.Background())
	s.own = prometheus.NewRegistry()
	s.own.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if v, ok := cfg.Backend.(viewReporter); ok {
		s.own.MustRegister(v)
	}
	all := prometheus.Gatherers{s.own}
	if cfg.Metrics != nil {
		all = append(all, cfg.Metrics)
	}
	s.metrics = promhttp.HandlerFor(all, promhttp.HandlerOpts{
		ErrorLog: s.log.StandardLogger(nil), MaxRequestsInFlight: 4, Timeout: readTimeout,
	})
	return s, nil
}

// Start binds the listeners and the socket, and serves them in the background.
func Start(cfg Config) (*Server, error) {
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if err := s.bind(cfg); err != nil {
		return nil, errors.Join(err, s.Close(s.closing))
	}
	return s, nil
}

func (s *Server) bind(cfg Config) error {
	if err := cfg.checkAddresses(s.guard); err != nil {
		return err
	}
	var probes net.Listener
	if cfg.MetricsListen != "" { // first, so that no default address can take its port
		var err error
		if probes, err = listen("--metrics-listen", cfg.MetricsListen); err != nil {
			return err
		}
	}
	err := s.servePostgres(cfg) // before any request can read s.postgres
	if probes != nil {
		s.probeTCP = s.serve(probes, s.probes(), nil)
	}
	if err != nil {
		return err
	}
	if cfg.Listen != ListenOff {
		l, err := listen("--listen", cfg.Listen)
		if err != nil {
			return err
		}
		s.addr = l.Addr().String()
		s.tcp = s.serve(l, s.Handler(), s.guard.certificates)
	}
	if cfg.SocketDir == "" {
		return nil
	}
	return s.openSocket(cfg.SocketDir, false)
}

// OpenSocket creates and serves the socket of a data directory whose lock the caller holds. It replaces the socket of
// an earlier holder, even if that process is still up. No socket may be open.
func (s *Server) OpenSocket(dir string) error { return s.openSocket(dir, true) }

func (s *Server) openSocket(dir string, replace bool) error {
	sock, err := listenSocket(dir, replace)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sock != nil {
		panic("server: OpenSocket with a socket open")
	}
	s.sock, s.onSock = sock, s.serve(sock.listener, s.handler(true), nil)
	return nil
}

// CloseSocket closes the socket, if one is open. It waits for running requests until ctx is done.
func (s *Server) CloseSocket(ctx context.Context) error {
	s.mu.Lock()
	sock, on := s.sock, s.onSock
	s.sock, s.onSock = nil, nil
	s.mu.Unlock()
	if sock == nil {
		return nil
	}
	return errors.Join(sock.remove(), on.end(ctx))
}

// Addr returns the host:port of the API, or "" if it is off.
func (s *Server) Addr() string { return s.addr }

// URL returns the address of the API with its scheme, or "" if it is off.
func (s *Server) URL() string {
	switch {
	case s.addr == "":
		return ""
	case s.guard.certificates != nil:
		return "https://" + s.addr
	}
	return "http://" + s.addr
}

// MetricsAddr returns the host:port of Config.MetricsListen, or "" if there is none.
func (s *Server) MetricsAddr() string {
	if s.probeTCP == nil {
		return ""
	}
	return s.probeTCP.addr
}

// EndReads cuts off the requests that read the store and refuses new ones, because the store is about to be closed.
func (s *Server) EndReads() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endReads(errEnding)
	if s.postgres != nil {
		s.postgres.EndReads()
	}
}

// BeginReads undoes EndReads after the store has been opened again.
func (s *Server) BeginReads() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reads.Err() != nil {
		s.reads, s.endReads = context.WithCancelCause(context.Background())
	}
	if s.postgres != nil {
		s.postgres.BeginReads()
	}
}

// untilClosed returns the context of reads from the store.
func (s *Server) untilClosed() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reads
}

var errEnding = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask", errors.New("the pipeline is ending"),
	"retry when it has stopped or restarted")

// Close ends the event streams, waits for other requests until ctx is done, cuts off the rest, and removes the socket.
func (s *Server) Close(ctx context.Context) error {
	s.close(errEnding)
	if s.postgres != nil {
		s.postgres.Close()
	}
	return errors.Join(s.CloseSocket(ctx), s.tcp.end(ctx), s.probeTCP.end(ctx))
}
