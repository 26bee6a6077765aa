package sqldb

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/base/delay"
)

// One connection can go silent while its server is healthy: its backend process is stopped, or a proxy drops its
// traffic. The server can tell that from work, because pg_stat_activity then shows a backend that waits for us while we
// wait for it. A balancer can also keep a connection open after its backend has ended, or after a failover, and
// pg_stat_activity then lacks the backend. A connection is closed if two inspections in a row find one of these, and
// nothing arrives between them.
//
// A backend that is stopped while it computes looks busy. Only the caller's own timeout ends that wait.

// slowestUpload is the rate, in bytes per second, at which a request is assumed to leave the buffers on its way.
const slowestUpload = 16 << 10

// activity is what a backend is doing.
type activity int

const (
	mayBeWorking activity = iota
	awaitsRequest
	isStuck // it cannot send its result, or has not noticed that it was granted a lock
	isGone  // the primary server does not have it
)

// backend is the server's process for one connection.
type backend struct {
	pid     uint32
	inspect func(context.Context) activity
}

// superviseBackends starts to supervise each socket of an endpoint that has received nothing since the last call.
func (l *liveness) superviseBackends(ctx context.Context, e *endpoint) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range e.sockets {
		reads := s.readsAtTick
		s.readsAtTick = s.reads.Load()
		if s.backend.Load() == nil || !s.isSilentSince(reads) || s.supervised.Swap(true) {
			continue
		}
		go func() {
			defer s.supervised.Store(false)
			s.supervise(ctx, reads)
		}()
	}
}

// isSilentSince reports whether the socket is waiting, and still has the given count of reads.
func (s *socket) isSilentSince(reads uint64) bool {
	return s.waiting.Load() > 0 && s.reads.Load() == reads
}

// supervise inspects the backend for as long as the socket is silent, and aborts the socket if the backend has stalled.
func (s *socket) supervise(ctx context.Context, reads uint64) {
	b := s.backend.Load()
	pause := probeAfter - livenessTick
	wasStalled := false
	for s.staysSilent(ctx, reads, pause) {
		stalled, found := s.isStalled(ctx, b)
		if stalled && wasStalled && s.isSilentSince(reads) {
			s.abort(fmt.Errorf("process %d of the server at %s has stopped answering", b.pid, s.endpoint.address))
			return
		}
		wasStalled = stalled
		pause = s.owner.timeout
		if found != isGone { // the request may still be on its way
			pause += time.Duration(s.unanswered.Load()/slowestUpload) * time.Second
		}
	}
}

// staysSilent waits for a duration. It returns false as soon as the socket is no longer silent, or ctx ends.
func (s *socket) staysSilent(ctx context.Context, reads uint64, d time.Duration) bool {
	for ; d > 0; d -= livenessTick {
		if delay.Sleep(ctx, livenessTick) != nil || !s.isSilentSince(reads) {
			return false
		}
	}
	return true
}

func (s *socket) isStalled(ctx context.Context, b *backend) (stalled bool, found activity) {
	s.endpoint.inspecting.Lock()
	defer s.endpoint.inspecting.Unlock()
	ctx, cancel := context.WithTimeout(ctx, s.owner.timeout)
	defer cancel()
	hasAsked := s.unanswered.Load() > 0 // the driver can leave a read pending on an idle connection
	found = b.inspect(ctx)
	return found == isStuck || found == isGone || found == awaitsRequest && hasAsked, found
}

// activityQuery takes the pid of a backend, and the pid that the inspecting connection has been given. A pooler invents
// those, and the query then returns no row. A WAL sender that streams answers our reports while it waits for more log.
// A backend that is missing on a standby is not gone, because a balancer may have sent only the inspection there.
const activityQuery = `SET LOCAL ROLE NONE; SELECT
	wait_event IN ('ClientWrite', 'WalSenderWriteData')
		OR wait_event_type = 'Lock' AND pg_catalog.pg_blocking_pids(pid) = '{}',
	wait_event = 'ClientRead' OR wait_event_type IN ('Client', 'Activity') AND query LIKE 'START_REPLICATION %%',
	pid IS NULL AND NOT pg_catalog.pg_is_in_recovery()
FROM (SELECT) AS server LEFT JOIN pg_catalog.pg_stat_activity ON pid = %d AND usename = session_user
WHERE pg_catalog.pg_backend_pid() = %d`

// noteBackend is a pgconn.AfterConnectFunc that lets the liveness supervise a connection.
func (m *monitor) noteBackend(_ context.Context, c *pgconn.PgConn) error {
	s := socketOf(c)
	pid := c.PID()
	inspect := func(ctx context.Context) activity { return m.activityOf(ctx, s.endpoint, pid) }
	s.backend.Store(&backend{pid: pid, inspect: inspect})
	return nil
}

// activityOf inspects a backend through a new connection. A failure says nothing about the backend.
func (m *monitor) activityOf(ctx context.Context, e *endpoint, pid uint32) activity {
	cfg, err := m.config()
	if err != nil {
		return mayBeWorking
	}
	cfg.ValidateConnect = nil
	cfg.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != e.address {
			return nil, fmt.Errorf("the backend is not at %s", address)
		}
		return m.liveness.connect(ctx, network, address)
	}
	c, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		return mayBeWorking
	}
	defer c.Close(ctx) //nolint:errcheck // it only reads
	results, err := c.Exec(ctx, fmt.Sprintf(activityQuery, pid, c.PID())).ReadAll()
	if err != nil || len(results) != 2 || len(results[1].Rows) != 1 {
		return mayBeWorking
	}
	switch row := results[1].Rows[0]; {
	case string(row[0]) == "t":
		return isStuck
	case string(row[1]) == "t":
		return awaitsRequest
	case string(row[2]) == "t":
		return isGone
	}
	return mayBeWorking
}
