package pgserve

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/pgport"
	api "github.com/tridentd/tridentd/internal/server"
)

const (
	readToken     = "reader-0123456789"
	nextToken     = "reader-abcdefghij"
	operatorToken = "operator-0123456789"
)

func (w *world) write(path, text string) string {
	w.check(os.WriteFile(path+".new", []byte(text), 0o600))
	w.check(os.Rename(path+".new", path))
	return path
}

// secured returns tokens, and a self-signed certificate for 127.0.0.1.
func (w *world) secured() *api.Access {
	dir, key := w.TempDir(), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	template.Subject.CommonName = "127.0.0.1"
	encoded := func(name, kind string, der []byte) string {
		return w.write(filepath.Join(dir, name), string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	return &api.Access{
		TokenFile:     w.write(filepath.Join(dir, "operators"), operatorToken),
		ReadTokenFile: w.write(filepath.Join(dir, "readers"), readToken+"\n"+nextToken),
		CertFile:      encoded("cert", "CERTIFICATE", must(x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key))),
		KeyFile:       encoded("key", "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))),
	}
}

// start starts the servers as the command run does.
func (w *world) start(cfg api.Config) *api.Server {
	cfg.Backend = w.backend
	s := must(api.Start(cfg))
	w.Cleanup(func() { w.check(s.Close(context.WithoutCancel(w.Context()))) }) // the test's context has ended by then
	return s
}

// serveWith returns the function that gives the URL for a password.
func (w *world) serveWith(a *api.Access) func(password string) string {
	addr := w.start(api.Config{Listen: api.ListenOff, PostgresListen: "127.0.0.1:0", Access: a}).PostgresAddr()
	return func(password string) string {
		return "postgres://reader:" + password + "@" + addr + "/shop?sslmode=verify-full&sslrootcert=" + a.CertFile
	}
}

func TestTokensAndTLS(t *testing.T) {
	w := newWorld(t)
	access := w.secured()
	url := w.serveWith(access)
	old := connect(t, url(readToken)+"&channel_binding=require")
	next := connect(t, url(nextToken)+"&channel_binding=disable")
	connect(t, url(operatorToken)+"&sslnegotiation=direct").expect("SHOW ssl", `"on"; SHOW; ready I`)
	expectRefusal(t, url("not-one-of-the-tokens"), string(pgerror.InvalidPassword))
	expectRefusal(t, strings.Split(url(readToken), "?")[0]+"?sslmode=disable", "requires TLS")

	w.write(access.ReadTokenFile, nextToken)
	old.expectResult("FATAL 28000; closed")
	expectRefusal(t, url(readToken), string(pgerror.InvalidPassword))
	next.expect("SELECT pg_sleep(1.1)", `""; SELECT 1; ready I`) // watching for a hangup must leave TLS usable
	next.expect("SELECT 1", counted(1, "I"))

	access = w.secured()
	access.ClientCAFile = access.CertFile
	url = w.serveWith(access)
	if _, err := pgconn.Connect(t.Context(), url(readToken)); err == nil {
		t.Error("a client without a certificate is served")
	}
	connect(t, url(readToken)+"&sslcert="+access.CertFile+"&sslkey="+access.KeyFile).expect("SELECT 1", counted(1, "I"))
}

// libpq reports a failure if the connection closes without TLS's alert close_notify. Go's client does not, so the test
// reads below it.
func TestACancelRequestEndsTLSWithAnAlert(t *testing.T) {
	w := newWorld(t)
	config := must(pgconn.ParseConfig(w.serveWith(w.secured())(readToken)))
	config.TLSConfig.MaxVersion = tls.VersionTLS12 // which does not encrypt the types of records
	raw := must(net.Dial(pgconn.NetworkAddress(config.Host, config.Port)))
	defer raw.Close()
	request := &pgproto3.CancelRequest{ProcessID: 1, SecretKey: make([]byte, 4)}
	must(tls.Client(raw, config.TLSConfig).Write(must(request.Encode(nil))))
	const alert = 21
	if rest := must(io.ReadAll(raw)); len(rest) == 0 || rest[0] != alert {
		t.Errorf("the connection ends with %x", rest)
	}
}

func TestFailedLoginsAreSlowedAndLogged(t *testing.T) {
	w, l := newWorld(t), defaultLimits
	l.freeLogins, l.loginDelay = 2, 100*time.Millisecond
	var log bytes.Buffer
	s := newServer(pgport.Config{
		Tokens: func() []string { return []string{readToken} }, Logger: hclog.New(&hclog.LoggerOptions{Output: &log}),
	}, w.backend, l)
	s.start(must(net.Listen("tcp", "127.0.0.1:0")))
	for range 3 {
		expectRefusal(t, s.url()+"&password=wrong", string(pgerror.InvalidPassword))
	}
	began := time.Now()
	connect(t, s.url()+"&password="+readToken)
	if took := time.Since(began); took < l.loginDelay {
		t.Errorf("a login after failures takes only %s", took)
	}
	s.Close()
	if n := strings.Count(log.String(), "wrong token"); n != l.freeLogins {
		t.Errorf("%d failures are logged:\n%s", n, &log)
	}
	for i := range 5000 {
		s.failures.count(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 1)
	}
	if n := len(s.failures.counts); n > 1025 {
		t.Errorf("%d addresses are kept", n)
	}
}

func TestAddresses(t *testing.T) {
	w := newWorld(t)
	secured := w.secured()
	for want, access := range map[string]*api.Access{
		"needs a token": {CertFile: secured.CertFile, KeyFile: secured.KeyFile},
		"needs TLS":     {TokenFile: secured.TokenFile, TLSAtProxy: true},
	} {
		if err := (api.Config{PostgresListen: ":8543", Access: access}).Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	w.check(api.Config{PostgresListen: ":8543", Access: secured}.Check())

	first, second := w.start(api.Config{}).PostgresAddr(), w.start(api.Config{}).PostgresAddr()
	for _, addr := range []string{first, second} {
		if ap := netip.MustParseAddrPort(addr); !ap.Addr().IsLoopback() || ap.Port() < 8543 || ap.Port() >= 8642 || first == second {
			t.Errorf("the default addresses are %s and %s", first, second)
		}
	}
	for _, cfg := range []api.Config{{Listen: "127.0.0.1:0"}, {Listen: api.ListenOff}, {PostgresListen: api.ListenOff}} {
		if addr := w.start(cfg).PostgresAddr(); addr != "" {
			t.Errorf("%+v listens on %s", cfg, addr)
		}
	}
	if _, err := api.Start(api.Config{Backend: w.backend, PostgresListen: first}); err == nil || !strings.Contains(err.Error(), "--pg-listen") {
		t.Errorf("an address that is taken: %v", err)
	}
}

func TestVersionsOfTheProtocol(t *testing.T) {
	s := newWorld(t).serve(nil)
	connect(t, s.url()+"&max_protocol_version=3.2").expect("SELECT 1", counted(1, "I"))
	for version, want := range map[uint32]string{
		3<<16 + 9: "NegotiateProtocolVersion&{196608 [_pq_.x]}",
		2 << 16:   "FATAL 0A000",
	} {
		conn := must(net.Dial("tcp", s.listener.Addr().String()))
		const parameters = "user\x00u\x00_pq_.x\x001\x00\x00"
		must(conn.Write(append(binary.BigEndian.AppendUint32([]byte{0, 0, 0, byte(8 + len(parameters))}, version), parameters...)))
		if got := describe(must(pgproto3.NewFrontend(conn, conn).Receive())); got != want {
			t.Errorf("version %x: got %s, want %s", version, got, want)
		}
		_ = conn.Close()
	}
}

func TestBackendWithoutAPipelineRefusesSessions(t *testing.T) {
	w := newWorld(t)
	onlyHTTP := struct{ api.Backend }{w.backend}
	s := must(api.Start(api.Config{Backend: onlyHTTP, Listen: api.ListenOff, PostgresListen: "127.0.0.1:0"}))
	expectRefusal(t, "postgres://reader@"+s.PostgresAddr()+"/shop?sslmode=disable", string(pgerror.CannotConnectNow))
	w.check(s.Close(t.Context()))
}
