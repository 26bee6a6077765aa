package kafka

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kgo"
)

// identityCheckEvery limits how often responses cause the credential files to be read.
const identityCheckEvery = time.Second

// identity is what determines the principal of a new connection, as far as it can change while the process runs.
type identity struct {
	certificate string // the client's, in DER
	subject     string // of the bearer token
}

// readIdentity reads the credential files. It fails while they are incomplete, as during their replacement.
func (c *Config) readIdentity() (id identity, err error) {
	if c.TLS.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(c.TLS.CertFile, c.TLS.KeyFile)
		if err != nil {
			return id, err
		}
		id.certificate = string(pair.Certificate[0])
	}
	if c.SASL.TokenFile != "" {
		token, err := readSecret("sasl.token_file", c.SASL.TokenFile)
		if err != nil {
			return id, err
		}
		id.subject = tokenSubject(token)
	}
	return id, nil
}

// tokenSubject returns the subject of a JWT, so that renewing the token does not close any connections. For any other
// kind of token, it returns the token itself.
func tokenSubject(token string) string {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return token
	}
	var claims struct {
		Sub string `json:"sub"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Sub == "" {
		return token
	}
	return claims.Sub
}

// identityWatcher is a client hook that closes the connections of a replaced identity. A broker determines the
// principal once for each connection, and keeps the connection open when that principal loses its permissions. The
// client reconnects and repeats the interrupted requests.
type identityWatcher struct {
	read func() (identity, error)
	log  hclog.Logger

	mu      sync.Mutex
	current identity
	changed time.Time              // when current was first read; zero for the initial identity
	checked time.Time              // when the files were last read
	conns   map[net.Conn]time.Time // the open connections, and when their dial began
}

var (
	_ kgo.HookBrokerConnect    = (*identityWatcher)(nil)
	_ kgo.HookBrokerDisconnect = (*identityWatcher)(nil)
	_ kgo.HookBrokerRead       = (*identityWatcher)(nil)
)

func newIdentityWatcher(read func() (identity, error), log hclog.Logger) *identityWatcher {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	w := &identityWatcher{read: read, log: log, conns: map[net.Conn]time.Time{}}
	w.current, _ = read() // a connection reports unreadable files
	return w
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (w *identityWatcher) OnBrokerConnect(_ kgo.BrokerMetadata, took time.Duration, conn net.Conn, err error) {
	if err != nil {
		return
	}
	began := time.Now().Add(-took)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conns[conn] = began
	w.check() // always, because the files may have been replaced during the handshake
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (w *identityWatcher) OnBrokerDisconnect(_ kgo.BrokerMetadata, conn net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.conns, conn)
}

// OnBrokerRead implements kgo.HookBrokerRead. A client that is being refused keeps getting responses, so no timer is
// needed.
func (w *identityWatcher) OnBrokerRead(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.checked) >= identityCheckEvery {
		w.check()
	}
}

// check reads the files, and closes each connection that may have an earlier identity. The caller holds w.mu.
func (w *identityWatcher) check() {
	id, err := w.read()
	w.checked = time.Now()
	if err == nil && id != w.current {
		w.current, w.changed = id, w.checked
		w.log.Info("the client certificate or the token's subject has changed; reconnecting to Kafka")
	}
	for conn, began := range w.conns {
		if began.Before(w.changed) {
			delete(w.conns, conn)
			go conn.Close() //nolint:errcheck // closing a TLS connection can block on its last write
		}
	}
}
