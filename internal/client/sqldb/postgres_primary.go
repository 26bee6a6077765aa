package sqldb

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Trying the hosts of a URL in order is not enough to follow a failover. A frozen host costs each new connection a
// timeout, and a former primary that resumes still claims to be a primary. But each promotion starts a higher timeline.
// So all hosts are polled, connections try the primary with the highest timeline first, and those to a lower timeline
// are closed and refused.

const (
	// pollEvery is the interval at which the hosts are polled while there are connections.
	pollEvery = 10 * time.Second
	// pollWait is for how long after the start of a poll new connections wait for its answer.
	pollWait = 2 * time.Second
)

// primary is what a primary server says about its write-ahead log. system and timeline are zero if it does not say.
type primary struct {
	address  string
	system   string // the system identifier; only timelines of the same system can be compared
	timeline uint64
}

// host is one host of a URL.
type host struct {
	name    string          // host:port
	primary *primary        // nil unless its last poll has found a primary
	polled  <-chan struct{} // is closed when the current poll ends or has taken pollWait; nil between polls
}

// primaryTracker follows the primary among the hosts of a URL.
type primaryTracker struct {
	config func() (*pgconn.Config, error) // for the connections of polls

	mu        sync.Mutex
	hosts     []*host
	preferred string              // the name of the host that was last found to be the current primary
	newest    map[string]primary  // by system
	sockets   map[*socket]primary // the admitted connections
	watching  bool                // a timer will call watch
}

func newPrimaryTracker(names []string, config func() (*pgconn.Config, error)) *primaryTracker {
	t := &primaryTracker{config: config, newest: map[string]primary{}, sockets: map[*socket]primary{}}
	for _, name := range names {
		t.hosts = append(t.hosts, &host{name: name})
	}
	return t
}

// direct makes a connection try the current primary first, and refuse a former one. cfg must dial with a liveness.
func (t *primaryTracker) direct(ctx context.Context, cfg *pgconn.Config) {
	t.refresh(ctx)
	t.mu.Lock()
	preferred, others := splitTargets(cfg, t.preferred)
	t.mu.Unlock()
	setTargets(cfg, append(preferred, others...))

	validate := cfg.ValidateConnect
	if validate == nil {
		validate = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}
	cfg.ValidateConnect = func(ctx context.Context, c *pgconn.PgConn) error {
		if err := validate(ctx, c); err != nil {
			return err
		}
		p, err := identifyPrimary(ctx, c)
		if err != nil {
			return err
		}
		return t.admit(socketOf(c), p)
	}
}

// refresh polls the hosts and waits briefly for their answers, unless watch is running and knows the primary.
func (t *primaryTracker) refresh(ctx context.Context) {
	var polls []<-chan struct{}
	t.mu.Lock()
	if !t.hasConnections() || !slices.ContainsFunc(t.hosts, t.isCurrent) {
		polls = t.startPolls()
	}
	t.mu.Unlock()
	for _, polled := range polls {
		select {
		case <-polled:
		case <-ctx.Done():
		}
	}
}

// admit registers a new connection, or refuses it if its server is a former primary.
func (t *primaryTracker) admit(s *socket, p primary) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.observe(p)
	if err := t.checkCurrent(p); err != nil {
		return err
	}
	t.sockets[s] = p
	if !t.watching {
		t.watching = true
		time.AfterFunc(pollEvery, t.watch)
	}
	return nil
}

// watch polls the hosts periodically, for as long as there are connections.
func (t *primaryTracker) watch() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watching = t.hasConnections()
	if t.watching {
		t.startPolls()
		time.AfterFunc(pollEvery, t.watch)
	}
}

// hasConnections forgets the closed connections, and reports whether any is left. The caller holds t.mu.
func (t *primaryTracker) hasConnections() bool {
	maps.DeleteFunc(t.sockets, func(s *socket, _ primary) bool { return s.isClosed() })
	return len(t.sockets) > 0
}

// startPolls polls each host that is not being polled, and returns host.polled of all. The caller holds t.mu.
func (t *primaryTracker) startPolls() (polls []<-chan struct{}) {
	for _, h := range t.hosts {
		if h.polled == nil {
			awaited, done := context.WithTimeout(context.Background(), pollWait)
			h.polled = awaited.Done()
			go func() {
				defer done()
				t.poll(h)
			}()
		}
		polls = append(polls, h.polled)
	}
	return polls
}

func (t *primaryTracker) poll(h *host) {
	p, err := t.query(h.name)
	t.mu.Lock()
	defer t.mu.Unlock()
	h.primary = nil
	if err == nil { // a connection that needs this host reports its error
		h.primary = &p
		t.observe(p)
	}
	if i := slices.IndexFunc(t.hosts, t.isCurrent); i >= 0 {
		t.preferred = t.hosts[i].name
	}
	h.polled = nil
}

// isCurrent reports whether a host's last poll has found a primary that no other has replaced. The caller holds t.mu.
func (t *primaryTracker) isCurrent(h *host) bool {
	return h.primary != nil && t.checkCurrent(*h.primary) == nil
}

// query connects to one host. It fails if that is not a primary.
func (t *primaryTracker) query(name string) (primary, error) {
	cfg, err := t.config()
	if err != nil {
		return primary{}, err
	}
	own, _ := splitTargets(cfg, name)
	if len(own) == 0 {
		return primary{}, fmt.Errorf("the service file or the environment no longer lists %s", name)
	}
	setTargets(cfg, own)
	cfg.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	ctx, cancel := context.WithTimeout(context.Background(), cfg.ConnectTimeout)
	defer cancel()
	c, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		return primary{}, err
	}
	defer c.Close(ctx) //nolint:errcheck // it only reads
	return identifyPrimary(ctx, c)
}

// observe records a primary, and closes the connections to those that it has replaced. The caller holds t.mu.
func (t *primaryTracker) observe(p primary) {
	if p.timeline <= t.newest[p.system].timeline {
		return
	}
	t.newest[p.system] = p
	for s, server := range t.sockets { // order: all are closed
		if err := t.checkCurrent(server); err != nil {
			s.abort(err)
		}
	}
}

// checkCurrent returns an error if another primary has replaced p. The caller holds t.mu.
func (t *primaryTracker) checkCurrent(p primary) error {
	newest := t.newest[p.system]
	if p.timeline >= newest.timeline {
		return nil
	}
	return fmt.Errorf("the server at %s is a former primary: it is on timeline %d, and %s was promoted to timeline %d "+
		"(if that was a mistake, stop the promoted server and restart this process)",
		p.address, p.timeline, newest.address, newest.timeline)
}

// identifyPrimary reads a server's system identifier and timeline. It fails only if the connection does: a standby, or
// a server that lacks or forbids these functions, has neither.
func identifyPrimary(ctx context.Context, c *pgconn.PgConn) (primary, error) {
	p := primary{address: c.Conn().RemoteAddr().String()}
	// The timeline in pg_control_checkpoint changes only some time after a promotion.
	results, err := c.Exec(ctx, `SELECT system_identifier,
	pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8)
FROM pg_catalog.pg_control_system()`).ReadAll()
	if err != nil && c.IsClosed() {
		return p, err
	}
	if err == nil && len(results) == 1 && len(results[0].Rows) == 1 {
		row := results[0].Rows[0]
		if timeline, err := strconv.ParseUint(string(row[1]), 16, 32); err == nil {
			p.system = string(row[0])
			p.timeline = timeline
		}
	}
	return p, nil
}

// socketOf returns the socket of a connection that a liveness has dialed.
func socketOf(c *pgconn.PgConn) *socket {
	conn := c.Conn()
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	return conn.(*socket)
}

// targets returns what a connection tries, in order. A host appears twice if TLS is optional.
func targets(cfg *pgconn.Config) []*pgconn.FallbackConfig {
	first := &pgconn.FallbackConfig{Host: cfg.Host, Port: cfg.Port, TLSConfig: cfg.TLSConfig}
	return append([]*pgconn.FallbackConfig{first}, cfg.Fallbacks...)
}

func setTargets(cfg *pgconn.Config, all []*pgconn.FallbackConfig) {
	cfg.Host = all[0].Host
	cfg.Port = all[0].Port
	cfg.TLSConfig = all[0].TLSConfig
	cfg.Fallbacks = all[1:]
}

// splitTargets returns the targets of the named host, and those of the other hosts.
func splitTargets(cfg *pgconn.Config, name string) (own, others []*pgconn.FallbackConfig) {
	for _, target := range targets(cfg) {
		if hostName(target) == name {
			own = append(own, target)
		} else {
			others = append(others, target)
		}
	}
	return own, others
}

func hostName(target *pgconn.FallbackConfig) string {
	return net.JoinHostPort(target.Host, strconv.Itoa(int(target.Port)))
}

// hostNames returns host:port of each host.
func hostNames(cfg *pgconn.Config) (names []string) {
	for _, target := range targets(cfg) {
		names = append(names, hostName(target))
	}
	return slices.Compact(names)
}
