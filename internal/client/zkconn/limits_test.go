package zkconn

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestLimitsHoldWhenServersHang(t *testing.T) {
	const callTimeout, closeTimeout = 3 * time.Second, time.Second
	refused := func(context.Context, string, string) (net.Conn, error) { return nil, platform.ErrConnectionRefused }
	for _, tc := range []struct {
		name    string
		dial    func(context.Context, string, string) (net.Conn, error)
		session bool
	}{
		{"refused", refused, false},
		{"no connection", testenv.DialHanging, false},
		{"no session", testenv.DialSilent, false},
		{"no answer", testenv.DialStalledZooKeeper, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, err := New(Config{
					Servers: []string{"a:1"}, Dial: tc.dial,
					SessionTimeout: time.Minute, ConnectTimeout: time.Second, CallTimeout: callTimeout,
				})
				if err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				_, err = c.Create(t.Context(), "/x", nil, 0, zk.WorldACL(zk.PermAll))
				if took := time.Since(began); err == nil || took != callTimeout || errors.Is(err, ErrOutcomeUnknown) != tc.session {
					t.Errorf("a write ends after %s with %v", took, err)
				}
				synctest.Wait()
				began = time.Now()
				_, _, err = c.Get(t.Context(), "/")
				if took := time.Since(began); err == nil || took != callTimeout {
					t.Errorf("a read ends after %s with %v", took, err)
				}

				synctest.Wait()
				if s := c.Session(); (s.State == Connected) != tc.session {
					t.Errorf("before Close, the session is %s", s.State)
				}
				ctx, cancel := context.WithTimeout(t.Context(), closeTimeout)
				defer cancel()
				began = time.Now()
				err = c.Close(ctx)
				if took := time.Since(began); err != nil || took > closeTimeout {
					t.Errorf("Close ends after %s with %v", took, err)
				}
			})
		})
	}
}
