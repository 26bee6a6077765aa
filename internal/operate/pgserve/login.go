package pgserve

import (
	"bufio"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/localuser"
	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// The codes that a first message has in place of a protocol version.
const (
	cancelCode = 80877102
	tlsCode    = 80877103
	gssCode    = 80877104

	maxStartup = 10_000 // bytes, as in PostgreSQL
	// tlsHandshake is the first byte of a client that starts TLS without asking (sslnegotiation=direct).
	tlsHandshake = 0x16
)

// login negotiates TLS, authenticates the client and applies its settings.
func (s *session) login() error {
	if err := s.setReadDeadline(time.Now().Add(s.server.limits.login)); err != nil {
		return err
	}
	parameters, err := s.startup()
	if err != nil {
		return err
	}
	s.activity.User = clip(parameters["user"], maxName)
	if err := s.admit(parameters); err != nil {
		s.server.refused.WithLabelValues(string(explain(err).code)).Inc()
		return err
	}
	s.mu.Lock() // other goroutines can find the session now
	defer s.mu.Unlock()
	s.send(&pgproto3.AuthenticationOk{})
	s.reportSettings()
	s.send(&pgproto3.BackendKeyData{ProcessID: uint32(s.activity.PID), SecretKey: s.secret[:]})
	s.server.log.Debug("PostgreSQL client logged in", "client", s.activity.Address, "user", s.activity.User)
	return s.ready()
}

func (s *session) admit(parameters map[string]string) error {
	switch replication := parameters["replication"]; {
	case s.server.cfg.TLS != nil && s.certificate == nil:
		return failure(pgerror.InvalidAuthorization,
			"this server requires TLS").withHint("connect with sslmode=verify-full")
	case s.activity.User == "":
		return failure(pgerror.InvalidAuthorization,
			"the startup message has no user name").withHint("any name is accepted")
	case !slices.Contains([]string{"", "0", "false", "off", "no"}, replication):
		return failure(pgerror.FeatureNotSupported, "replication connections are not supported")
	}
	if err := s.authenticate(); err != nil {
		return err
	}
	v, err := s.peek()
	if err != nil {
		return err
	}
	v.release()
	if s.defaults, err = startupSettings(v.catalog.Source, parameters); err != nil {
		return err
	}
	s.settings = s.defaults
	rand.Read(s.secret[:])
	s.server.arrived(s.raw)
	return s.server.register(s)
}

// startup reads up to the startup message, and returns its parameters. A cancel request ends with io.EOF.
func (s *session) startup() (map[string]string, error) {
	if first, err := s.in.Peek(1); err == nil && first[0] == tlsHandshake && s.server.cfg.TLS != nil {
		if err := s.startTLS(); err != nil {
			return nil, err
		}
	}
	asked := map[uint32]bool{}
	for {
		n, err := s.length(maxStartup)
		if err != nil {
			return nil, err
		}
		body, err := s.read(n)
		if err != nil {
			return nil, err
		}
		if n < 4 {
			return nil, failure(pgerror.ProtocolViolation, "invalid startup message")
		}
		switch code := binary.BigEndian.Uint32(body); {
		case code == cancelCode:
			s.server.cancel(body)
			return nil, io.EOF
		case code != tlsCode && code != gssCode:
			return s.negotiate(code, body)
		case asked[code] || s.certificate != nil:
			return nil, failure(pgerror.ProtocolViolation, "encryption has been negotiated already")
		default:
			asked[code] = true
			if err := s.answerEncryption(code == tlsCode && s.server.cfg.TLS != nil); err != nil {
				return nil, err
			}
		}
	}
}

func (s *session) answerEncryption(accept bool) error {
	if !accept {
		s.out = append(s.out, 'N')
		return s.flush()
	}
	s.out = append(s.out, 'S')
	if err := s.flush(); err != nil {
		return err
	}
	return s.startTLS()
}

// startTLS passes all further input through TLS, including what is buffered. So nothing that was sent in the clear can
// pass for part of the encrypted session.
func (s *session) startTLS() error {
	config := s.server.cfg.TLS().Clone()
	config.NextProtos = []string{"postgresql"}
	conn := tls.Server(peekedConn{s.conn, s.in}, config)
	s.conn, s.in = conn, bufio.NewReaderSize(conn, smallMessage)
	s.broken = conn.HandshakeContext(s.ctx)
	if s.broken != nil {
		s.server.refused.WithLabelValues(string(pgerror.InvalidAuthorization)).Inc()
		s.server.log.Debug("TLS handshake with a PostgreSQL client", "client", s.activity.Address, "error", s.broken)
		return s.broken
	}
	var err error
	s.certificate, err = x509.ParseCertificate(config.Certificates[0].Certificate[0])
	return err
}

// negotiate decodes a startup message. If the client asks for more than version 3.0, it replies with what it supports.
func (s *session) negotiate(version uint32, body []byte) (map[string]string, error) {
	if version>>16 != 3 {
		return nil, failure(pgerror.FeatureNotSupported,
			"unsupported protocol %d.%d: this server speaks 3.0", version>>16, version&0xffff)
	}
	binary.BigEndian.PutUint32(body, pgproto3.ProtocolVersion30)
	var m pgproto3.StartupMessage
	if err := decode(&m, body); err != nil {
		return nil, err
	}
	var extensions []string
	for _, name := range slices.Sorted(maps.Keys(m.Parameters)) {
		if strings.HasPrefix(name, "_pq_.") {
			extensions = append(extensions, name)
			delete(m.Parameters, name)
		}
	}
	if version != pgproto3.ProtocolVersion30 || extensions != nil {
		// Clients expect the whole version in this field, although the manual calls it the minor one.
		s.send(&pgproto3.NegotiateProtocolVersion{NewestMinorProtocol: pgproto3.ProtocolVersion30, UnrecognizedOptions: extensions})
	}
	return m.Parameters, nil
}

// cancel handles the body of a cancel request. The protocol has no answer to it.
func (s *server) cancel(body []byte) {
	var m pgproto3.CancelRequest
	if m.Decode(body) != nil {
		return
	}
	if ses := s.session(int32(m.ProcessID)); ses != nil && subtle.ConstantTimeCompare(ses.secret[:], m.SecretKey) == 1 {
		ses.interrupt(failure(pgerror.QueryCanceled, "canceling statement due to user request"))
	}
}

// authenticate checks the client's token, or that it is local if there are no tokens.
func (s *session) authenticate() error {
	srv := s.server
	client, _ := netip.ParseAddrPort(s.activity.Address) // an address that is not IP is not local
	address := client.Addr().Unmap()
	if srv.cfg.Tokens == nil {
		return s.checkLocal(client)
	}
	exchange, err := s.scramExchange()
	if err != nil {
		return err
	}
	// The delay comes before the answer to any proof, so that a client cannot learn the result from its absence.
	if srv.failures.count(address, 0) >= srv.limits.freeLogins {
		if err := delay.Sleep(s.ctx, srv.limits.loginDelay); err != nil {
			return err
		}
	}
	token, signature := srv.scram.verify(srv.cfg.Tokens(), exchange)
	if token == "" {
		if srv.failures.count(address, 1) <= srv.limits.freeLogins {
			srv.log.Warn("PostgreSQL client refused: wrong token", "client", s.activity.Address, "user", s.activity.User)
		}
		return failure(pgerror.InvalidPassword, "password authentication failed for user %q", s.activity.User).
			withHint("the password is a token from the daemon's --read-token-file or --token-file, " +
				"or without those from the file PIPELINE.token in its --data directory")
	}
	s.token = token
	s.send(&pgproto3.AuthenticationSASLFinal{Data: signature})
	return nil
}

// checkLocal decides about a client if there are no tokens.
func (s *session) checkLocal(client netip.AddrPort) error {
	if !client.Addr().Unmap().IsLoopback() {
		return failure(pgerror.InvalidAuthorization, "without a token, only loopback clients are served").
			withHint("start the daemon with --read-token-file")
	}
	if s.server.cfg.AllowLocalUsers {
		return nil
	}
	own, _ := netip.ParseAddrPort(s.raw.LocalAddr().String()) // no socket has an invalid address, so that is refused
	if err := localuser.Check(client, own); err != nil {
		// The remedy is part of the message, because many drivers do not show the hint of a failed login.
		return failure(pgerror.InvalidAuthorization, "%v; run the client as the pipeline's user, or start the daemon with "+
			"--read-token-file to require a token, or with --allow-local-users to admit all users of this machine", err)
	}
	return nil
}

// failedLogins counts the wrong passwords of each address in the current minute.
type failedLogins struct {
	mu     sync.Mutex
	since  time.Time
	counts map[netip.Addr]int
}

// count adds failures, and returns the total. Once the table is full, further addresses share one count.
func (f *failedLogins) count(address netip.Addr, add int) int {
	const maxAddresses = 1024
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.since) > time.Minute {
		f.since, f.counts = time.Now(), map[netip.Addr]int{}
	}
	if _, known := f.counts[address]; !known && len(f.counts) >= maxAddresses {
		address = netip.Addr{}
	}
	if add > 0 {
		f.counts[address] += add
	}
	return f.counts[address]
}
