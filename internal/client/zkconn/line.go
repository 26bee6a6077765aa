package zkconn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// The constants of ZooKeeper's protocol that the type line uses.
const (
	xidEvent = -1 // a frame that answers no request
	xidAuth  = -4

	opExists  = 3
	opGetData = 4
	opSync    = 9
	opAuth    = 100
	opClose   = -11

	passwordBytes = 16
	// minHello and maxHello bound the server's answer to a request for a session: without and with the read-only flag, and
	// some room for what a later version may add.
	minHello = 4 + 4 + 8 + 4 + passwordBytes
	maxHello = 256
)

// line is one connection with one server. The client library uses it as a net.Conn.
//
// The library allows its handshake many times the session timeout, sends credentials concurrently with requests, and
// hides why a handshake fails. So line performs the handshake: in the library's first Read it receives the server's
// reply and authenticates, under one deadline, and only then returns the reply.
//
// It also times requests. The server answers in order, so each reply identifies when its request was sent.
type line struct {
	net.Conn
	owner    *Conn
	gen      *generation
	server   string
	deadline time.Time // the deadline of the handshake

	// These belong to the library's goroutine that connects, which uses them before it starts its reader and its
	// writer.
	ready bool
	seen  int64  // the last zxid that the session has seen
	hello []byte // the part of the server's answer that the library has not read yet

	// These belong to the goroutine that reads. They hold the first bytes of the current frame, and the number of its
	// bytes that are still to come.
	head [8]byte
	have int
	skip int

	// forget stops watching the generation's context. It is set once, under mu, before the line is used.
	forget func() bool

	mu      sync.Mutex    // may be taken under Conn.mu, not the other way round
	sent    []time.Time   // when each unanswered request was sent, oldest first
	heard   time.Time     // when the last bytes came
	last    time.Duration // how long the last answer took
	reason  *failure      // why the line ended, once it has
	handing time.Time     // when the session was asked for
}

// failure is why a server or a connection failed.
type failure struct {
	code batch.Code
	text string // begins in lower case, names no server
	at   time.Time
}

func (l *line) Read(b []byte) (int, error) {
	if !l.ready {
		if f := l.handshake(); f != nil {
			l.end(f)
			return 0, errors.New(f.text)
		}
		l.ready = true
		_ = l.Conn.SetDeadline(time.Time{})
	}
	if len(l.hello) > 0 {
		n := copy(b, l.hello)
		l.hello = l.hello[n:]
		return n, nil
	}
	n, err := l.Conn.Read(b)
	if n > 0 {
		l.scan(b[:n])
	}
	if err != nil {
		l.end(l.explain(err))
	}
	return n, err
}

// Write is called with one whole frame. The first asks for a session.
func (l *line) Write(b []byte) (int, error) {
	now := l.owner.now()
	l.mu.Lock()
	if l.ready {
		l.sent = append(l.sent, now)
	} else {
		l.handing = now
		l.seen = int64(binary.BigEndian.Uint64(b[4+4:])) // after the length and the protocol version
	}
	l.mu.Unlock()
	n, err := l.Conn.Write(b)
	if err != nil {
		l.end(l.explain(err))
	}
	return n, err
}

// Close implements net.Conn for the client library.
func (l *line) Close() error {
	l.end(&failure{code: batch.CodeZKCut, text: "the connection has been closed"})
	return nil
}

// The methods below ignore the library's deadlines during the handshake, which has its own deadline.

func (l *line) SetDeadline(t time.Time) error {
	if !l.ready {
		return nil
	}
	return l.Conn.SetDeadline(t)
}

func (l *line) SetReadDeadline(t time.Time) error {
	if !l.ready {
		return nil
	}
	return l.Conn.SetReadDeadline(t)
}

func (l *line) SetWriteDeadline(t time.Time) error {
	if !l.ready {
		return nil
	}
	return l.Conn.SetWriteDeadline(t)
}

// end closes the connection. Only the first cause is kept.
func (l *line) end(f *failure) {
	l.mu.Lock()
	first := l.reason == nil
	if first {
		f.at = l.owner.now()
		l.reason = f
	}
	l.mu.Unlock()
	if first {
		l.forget()
		hangUp(l.Conn)
		l.owner.lost(l, f)
	}
}

// wasCut reports whether the connection was closed or reset, as opposed to timing out.
func (l *line) wasCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reason != nil && l.reason.code == batch.CodeZKCut
}

// explain names the cause of a failed read or write on an established connection.
func (l *line) explain(err error) *failure {
	if isTimeout(err) {
		l.mu.Lock()
		quiet := l.owner.now().Sub(l.heard)
		l.mu.Unlock()
		return &failure{code: batch.CodeZKNoAnswer, text: "no answer for " + rounded(quiet)}
	}
	if errors.Is(err, io.EOF) {
		return &failure{code: batch.CodeZKCut, text: "the server, or something on the way, has closed the connection"}
	}
	return &failure{code: batch.CodeZKCut, text: "the connection was lost: " + plain(err)}
}

// closedEarly says that the other side closed the connection instead of answering.
const closedEarly = "accepts connections and closes them without an answer, as a server does when this host exceeds " +
	"its maxClientCnxns"

// handshake receives the server's reply to the session request, and authenticates.
func (l *line) handshake() *failure {
	_ = l.Conn.SetDeadline(l.deadline)
	hello, s, f := l.greet()
	if f != nil {
		return f
	}
	if s.id == 0 {
		l.owner.expired(l.gen)
		return &failure{code: batch.CodeZKExpired, text: "says that the session has expired"}
	}
	if f := l.authenticate(); f != nil {
		return f
	}
	l.hello = hello
	l.mu.Lock()
	l.heard = l.owner.now()
	l.last = l.heard.Sub(l.handing)
	l.mu.Unlock()
	l.owner.connected(l, s.id, s.timeout)
	return nil
}

// granted describes the session that a server has granted.
type granted struct {
	id      int64 // 0 if the requested session has expired
	timeout time.Duration
}

// greet receives and parses the server's reply to the session request.
func (l *line) greet() (hello []byte, s granted, f *failure) {
	const after = "the session request"
	hello = make([]byte, 4, 4+maxHello)
	if f := l.take(hello, after); f != nil {
		return nil, s, f
	}
	n := int(binary.BigEndian.Uint32(hello))
	if n < minHello || n > maxHello {
		return nil, s, l.stranger(hello)
	}
	hello = hello[:4+n]
	body := hello[4:]
	if f := l.take(body, after); f != nil {
		return nil, s, f
	}
	if binary.BigEndian.Uint32(body) != 0 || binary.BigEndian.Uint32(body[16:]) != passwordBytes {
		return nil, s, l.stranger(hello)
	}
	s.timeout = time.Duration(int32(binary.BigEndian.Uint32(body[4:]))) * time.Millisecond
	s.id = int64(binary.BigEndian.Uint64(body[8:]))
	return hello, s, nil
}

// authenticate presents the credentials, if there are any.
func (l *line) authenticate() *failure {
	cfg := &l.owner.cfg
	if cfg.User == "" {
		return nil
	}
	body := binary.BigEndian.AppendUint32(nil, 0)
	body = appendString(appendString(body, "digest"), cfg.User+":"+cfg.Password)
	if _, err := l.Conn.Write(request(xidAuth, opAuth, body)); err != nil {
		return l.explainHandshake(err, "the credentials")
	}
	// An answer is a header of xid (4 bytes), zxid (8) and error (4).
	var head [4 + 16]byte
	if f := l.take(head[:], "the credentials"); f != nil {
		return f
	}
	if xid := int32(binary.BigEndian.Uint32(head[4:])); xid != xidAuth {
		return l.stranger(head[:])
	}
	if more := int(binary.BigEndian.Uint32(head[:])) - 16; more > 0 && more <= maxHello {
		if f := l.take(make([]byte, more), "the credentials"); f != nil {
			return f
		}
	}
	switch code := int32(binary.BigEndian.Uint32(head[16:])); code {
	case 0:
		return nil
	case errAuthFailed:
		return &failure{code: batch.CodeZKNoAuth, text: fmt.Sprintf("has refused the credentials of digest user %s", cfg.User)}
	default:
		return &failure{code: batch.CodeZKNoAuth, text: fmt.Sprintf("has answered the credentials of digest user %s with error %d", cfg.User, code)}
	}
}

func (l *line) take(b []byte, after string) *failure {
	if _, err := io.ReadFull(l.Conn, b); err != nil {
		return l.explainHandshake(err, after)
	}
	return nil
}

func (l *line) explainHandshake(err error, after string) *failure {
	switch {
	case isTimeout(err):
		// A web server would not answer either, because it waits for the end of an HTTP request line.
		if !l.owner.knows(l.server) && isWeb(l.gen.ctx, &l.owner.cfg, l.server) {
			return &failure{code: batch.CodeZKNotZK, text: "something else answers there: a web server (HTTP)"}
		}
		return &failure{
			code: batch.CodeZKNoAnswer,
			text: fmt.Sprintf("accepts connections, but has not answered %s within %v", after, l.owner.cfg.ConnectTimeout),
		}
	case isAlert(err): // with TLS 1.3, a refusal arrives only after the TLS handshake
		return refusedTLS(err)
	case l.gen.ctx.Err() != nil:
		return &failure{code: batch.CodeZKCut, text: "the connection has been closed"}
	}
	return explainSilent(l.gen.ctx, &l.owner.cfg, l.server, l.seen)
}

// stranger describes a server that is not ZooKeeper by its first bytes.
func (*line) stranger(first []byte) *failure {
	return &failure{code: batch.CodeZKNotZK, text: "something else answers there: " + sample(first)}
}

// scan tracks the frames in the bytes from the server.
func (l *line) scan(b []byte) {
	now := l.owner.now()
	var confirmed time.Time
	l.mu.Lock()
	l.heard = now
	for len(b) > 0 {
		if l.skip > 0 {
			n := min(l.skip, len(b))
			l.skip -= n
			b = b[n:]
			continue
		}
		n := copy(l.head[l.have:], b)
		l.have += n
		b = b[n:]
		if l.have < len(l.head) {
			break
		}
		l.have = 0
		l.skip = max(0, int(int32(binary.BigEndian.Uint32(l.head[:])))-4)
		if xid := int32(binary.BigEndian.Uint32(l.head[4:])); xid == xidEvent || len(l.sent) == 0 {
			continue
		}
		confirmed = l.sent[0]
		l.last = now.Sub(confirmed)
		l.sent = l.sent[1:]
	}
	l.mu.Unlock()
	l.owner.heard(l, now, confirmed)
}

// waiting returns how long the oldest request has waited for its answer, and whether anything has come since it was sent.
func (l *line) waiting() (how time.Duration, answering bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.sent) == 0 {
		return 0, true
	}
	return l.owner.now().Sub(l.sent[0]), l.heard.After(l.sent[0])
}

// answered returns how long the last answer took.
func (l *line) answered() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// request encodes a request as a frame of the protocol.
func request(xid, op int32, body []byte) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(8+len(body)))
	b = binary.BigEndian.AppendUint32(b, uint32(xid))
	b = binary.BigEndian.AppendUint32(b, uint32(op))
	return append(b, body...)
}
