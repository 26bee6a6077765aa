package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/internal/base/pgport"
)

// DefaultPostgresListen is the default address for PostgreSQL's protocol. If it is in use, the next free port below
// that of DefaultListen is taken.
const DefaultPostgresListen = "127.0.0.1:8543"

const postgresPortTries = 8642 - 8543

// PostgresStatus describes the sessions of PostgreSQL's clients.
type PostgresStatus = pgport.Status

func (c Config) checkPostgres(g *guard) error {
	if c.PostgresListen == "" || c.PostgresListen == ListenOff {
		return nil
	}
	switch host, err := hostOf("--pg-listen", c.PostgresListen); {
	case err != nil:
		return err
	case pgport.Fallback() == nil:
		return misconfigured("--pg-listen needs SQL, and this program was built without it",
			`add import _ "github.com/tridentd/tridentd/adhoc" to it`)
	case g.Authorize != nil && !g.hasConfiguredTokens():
		return misconfigured("a PostgreSQL client cannot be authorized as an HTTP request", "configure a token file")
	case isLoopback(host):
		return nil
	case !g.hasConfiguredTokens():
		return misconfigured(fmt.Sprintf("--pg-listen %q isn't a loopback address, so it needs a token", c.PostgresListen),
			"pass --token-file or --read-token-file")
	case g.certificates == nil:
		return misconfigured(fmt.Sprintf("--pg-listen %q isn't a loopback address, so it needs TLS", c.PostgresListen),
			"pass --tls-cert and --tls-key; --tls-at-proxy applies only to HTTP")
	}
	return nil
}

// listenPostgres binds the address for PostgreSQL's clients, or returns nil if they are not served. Failing to bind the
// default address is only a warning, because the user has not requested it.
func (s *Server) listenPostgres(cfg Config) (net.Listener, error) {
	switch {
	case cfg.PostgresListen == ListenOff:
		return nil, nil
	case cfg.PostgresListen != "":
		return listen("--pg-listen", cfg.PostgresListen)
	case cfg.Listen != "" || pgport.Fallback() == nil || s.guard.Authorize != nil:
		return nil, nil
	}
	l, err := listenFrom(DefaultPostgresListen, postgresPortTries)
	if err != nil {
		s.log.Warn("PostgreSQL's clients are not served; pass a free address with --pg-listen", "error", err)
	}
	return l, nil
}

func (s *Server) servePostgres(cfg Config) error {
	l, err := s.listenPostgres(cfg)
	if l == nil {
		return err
	}
	st, g := s.backend.Status(context.Background()), s.guard
	port := pgport.Config{Pipeline: st.Pipeline, Version: st.Version, AllowLocalUsers: g.AllowLocalUsers, Logger: s.log}
	if g.needsToken() {
		port.Tokens = func() []string { return append(g.readers.tokens(), g.operators.tokens()...) }
	}
	if g.certificates != nil {
		port.TLS = func() *tls.Config {
			config, _ := g.certificates.forClient(nil) // it never fails, because it keeps the last valid configuration
			return config
		}
	}
	host, ok := s.backend.(pgport.Host)
	if !ok {
		host = pgport.Fallback()
	}
	s.postgres = host.ServePostgres(l, port)
	s.own.MustRegister(s.postgres.(prometheus.Collector))
	return nil
}

// PostgresAddr returns the host:port for PostgreSQL's protocol, or "" if it is off.
func (s *Server) PostgresAddr() string {
	if s.postgres == nil {
		return ""
	}
	return s.postgres.Status().Listen
}
