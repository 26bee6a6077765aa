// Package zkconn keeps a session with a ZooKeeper ensemble. Every call has a time limit, and every failure has a code
// and a remedy (docs/reference/zookeeper.md).
package zkconn

import (
	"context"
	"crypto/tls"
	"math"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Defaults of Config.
const (
	DefaultSessionTimeout = 10 * time.Second
	DefaultConnectTimeout = 5 * time.Second
	DefaultCallTimeout    = 10 * time.Second
	// DefaultMaxBytes keeps a request below ZooKeeper's own limit (jute.maxbuffer, 1 MiB less a byte).
	DefaultMaxBytes = 1000 << 10
)

// Config is how an ensemble is reached. Only Servers has no default.
type Config struct {
	Servers []string // host:port
	// Chroot is the path below which everything lies; empty, or "/a/b". MakePath creates it.
	Chroot         string
	SessionTimeout time.Duration // as requested; the server may grant another value
	ConnectTimeout time.Duration // the time limit for one connection, including its handshake
	// CallTimeout bounds each call, waiting for a connection included.
	CallTimeout time.Duration
	// MaxBytes limits the size of a request. A larger one fails with CodeZKTooLarge without being sent, because the
	// server would close the connection.
	MaxBytes int
	// User and Password are a digest identity, sent on each new connection.
	User, Password string
	TLS            *tls.Config
	Logger         hclog.Logger
	// Dial replaces the dialer beneath TLS, in tests. May be nil.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	quick time.Duration // replaces quickLine, in tests
}

// requestedTimeout is SessionTimeout as the protocol can express it, in 32 bits of milliseconds.
func (cfg *Config) requestedTimeout() time.Duration {
	return min(cfg.SessionTimeout, math.MaxInt32*time.Millisecond).Truncate(time.Millisecond)
}
