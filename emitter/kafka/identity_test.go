package kafka

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// bearerToken returns an unsigned JWT, which a broker's built-in validator accepts until it expires.
func bearerToken(user string, lifetime time.Duration) string {
	encode := base64.RawURLEncoding.EncodeToString
	expiry := time.Now().Add(lifetime).Unix()
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":%q,"exp":%d}`, user, expiry)) + "."
}

// Sources, sinks, mirrors and journals all get their connection settings from ClientOptions.
func TestClientPresentsAReplacedCertificate(t *testing.T) {
	t.Parallel()
	cert, caFile, _ := certificate(t)
	var presented atomic.Pointer[tls.ConnectionState]
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.TLS(&tls.Config{
		Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAnyClientCert,
		VerifyConnection: func(s tls.ConnectionState) error { presented.Store(&s); return nil },
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	_, certFile, keyFile := certificate(t)
	cfg := Config{Brokers: fake.ListenAddrs(), TLS: TLS{CAFile: caFile, CertFile: certFile, KeyFile: keyFile}}
	opts, err := cfg.ClientOptions(nil)
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(append(opts, kgo.ConnIdleTimeout(10*patience))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 2 { // the seed and the broker that it names have separate connections
		if err := client.Ping(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	next, nextCert, nextKey := certificate(t)
	if err := errors.Join(os.Rename(nextCert, certFile), os.Rename(nextKey, keyFile)); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		if client.Ping(t.Context()) == nil && presented.Load().PeerCertificates[0].Equal(next.Leaf) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("the client keeps its connection with the old certificate")
		}
	}
}

func TestIdentityWatcher(t *testing.T) {
	for name, tc := range map[string]struct {
		token  string
		closes bool
	}{
		"renewed token":   {bearerToken("ann", 2*time.Hour), false},
		"another subject": {bearerToken("bob", time.Hour), true},
		"opaque token":    {"T0K3N", true},
		"emptied file":    {"", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{SASL: SASL{TokenFile: writeFile(t, "token", bearerToken("ann", time.Hour))}}
				w := newIdentityWatcher(cfg.readIdentity, nil)
				connect := func(took time.Duration) net.Conn {
					conn, _ := net.Pipe()
					w.OnBrokerConnect(kgo.BrokerMetadata{}, took, conn, nil)
					return conn
				}
				expect := func(what string, conn net.Conn, want bool) {
					t.Helper()
					synctest.Wait()
					if closed := errors.Is(conn.SetDeadline(time.Time{}), io.ErrClosedPipe); closed != want {
						t.Errorf("%s: closed is %t, want %t", what, closed, want)
					}
				}
				old := connect(0)
				if err := os.WriteFile(cfg.SASL.TokenFile, []byte(tc.token), 0o600); err != nil {
					t.Fatal(err)
				}
				time.Sleep(identityCheckEvery)
				w.OnBrokerRead(kgo.BrokerMetadata{}, 0, 0, 0, 0, nil)
				expect("a connection from before the change", old, tc.closes)
				time.Sleep(time.Second)
				expect("a connection whose handshake overlapped the change", connect(2*time.Second), tc.closes)
				expect("a later connection", connect(time.Millisecond), false)
			})
		})
	}
}
