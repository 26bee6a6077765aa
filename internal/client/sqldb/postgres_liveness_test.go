package sqldb

import (
	"context"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// pipedServer has two connections in memory, whose far ends the test controls. Later connections are probes.
type pipedServer struct {
	*liveness
	clients, backends []net.Conn
	probes            atomic.Int64
}

const pipedAddress = "db1:5432"

func newPipedServer(t *testing.T, onProbe pgconn.DialFunc) *pipedServer {
	t.Helper()
	const connections = 2
	s := &pipedServer{}
	var dials atomic.Int64
	s.liveness = newLiveness(func(ctx context.Context, network, address string) (net.Conn, error) {
		if dials.Add(1) > connections {
			s.probes.Add(1)
			return onProbe(ctx, network, address)
		}
		client, backend := net.Pipe()
		s.backends = append(s.backends, backend)
		return client, nil
	}, connectTimeout)
	for range connections {
		client, err := s.dial(t.Context(), "tcp", pipedAddress)
		if err != nil {
			t.Fatal(err)
		}
		s.clients = append(s.clients, client)
	}
	t.Cleanup(func() {
		for _, client := range s.clients {
			if err := client.Close(); err != nil {
				t.Error(err)
			}
		}
	})
	return s
}

func dialHealthy(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		io.ReadFull(server, make([]byte, 8))
		server.Write([]byte("N"))
	}()
	return client, nil
}

func dialFailing(code syscall.Errno) pgconn.DialFunc {
	return func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", code)}
	}
}

func TestConnectionsToAFrozenServerAreClosed(t *testing.T) {
	for name, c := range map[string]struct {
		onProbe pgconn.DialFunc
		call    func(net.Conn, []byte) (int, error)
	}{
		"a read":             {testenv.DialSilent, net.Conn.Read},
		"a write":            {testenv.DialSilent, net.Conn.Write},
		"packets are lost":   {testenv.DialHanging, net.Conn.Read},
		"the machine is off": {dialFailing(syscall.EHOSTUNREACH), net.Conn.Read},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newPipedServer(t, c.onProbe)
				deadline := time.Now().Add(livenessTick + probeAfter + connectTimeout)
				for _, client := range s.clients { // the second is idle while the first waits
					client.SetDeadline(deadline)
					_, err := c.call(client, make([]byte, 1))
					if err == nil || !strings.Contains(err.Error(), pipedAddress+" has stopped answering") {
						t.Errorf("got %v, want an error that names the server", err)
					}
				}
			})
		})
	}
}

func TestALongWaitForALiveServerIsNotInterrupted(t *testing.T) {
	for name, c := range map[string]struct {
		onProbe pgconn.DialFunc
		chatty  bool
	}{
		"it answers new clients":        {onProbe: dialHealthy},
		"it refuses new clients":        {onProbe: dialFailing(syscall.ECONNREFUSED)},
		"it answers another connection": {onProbe: testenv.DialSilent, chatty: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newPipedServer(t, c.onProbe)
				go io.Copy(io.Discard, s.clients[1])
				go func() {
					for range 100 {
						time.Sleep(connectTimeout)
						if c.chatty {
							s.backends[1].Write([]byte("k"))
						}
					}
					s.backends[0].Write([]byte("Z"))
				}()
				if _, err := s.clients[0].Read(make([]byte, 1)); err != nil || s.probes.Load() == 0 {
					t.Errorf("after %d probes: %v", s.probes.Load(), err)
				}
			})
		})
	}
}

func TestIdleConnectionsCauseNoProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPipedServer(t, dialHealthy)
		time.Sleep(time.Hour)
		if n := s.probes.Load(); n != 0 {
			t.Errorf("%d probes", n)
		}
	})
}

func TestAProbeOutlastsAShortConnectTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := newLiveness(testenv.DialSilent, time.Second).probe(t.Context(), &endpoint{})
		if took := time.Since(began); !isNoAnswer(err) || took != connectTimeout {
			t.Errorf("got %v after %s, want a timeout after %s", err, took, connectTimeout)
		}
	})
}

func TestConnectionsWaitOnlyOnceForAPollThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := newPrimaryTracker([]string{pipedAddress}, func() (*pgconn.Config, error) {
			<-t.Context().Done()
			return nil, t.Context().Err()
		})
		began := time.Now()
		for range 3 {
			tracker.refresh(t.Context())
		}
		if took := time.Since(began); took != pollWait {
			t.Errorf("three connections have waited for %s, want %s", took, pollWait)
		}
	})
}
