package sqldb

import (
	"context"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// monitor holds what the process knows about the servers of a URL. It does no work while there are no connections.
type monitor struct {
	config   func() (*pgconn.Config, error) // for the monitor's own connections
	liveness *liveness
	tracker  *primaryTracker
}

// monitors maps a monitorKey to its *monitor. A source, its copies, the sinks and a journal thus leave a failed server
// together, and none forgets a former primary when it reconnects.
var monitors sync.Map

// monitorKey includes the hosts, because they can come from the environment or a service file instead of the URL.
type monitorKey struct{ url, passwordFile, hosts string }

// monitorConnection changes the configuration of a new connection, so that it goes to the current primary, and is closed
// when its server stops answering or is replaced. cfg comes from url and passwordFile.
func monitorConnection(ctx context.Context, url, passwordFile string, cfg *pgconn.Config) {
	hosts := hostNames(cfg)
	key := monitorKey{url: url, passwordFile: passwordFile, hosts: strings.Join(hosts, ",")}
	config := func() (*pgconn.Config, error) { return PostgresSession(url, passwordFile) }
	shared, _ := monitors.LoadOrStore(key, &monitor{
		config:   config,
		liveness: newLiveness(cfg.DialFunc, cfg.ConnectTimeout),
		tracker:  newPrimaryTracker(hosts, config),
	})
	m := shared.(*monitor)
	cfg.DialFunc = m.liveness.dial
	cfg.AfterConnect = m.noteBackend
	if len(hosts) > 1 {
		m.tracker.direct(ctx, cfg)
	}
}

// ConnectPostgres opens a connection that is not pooled. Like those of OpenPostgres, it follows a failover, and is
// closed when its server stops answering. cfg is what PostgresSession has returned for url and passwordFile, with any
// changes of the caller.
func ConnectPostgres(ctx context.Context, url, passwordFile string, cfg *pgconn.Config) (*pgconn.PgConn, error) {
	cfg = cfg.Copy()
	monitorConnection(ctx, url, passwordFile, cfg)
	return pgconn.ConnectConfig(ctx, cfg)
}
