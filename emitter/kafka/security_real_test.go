//go:build realkafka

package kafka

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/kafkasink"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// keyPair is a certificate with its key.
type keyPair struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue returns a certificate for 127.0.0.1. Without an issuer, it is that of an authority.
func issue(t *testing.T, issuer *keyPair, name string) *keyPair {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: issuer == nil, BasicConstraintsValid: true,
	}
	if issuer == nil {
		issuer = &keyPair{cert, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, issuer.cert, key.Public(), issuer.key)
	check(t, err)
	cert, err = x509.ParseCertificate(der)
	check(t, err)
	return &keyPair{cert, key}
}

func (id *keyPair) certPEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: id.cert.Raw}))
}

// bothPEM returns the key and the certificate.
func (id *keyPair) bothPEM(t *testing.T) string {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(id.key)
	check(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})) + id.certPEM()
}

// replaceFile writes a file atomically, as a secret store does, and returns its path.
func replaceFile(t *testing.T, path, content string) string {
	t.Helper()
	check(t, os.WriteFile(path+".new", []byte(content), 0o600))
	check(t, os.Rename(path+".new", path))
	return path
}

func tempFile(t *testing.T, content string) string {
	t.Helper()
	return replaceFile(t, filepath.Join(t.TempDir(), "secret"), content)
}

// secured is a broker with ACLs. Its plaintext listener, which the cluster's own client uses, has all permissions.
type secured struct {
	*cluster
	ca           *keyPair
	caFile       string
	ssl, saslSSL string // addresses
}

func startSecured(t *testing.T) secured {
	t.Helper()
	const modules = "org.apache.kafka.common.security."
	b := secured{ca: issue(t, nil, "authority")}
	b.caFile = tempFile(t, b.ca.certPEM())
	opts := []testenv.Option{testenv.Secure()}
	for key, value := range map[string]string{
		"ssl.keystore.type": "PEM", "ssl.keystore.location": tempFile(t, issue(t, b.ca, "broker").bothPEM(t)),
		"ssl.truststore.type": "PEM", "ssl.truststore.location": b.caFile,
		"listener.name.ssl.ssl.client.auth": "requested",
		"sasl.enabled.mechanisms":           "SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",

		"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": modules + "scram.ScramLoginModule required;",
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": modules + "scram.ScramLoginModule required;",
		"listener.name.sasl_ssl.oauthbearer.sasl.jaas.config": modules +
			`oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`,

		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:ANONYMOUS",
	} {
		opts = append(opts, testenv.Set(key, value))
	}
	var k *testenv.KafkaServer
	k, b.cluster = ownCluster(t, opts...)
	b.ssl, b.saslSSL = k.SecureAddrs()
	return b
}

// on returns the broker for a subtest.
func (b secured) on(t *testing.T) secured {
	b.cluster = &cluster{t: t, addrs: b.addrs}
	b.connect()
	return b
}

// permit grants or withdraws a user's permissions on all groups and transactional IDs, and on the given topics.
func (b secured) permit(granted bool, user string, topics ...string) {
	b.t.Helper()
	acls := kadm.NewACLs().Topics(topics...).Groups("*").TransactionalIDs("*").Allow("User:" + user).AllowHosts("*").
		Operations(kmsg.ACLOperationAll).ResourcePatternType(kadm.ACLPatternLiteral)
	admin := kadm.NewClient(b.cl)
	var err error
	if granted {
		_, err = admin.CreateACLs(b.ctx(), acls)
	} else {
		_, err = admin.DeleteACLs(b.ctx(), acls)
	}
	check(b.t, err)
	b.awaitBroker()
}

func (b secured) setPassword(user, password string, mechanism kadm.ScramMechanism) {
	b.t.Helper()
	set := []kadm.UpsertSCRAM{{User: user, Password: password, Mechanism: mechanism, Iterations: 4096}}
	altered, err := kadm.NewClient(b.cl).AlterUserSCRAMs(b.ctx(), nil, set)
	check(b.t, errors.Join(err, altered.Error()))
	b.awaitBroker()
}

// awaitBroker waits until the broker has applied the controller's changes so far, which it does in order.
func (b secured) awaitBroker() {
	for range 2 { // within one update, topics are published before ACLs and credentials
		b.create(testenv.Unique("marker"), 1, nil)
	}
}

// connections can cut the connections of the clients that have it as a hook.
type connections struct {
	mu  sync.Mutex
	all []net.Conn
}

func (c *connections) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.all = append(c.all, conn)
	}
}

func (c *connections) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.all {
		_ = conn.Close()
	}
}

// writer delivers batches to a sink as the engine does.
type writer struct {
	t    *testing.T
	sink *kafkasink.Sink
	txid batch.Txid
}

func newWriter(t *testing.T, cfg Config) *writer {
	t.Helper()
	opts, err := cfg.ClientOptions(hclog.NewNullLogger())
	check(t, err)
	s, err := kafkasink.New(kafkasink.Config{Pipeline: cfg.Topics[0], Sink: "out", Topic: cfg.Topics[0], Client: opts, Timeout: patience})
	check(t, err)
	t.Cleanup(func() { _ = s.Close(t.Context()) })
	return &writer{t: t, sink: s}
}

func (w *writer) try(value string) error {
	ctx := w.t.Context()
	held, err := w.sink.Claim(ctx, 1)
	if err == nil && held.Txid == w.txid {
		records := []sink.Record{{Value: []byte(value), Timestamp: sink.NoTimestamp}}
		err = w.sink.Prepare(ctx, &sink.Output{Txid: w.txid + 1, Epoch: 1, Time: time.Now(), Parts: []sink.Part{{Records: records}}})
		if err == nil {
			err = w.sink.Commit(ctx)
		}
	}
	if err == nil {
		w.txid++
	}
	return err
}

// until repeats try while it fails transiently, and returns its last result.
func until(try func() error) (err error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		if err = try(); err == nil || batch.KindOf(err) == batch.Permanent || time.Now().After(deadline) {
			return err
		}
	}
}

// relays writes a record through the sink and reads it through the source. It returns the position after it.
func relays(s *source, w *writer, from int64, value string) int64 {
	s.t.Helper()
	check(s.t, until(func() error { return w.try(value) }))
	values, pos := s.read(s.Partitions()[0], from, 1)
	equalValues(s.t, "relayed", values, []string{value})
	return pos.Next
}

// refuses checks that both a source and a sink stop with a remedy that contains the text.
func refuses(t *testing.T, cfg Config, remedy string) {
	t.Helper()
	w := newWriter(t, cfg)
	for what, err := range map[string]error{
		"source": until(func() error { _, err := tryOpen(t, cfg); return err }),
		"sink":   until(func() error { return w.try("refused") }),
	} {
		e, ok := errors.AsType[*batch.Error](err)
		if !ok || e.Kind != batch.Permanent || e.Code != batch.CodeUnauthorized || !strings.Contains(e.Remedy, remedy) {
			t.Errorf("%s: %v, want a permanent refusal whose remedy has %q", what, err, remedy)
		}
	}
}

// rotates checks that a source and a sink wait while their credentials are revoked, and continue with renewed ones.
func rotates(t *testing.T, cfg Config, revoke, renew func()) {
	t.Helper()
	conns := &connections{}
	cfg.Opts = []kgo.Opt{kgo.WithHooks(conns)}
	s, w := open(t, cfg), newWriter(t, cfg)
	next := relays(s, w, 0, "before")

	revoke()
	conns.cut() // a broker checks a password or a token only when a client connects
	s.eventually("refusal of the source", func() bool {
		return batch.CodeOf(s.Status()[0].Err) == batch.CodeUnauthorized
	})
	if err := w.try("revoked"); err == nil || batch.KindOf(err) != batch.Transient {
		t.Fatalf("the sink with revoked credentials: %v, want a transient failure", err)
	}

	renew()
	relays(s, w, next, "after")
}

func TestRealSecurity(t *testing.T) {
	t.Parallel()
	shared := startSecured(t)
	run := func(name string, test func(*testing.T, secured, Config)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := shared.on(t)
			b.create(name, 1, nil)
			cfg := b.config(name)
			cfg.Brokers, cfg.TLS, cfg.DiscoverEvery = []string{b.saslSSL}, TLS{CAFile: b.caFile}, time.Second
			test(t, b, cfg)
		})
	}

	run("TLS", func(t *testing.T, b secured, cfg Config) {
		cfg.Brokers = []string{b.ssl}
		relays(open(t, cfg), newWriter(t, cfg), 0, "encrypted")
		cfg.TLS.ServerName = "another.example"
		refuses(t, cfg, "tls.server_name")
		cfg.TLS = TLS{CAFile: tempFile(t, issue(t, nil, "another authority").certPEM())}
		refuses(t, cfg, "tls.ca_file")
	})

	run("mTLS", func(t *testing.T, b secured, cfg Config) {
		file := tempFile(t, issue(t, issue(t, nil, "authority"), "old").bothPEM(t)) // by an authority of the same name
		cfg.Brokers, cfg.TLS.CertFile, cfg.TLS.KeyFile = []string{b.ssl}, file, file
		refuses(t, cfg, "tls.cert_file")
		replaceFile(t, file, issue(t, b.ca, "old").bothPEM(t))
		b.permit(true, "CN=old", "mTLS")
		b.permit(true, "CN=new", "mTLS")
		rotates(t, cfg,
			func() { b.permit(false, "CN=old", "mTLS") },
			func() { replaceFile(t, file, issue(t, b.ca, "new").bothPEM(t)) })
	})

	for name, mechanism := range map[string]kadm.ScramMechanism{"SCRAM-SHA-256": kadm.ScramSha256, "SCRAM-SHA-512": kadm.ScramSha512} {
		run(name, func(t *testing.T, b secured, cfg Config) {
			file := tempFile(t, "wrong\n")
			cfg.SASL = SASL{Mechanism: name, User: name, PasswordFile: file}
			b.setPassword(name, "old", mechanism)
			refuses(t, cfg, "password")
			replaceFile(t, file, "old\n")
			refuses(t, cfg, "grant")
			b.permit(true, name, name)
			rotates(t, cfg, func() { b.setPassword(name, "new", mechanism) }, func() { replaceFile(t, file, "new\n") })
		})
	}

	run("OAUTHBEARER", func(t *testing.T, b secured, cfg Config) {
		expired := bearerToken("bearer", -time.Hour)
		file := tempFile(t, expired)
		cfg.SASL = SASL{Mechanism: mechanismToken, TokenFile: file}
		b.permit(true, "bearer", "OAUTHBEARER")
		refuses(t, cfg, "token")
		replaceFile(t, file, bearerToken("bearer", time.Hour))
		rotates(t, cfg,
			func() { replaceFile(t, file, expired) },
			func() { replaceFile(t, file, bearerToken("bearer", 2*time.Hour)) })
	})

	run("credentials", func(t *testing.T, b secured, cfg Config) {
		var accepted atomic.Value
		accepted.Store("old")
		provider := func(w http.ResponseWriter, r *http.Request) {
			if !grants(r, accepted.Load().(string)) {
				respond(w, http.StatusUnauthorized, `{"error": "invalid_client"}`)
				return
			}
			token := bearerToken("app", time.Hour)
			respond(w, http.StatusOK, fmt.Sprintf(`{"access_token": %q, "expires_in": 1}`, token))
		}
		cfg.SASL = startProvider(t, provider)
		cfg.SASL.Extensions = "logicalCluster=lkc-1,identityPoolId=pool-2"
		refuses(t, cfg, "client secret")

		file := tempFile(t, "old\n")
		cfg.SASL.ClientSecret = ""
		cfg.SASL.ClientSecretFile = file
		b.permit(true, "app", cfg.Topics[0])
		tokens := sharedTokenCache(cfg.SASL.tokenEndpoint())
		revoke := func() {
			accepted.Store("new")
			for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
				if _, err := tokens.get(t.Context()); err != nil {
					return
				}
			}
			t.Fatal("the token has not expired")
		}
		rotates(t, cfg, revoke, func() { replaceFile(t, file, "new\n") })
	})

	run("subject", func(t *testing.T, b secured, cfg Config) {
		file := tempFile(t, bearerToken("first", time.Hour))
		cfg.SASL = SASL{Mechanism: mechanismToken, TokenFile: file}
		b.permit(true, "first", cfg.Topics[0])
		b.permit(true, "second", cfg.Topics[0])
		rotates(t, cfg,
			func() { b.permit(false, "first", cfg.Topics[0]) },
			func() { replaceFile(t, file, bearerToken("second", time.Hour)) })
	})

	// A topic that the user may not describe is missing from the listing, like one that was deleted.
	run("pattern", func(t *testing.T, b secured, cfg Config) {
		p := part("pattern", 0)
		cfg.Topics, cfg.Pattern = nil, "patt.*"
		cfg.SASL = SASL{Mechanism: mechanismToken, TokenFile: tempFile(t, bearerToken("reader", time.Hour))}
		b.permit(true, "reader", "pattern")
		b.produce("pattern", 0, "before")
		s := open(t, cfg)
		_, pos := s.read(p, 0, 1)

		b.permit(false, "reader", "pattern")
		b.produce("pattern", 0, "while denied")
		m, err := s.wanted(t.Context(), nil)
		check(t, err)
		if m["pattern"] == nil {
			t.Error("the denied topic counts as deleted")
		}
		s.eventually("refusal", func() bool { return batch.CodeOf(s.status(p).Err) == batch.CodeUnauthorized })
		_, err = tryOpen(t, cfg, pos)
		permanent(t, err, batch.CodeUnauthorized, batch.Partition{Source: "src", Topic: "pattern"}, "change the pattern")

		b.permit(true, "reader", "pattern")
		values, _ := s.read(p, pos.Next, 1)
		if joined := s.Discovered(); joined != nil || !slices.Equal(values, []string{"while denied"}) {
			t.Errorf("after the ACL was restored: read %q, joined %v", values, joined)
		}
	})
}
