package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
)

const (
	// DefaultListen is the default address of the API. If it is in use, the next free port is taken.
	DefaultListen = "127.0.0.1:8642"
	// ListenOff is the Config.Listen that serves only the socket.
	ListenOff = "off"

	defaultPortTries = 100
)

// Limits of a listener and its connections. A client that reads nothing for writeTimeout is cut off, because it may
// hold a snapshot.
const (
	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	writeTimeout  = 30 * time.Second
	idleTimeout   = time.Minute

	maxHeaderBytes = 64 << 10
	maxConnections = 512
	maxStreams     = 32 // concurrent requests on one HTTP/2 connection
)

// served is a listener that is being served.
type served struct {
	addr string
	http *http.Server
	done chan struct{} // closed when it has ended
}

// serve serves l in the background, with TLS unless certs is nil.
func (s *Server) serve(l net.Listener, h http.Handler, certs *certificates) *served {
	sv := &served{
		addr: l.Addr().String(),
		http: &http.Server{
			Handler:           h,
			ReadHeaderTimeout: headerTimeout,
			ReadTimeout:       readTimeout,
			WriteTimeout:      writeTimeout,
			IdleTimeout:       idleTimeout,
			MaxHeaderBytes:    maxHeaderBytes,
			HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
			ConnState:         limitConnections(maxConnections),
			ConnContext:       withUserCheck,
			ErrorLog:          s.log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		},
		done: make(chan struct{}),
	}
	if certs != nil {
		l = tls.NewListener(l, &tls.Config{GetConfigForClient: certs.forClient})
	}
	go func() {
		defer close(sv.done)
		if err := sv.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("http server ended", "address", sv.addr, "error", err)
		}
	}()
	return sv
}

// limitConnections returns an http.Server.ConnState that closes new connections while too many are open.
func limitConnections(most int64) func(net.Conn, http.ConnState) {
	var open atomic.Int64
	return func(c net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			open.Add(-1)
		} else if state == http.StateNew && open.Add(1) > most {
			c.Close() //nolint:errcheck // nothing was written
		}
	}
}

// end waits for running requests until ctx is done, and then cuts off the rest. It does nothing for a nil s.
func (s *served) end(ctx context.Context) error {
	if s == nil {
		return nil
	}
	var err error
	if serr := s.http.Shutdown(ctx); serr != nil {
		err = fmt.Errorf("server: requests were still running: %w", serr)
		s.http.Close() //nolint:errcheck // the failure has been noted
	}
	<-s.done
	return err
}

// listen binds the address of a flag, or the default one if addr is empty.
func listen(flag, addr string) (net.Listener, error) {
	if addr != "" {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "listen", err,
				"choose another address with "+flag+", or stop the process that listens there")
		}
		return l, nil
	}
	l, err := listenFrom(DefaultListen, defaultPortTries)
	if err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "listen", err,
			"pass a free address with --listen, or --listen "+ListenOff)
	}
	return l, nil
}

// listenFrom tries consecutive ports, starting with the port of addr, and binds the first that is free.
func listenFrom(addr string, ports uint16) (l net.Listener, err error) {
	ap := netip.MustParseAddrPort(addr)
	for i := range ports {
		l, err = net.Listen("tcp", netip.AddrPortFrom(ap.Addr(), ap.Port()+i).String())
		if !errors.Is(err, platform.ErrAddressInUse) {
			break
		}
	}
	return l, err
}

// CheckListen validates a Config.Listen for a server without Config.Access.
func CheckListen(addr string) error { return Config{Listen: addr}.Check() }

// Check validates the addresses, the access settings and their files, without listening.
func (c Config) Check() error {
	g, err := newGuard(c.Access, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	return c.checkAddresses(g)
}

func (c Config) checkAddresses(g *guard) error {
	if c.MetricsListen != "" {
		if _, err := hostOf("--metrics-listen", c.MetricsListen); err != nil {
			return err
		}
	}
	if err := c.checkPostgres(g); err != nil {
		return err
	}
	if c.Listen == "" || c.Listen == ListenOff {
		return nil
	}
	switch host, err := hostOf("--listen", c.Listen); {
	case err != nil || isLoopback(host):
		return err
	case !g.hasConfiguredTokens():
		return misconfigured(fmt.Sprintf("%q isn't a loopback address, so it needs a token", c.Listen),
			"pass --token-file or --read-token-file; for probes and Prometheus alone, use --metrics-listen")
	case g.certificates == nil && !g.TLSAtProxy:
		return misconfigured(fmt.Sprintf("%q isn't a loopback address, so it needs TLS", c.Listen),
			"pass --tls-cert and --tls-key, or --tls-at-proxy if a proxy terminates TLS")
	}
	return nil
}

func hostOf(flag, addr string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return "", batch.NewError(batch.Permanent, batch.CodeConfiguration, "listen", err,
			"pass a host and a port, as in "+flag+" "+DefaultListen)
	}
	return host, nil
}
