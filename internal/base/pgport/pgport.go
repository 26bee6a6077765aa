// Package pgport declares the server of PostgreSQL's protocol. Package pgserve implements it. Only the programs that
// want SQL link that package and the parser: see query.RegisterSQL.
package pgport

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Host starts servers. The backend of a running pipeline is one.
type Host interface {
	// ServePostgres serves the connections of a listener in the background. The program must have SQL.
	ServePostgres(net.Listener, Config) Server
}

var fallback Host

// Fallback returns the Host for a backend that has no pipeline to read. Its servers refuse every session. It returns
// nil in a program that was built without SQL.
func Fallback() Host { return fallback }

// SetFallback is for query.RegisterSQL, whose package the HTTP server must not import.
func SetFallback(h Host) { fallback = h }

// Config configures a Server.
type Config struct {
	// Pipeline names the only database.
	Pipeline string
	Version  string // the version of tridentd
	// Tokens returns the passwords that are valid now. If it is nil, loopback clients need none and others are refused.
	Tokens func() []string
	// AllowLocalUsers admits all loopback clients if there are no tokens. Otherwise they must run as root or as our user.
	AllowLocalUsers bool
	// TLS returns the current configuration. If it is set, clients must use TLS.
	TLS    func() *tls.Config
	Logger hclog.Logger
}

// Server serves sessions until Close. It is also a prometheus.Collector.
type Server interface {
	Status() Status
	// EndReads is called before the store closes. It makes the sessions release their snapshots, and does not block.
	EndReads()
	// BeginReads is called after the store has been opened again.
	BeginReads()
	// Close closes the listener and ends the sessions.
	Close()
}

// Status describes the sessions of a Server.
type Status struct {
	Listen      string      `json:"listen"`
	MaxSessions int         `json:"max_sessions"`
	Sessions    []Session   `json:"sessions"`     // oldest first
	SlowQueries []SlowQuery `json:"slow_queries"` // the latest ones, newest first
}

// Client identifies the client of a session.
type Client struct {
	PID         int32  `json:"pid"` // the result of pg_backend_pid()
	Address     string `json:"address"`
	User        string `json:"user"`
	Application string `json:"application"`
}

// Session is a client that has logged in.
type Session struct {
	Client
	Started time.Time `json:"started"`
	State   string    `json:"state"` // as in pg_stat_activity
	Since   time.Time `json:"since"` // when it entered the state
	Query   string    `json:"query"` // the beginning of the current or last statement
}

// SlowQuery is a statement that has ended.
type SlowQuery struct {
	Client
	Ended    time.Time `json:"ended"`
	Seconds  float64   `json:"seconds"`
	Query    string    `json:"query"`
	SQLState string    `json:"sqlstate,omitempty"` // if it has failed
}
