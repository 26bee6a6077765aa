package zkconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/zkaddr"
)

// maxCalls bounds the calls in flight. It is below the client library's queue size, so a call never blocks there.
const maxCalls = 12

// maxAnswer bounds an answer: a list of children can exceed what a request may have.
const maxAnswer = 64 << 20

// State is the state of a session.
type State uint8

const (
	// Connecting means that there is no connection. The session may still exist on the servers.
	Connecting State = iota
	Connected
	// Expired means that the session has ended, with its ephemeral znodes and watches. A new one follows.
	Expired
	Closed
)

func (s State) String() string {
	switch s {
	case Connecting:
		return "connecting"
	case Connected:
		return "connected"
	case Expired:
		return "expired"
	case Closed:
	}
	return "closed"
}

// Session is a snapshot of the session.
type Session struct {
	// Number counts the sessions of a Conn: 0 before the first, then rising by one with each.
	Number  uint64
	ID      int64
	State   State
	Since   time.Time // when the session entered State
	Server  string    // the connected server, or the last server that was connected
	Timeout time.Duration
	// LastHeard is when anything last came from a server.
	LastHeard time.Time
	// Confirmed is when the latest answered request was sent. The servers count the session timeout from no earlier
	// time.
	Confirmed time.Time
	// Lines counts the connections that the Conn has had.
	Lines uint64
}

// Deadline returns the time until which the servers are sure to keep the session. It is zero before the first session.
func (s Session) Deadline() time.Time {
	if s.Number == 0 {
		return time.Time{}
	}
	return s.Confirmed.Add(s.Timeout)
}

// Conn is a session with an ensemble, which is replaced when it expires. It is safe for concurrent use.
//
// Each session has its own client of the library. A client that is left alone opens a new session after an expiry, and
// sends requests in it that were meant for the old one.
type Conn struct {
	cfg    Config
	log    hclog.Logger
	now    func() time.Time
	ctx    context.Context //nolint:containedctx // the Conn's own life
	cancel context.CancelFunc
	places chan struct{} // a semaphore with one element for each call in progress
	wg     sync.WaitGroup

	mu       sync.Mutex
	gen      *generation
	line     *line // nil while not connected
	session  Session
	changed  chan struct{} // closed at each change of State or session
	renewed  chan struct{} // see Renewed
	watchers map[chan Session]struct{}
	failures map[string]*failure // each server's latest failure since the last connection
	aside    map[string]*failure // the failures from before the last connection, and those of name lookups
	loss     *failure            // why the last connection ended
	down     time.Time           // since when there has been no connection
	first    int                 // the server to begin with
	known    map[string]bool     // servers that have given us a session
}

// generation is one client of the library: one session.
type generation struct {
	zk     *zk.Conn
	ctx    context.Context //nolint:containedctx // the client's own life
	cancel context.CancelFunc
	hosts  *hosts
	number uint64        // the number of its session, or 0 before it has one; guarded by Conn.mu
	done   chan struct{} // closed when the library's goroutines have ended
}

// New validates the settings and starts to connect in the background.
func New(cfg Config) (*Conn, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	c := &Conn{
		cfg:      cfg,
		log:      cfg.Logger,
		now:      time.Now,
		places:   make(chan struct{}, maxCalls),
		changed:  make(chan struct{}),
		renewed:  make(chan struct{}),
		watchers: make(map[chan Session]struct{}),
		failures: make(map[string]*failure),
		aside:    make(map[string]*failure),
		known:    make(map[string]bool),
		// Start at different servers, to spread the processes of a fleet over the ensemble.
		first: os.Getpid() % len(cfg.Servers),
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session.Since = c.now()
	c.down = c.session.Since
	c.open()
	if cfg.Dial == nil {
		c.wg.Go(c.resolve)
	}
	return c, nil
}

// resolve looks up all names once, so that an unknown one is reported even if another server connects.
func (c *Conn) resolve() {
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.ConnectTimeout)
	defer cancel()
	for _, server := range c.cfg.Servers {
		host, _, err := net.SplitHostPort(server)
		if err != nil {
			panic("zkconn: a server that was checked is not host:port: " + err.Error())
		}
		if net.ParseIP(host) != nil {
			continue
		}
		_, err = net.DefaultResolver.LookupHost(ctx, host)
		if err == nil || c.ctx.Err() != nil {
			continue
		}
		f := explainDial(err, c.cfg.ConnectTimeout)
		if f.code != batch.CodeZKUnresolved {
			continue
		}
		f.at = c.now()
		c.log.Warn("a ZooKeeper server's name can't be resolved; the others are used", "server", server, "code", string(f.code), "error", plain(err))
		c.mu.Lock()
		c.aside[server] = f
		c.mu.Unlock()
	}
}

// complete checks the settings and fills in the defaults.
func (cfg *Config) complete() error {
	bad := func(format string, args ...any) error {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "zookeeper", fmt.Errorf(format, args...), "correct the setting")
	}
	if len(cfg.Servers) == 0 {
		return bad("no servers are given")
	}
	for _, s := range cfg.Servers {
		if err := zkaddr.Check(s); err != nil {
			return bad("servers: %w", err)
		}
	}
	if cfg.Chroot == "/" {
		cfg.Chroot = ""
	}
	if err := checkPath(cfg.Chroot); cfg.Chroot != "" && err != nil {
		return bad("chroot: %w", err)
	}
	if cfg.User == "" && cfg.Password != "" {
		return bad("a password is given, and no user")
	}
	if strings.Contains(cfg.User, ":") {
		return bad("user %q has a colon", cfg.User)
	}
	cfg.SessionTimeout = cmp.Or(cfg.SessionTimeout, DefaultSessionTimeout)
	cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, DefaultConnectTimeout)
	cfg.CallTimeout = cmp.Or(cfg.CallTimeout, DefaultCallTimeout)
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, DefaultMaxBytes)
	cfg.quick = cmp.Or(cfg.quick, quickLine)
	for _, d := range []time.Duration{cfg.SessionTimeout, cfg.ConnectTimeout, cfg.CallTimeout} {
		if d < time.Millisecond {
			return bad("a timeout of %v is too short", d)
		}
	}
	if cfg.MaxBytes < 0 {
		return bad("%d bytes is not a valid limit", cfg.MaxBytes)
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	cfg.Servers = slices.Clone(cfg.Servers)
	return nil
}

// open starts a client of the library. Conn.mu is held.
func (c *Conn) open() {
	g := &generation{hosts: &hosts{servers: c.cfg.Servers, now: c.now, soon: c.cfg.quick, next: c.first}, done: make(chan struct{})}
	g.ctx, g.cancel = context.WithCancel(c.ctx)
	c.gen = g
	const bufferRoom = 64 << 10 // the buffer's extra room beyond a request of MaxBytes
	client, events, err := zk.Connect(c.cfg.Servers, c.cfg.requestedTimeout(),
		zk.WithHostProvider(g.hosts),
		zk.WithDialer(func(_, server string, _ time.Duration) (net.Conn, error) { return c.dial(g, server) }),
		zk.WithLogger(libraryLog{c.log}),
		zk.WithLogInfo(false),
		zk.WithMaxBufferSize(maxAnswer),
		zk.WithMaxConnBufferSize(c.cfg.MaxBytes+bufferRoom),
	)
	if err != nil {
		panic(fmt.Sprintf("zkconn: settings that were checked are refused: %v", err))
	}
	g.zk = client
	c.wg.Go(func() {
		defer close(g.done)
		for range events { // the channel closes when the library's goroutines have ended
		}
	})
}

// dial opens a connection to a server for the client of a session.
func (c *Conn) dial(g *generation, server string) (net.Conn, error) {
	deadline := time.Now().Add(c.cfg.ConnectTimeout)
	ctx, cancel := context.WithDeadline(g.ctx, deadline)
	defer cancel()
	conn, f := connect(ctx, &c.cfg, server)
	if f != nil {
		c.failed(g, server, f)
		return nil, errors.New(f.text)
	}
	l := &line{Conn: conn, owner: c, gen: g, server: server, deadline: deadline}
	// Closing the Conn interrupts a handshake. Close itself ends an established line, after its session. If the context
	// has already ended, end starts at once, and the lock makes it wait until forget is set.
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forget = context.AfterFunc(g.ctx, func() { l.end(&failure{code: batch.CodeZKCut, text: "the connection has been closed"}) })
	return l, nil
}

// failed records why a server cannot be reached.
func (c *Conn) failed(g *generation, server string, f *failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g != c.gen || g.ctx.Err() != nil {
		return
	}
	f.at = c.now()
	if before := c.failures[server]; before == nil || before.code != f.code || before.text != f.text {
		c.log.Debug("a ZooKeeper server can't be used", "server", server, "code", string(f.code), "error", f.text)
	}
	c.failures[server] = f
}

// connected records that the server has granted a session on the connection l.
func (c *Conn) connected(l *line, id int64, timeout time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.gen != c.gen || c.session.State == Closed {
		return
	}
	now := c.now()
	if l.gen.number == 0 {
		c.session.Number++
		l.gen.number = c.session.Number
		c.session.Confirmed = time.Time{}
		if c.session.Number > 1 {
			close(c.renewed)
			c.renewed = make(chan struct{})
		}
	}
	if timeout != c.session.Timeout && timeout != c.cfg.SessionTimeout.Truncate(time.Millisecond) {
		c.log.Warn("ZooKeeper does not grant session_timeout; see its minSessionTimeout and maxSessionTimeout",
			"server", l.server, "requested", c.cfg.SessionTimeout, "granted", timeout)
	}
	c.session.ID = id
	c.session.Timeout = timeout
	c.session.Server = l.server
	c.session.Lines++
	c.session.LastHeard = now
	c.confirm(l.handing)
	c.line = l
	maps.Copy(c.aside, c.failures)
	delete(c.aside, l.server)
	c.known[l.server] = true
	clear(c.failures)
	c.loss, c.down = nil, time.Time{}
	c.become(Connected)
	c.log.Debug("connected with ZooKeeper", "server", l.server, "session", fmt.Sprintf("%#x", id), "number", l.gen.number, "timeout", timeout)
}

// knows reports whether a server has ever granted a session.
func (c *Conn) knows(server string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[server]
}

func (c *Conn) confirm(t time.Time) {
	if t.After(c.session.Confirmed) {
		c.session.Confirmed = t
	}
}

// heard records that a server has sent data, and when the latest request that it answered was sent.
func (c *Conn) heard(l *line, now, confirmed time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l != c.line {
		return
	}
	c.session.LastHeard = now
	c.confirm(confirmed)
}

// lost records that the connection l has ended.
func (c *Conn) lost(l *line, f *failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.gen != c.gen || c.session.State == Closed || l.gen.ctx.Err() != nil {
		return
	}
	if l != c.line { // the connection was never established
		c.failures[l.server] = f
		c.abandonIfRolledBack(l.server, f)
		return
	}
	c.line = nil
	c.loss, c.down = f, c.now()
	c.log.Debug("the connection with ZooKeeper was lost", "server", l.server, "code", string(f.code), "error", f.text)
	c.become(Connecting)
}

// expired starts a new session after a server has reported that the current one has expired.
func (c *Conn) expired(g *generation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g != c.gen || c.session.State == Closed {
		return
	}
	c.log.Debug("the ZooKeeper session has expired", "session", fmt.Sprintf("%#x", c.session.ID), "number", g.number)
	c.renew(&failure{code: batch.CodeZKExpired, text: fmt.Sprintf("the session %#x has expired", c.session.ID)})
}

// abandonIfRolledBack starts a new session if the ensemble has lost transactions that the current one has seen. Servers
// refuse such a session for ever and never report it as expired. One server that is behind may only be a lagging
// follower, so the session is kept until all are behind or it has timed out. Conn.mu is held.
func (c *Conn) abandonIfRolledBack(server string, f *failure) {
	if f.code != batch.CodeZKRolledBack {
		return
	}
	hope := slices.ContainsFunc(c.cfg.Servers, func(s string) bool {
		return c.failures[s] == nil || c.failures[s].code != batch.CodeZKRolledBack
	})
	if hope && c.now().Before(c.session.Deadline()) {
		return
	}
	c.log.Warn("ZooKeeper has lost data; opening a new session", "server", server, "code", string(f.code), "error", f.text)
	c.renew(f)
}

// renew replaces the client library's session by a new one. Conn.mu is held.
func (c *Conn) renew(cause *failure) {
	g := c.gen
	c.line, c.loss = nil, cause
	clear(c.failures)
	c.become(Expired)
	c.first = g.hosts.position()
	c.open()
	c.wg.Go(g.shut)
}

// Renewed returns a channel that is closed when the next session replaces an earlier one.
func (c *Conn) Renewed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.renewed
}

// shut ends a client and waits for its goroutines.
func (g *generation) shut() {
	g.hosts.close()
	g.cancel()
	g.zk.Close()
	<-g.done
}

// become changes the state and notifies the watchers. Conn.mu is held.
func (c *Conn) become(s State) {
	c.session.State, c.session.Since = s, c.now()
	close(c.changed)
	c.changed = make(chan struct{})
	for w := range c.watchers {
		select {
		case <-w:
		default:
		}
		w <- c.session
	}
}

// Session returns what is known of the session.
func (c *Conn) Session() Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session
}

// Watch returns a channel with the current session and each change. A slow reader gets only the latest. The channel is
// never closed; stop unsubscribes.
func (c *Conn) Watch() (sessions <-chan Session, stop func()) {
	w := make(chan Session, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	w <- c.session
	c.watchers[w] = struct{}{}
	return w, func() {
		c.mu.Lock()
		delete(c.watchers, w)
		c.mu.Unlock()
	}
}

// Identity describes the identity with which the session authenticates, such as "digest user app".
func (c *Conn) Identity() string {
	if c.cfg.User != "" {
		return "digest user " + c.cfg.User
	}
	if c.cfg.TLS != nil && (c.cfg.TLS.GetClientCertificate != nil || len(c.cfg.TLS.Certificates) > 0) {
		return "the subject of the client certificate"
	}
	return "an anonymous client"
}

// Close ends the session, which deletes its ephemeral znodes, and stops all goroutines. If ctx ends first, it closes
// the connection and lets the session expire.
func (c *Conn) Close(ctx context.Context) error {
	c.mu.Lock()
	if c.session.State == Closed {
		c.mu.Unlock()
		return nil
	}
	g, l := c.gen, c.line
	c.line = nil
	c.become(Closed)
	c.mu.Unlock()

	g.hosts.close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if l == nil {
			g.cancel() // no server to notify
		}
		g.zk.Close()
		c.cancel()
		if l != nil {
			hangUp(l.Conn)
		}
		c.wg.Wait()
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
	}
	c.cancel()
	if l != nil {
		hangUp(l.Conn)
	}
	// The library waits at most this long for the answer to its request to close the session.
	const leave = 4 * time.Second
	t := time.NewTimer(leave)
	defer t.Stop()
	select {
	case <-ended:
		return nil
	case <-t.C:
		return batch.NewError(batch.Transient, batch.CodeTimeout, "zookeeper", fmt.Errorf("closing the session: %w", ctx.Err()), "")
	}
}

// position is the index of the server that comes next.
func (h *hosts) position() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.next % len(h.servers)
}

// libraryLog passes the client library's log to the trace level. Conn reports the same events itself.
type libraryLog struct{ log hclog.Logger }

func (l libraryLog) Printf(format string, args ...any) {
	if l.log.IsTrace() {
		l.log.Trace("zk: " + fmt.Sprintf(format, args...))
	}
}
