//go:build realsql

package e2e

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// pool keeps a test's connections to its database between statements, because starting a backend costs the server more
// than most statements do. A connection from the pool behaves like a new one.
type pool struct {
	mu   sync.Mutex
	idle []pooledConn
}

type pooledConn struct {
	conn     *pgx.Conn
	url      string
	settings string // the result of sessionDefaults when it was opened
}

// sessionDefaults returns what ALTER DATABASE and ALTER ROLE have set for a session. Only a new session applies those.
const sessionDefaults = `SELECT pg_catalog.array_agg(s.setconfig::text ORDER BY s.setdatabase, s.setrole)
	FROM pg_catalog.pg_db_role_setting s
	WHERE s.setdatabase IN (0, (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()))
		AND s.setrole IN (0, (SELECT oid FROM pg_catalog.pg_roles WHERE rolname = session_user))`

// with calls f with a connection to a database. It keeps the connection only if f succeeds.
func (p *pool) with(ctx context.Context, url string, f func(*pgx.Conn) error) error {
	c, err := p.take(ctx, url)
	if err != nil {
		return err
	}
	if err := f(c.conn); err != nil {
		c.close()
		return err
	}
	if !c.reset(ctx) {
		c.close()
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, c)
	return nil
}

// take returns an idle connection that is still alive and has the current settings, or else a new one.
func (p *pool) take(ctx context.Context, url string) (pooledConn, error) {
	for c, ok := p.pop(); ok; c, ok = p.pop() {
		if c.url == url {
			settings, err := c.readSettings(ctx)
			if err == nil && settings == c.settings {
				return c, nil
			}
		}
		c.close()
	}
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return pooledConn{}, err
	}
	c := pooledConn{conn: conn, url: url}
	c.settings, err = c.readSettings(ctx)
	if err != nil {
		c.close()
		return pooledConn{}, err
	}
	return c, nil
}

func (p *pool) pop() (pooledConn, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return pooledConn{}, false
	}
	c := p.idle[0]
	p.idle = p.idle[1:]
	return c, true
}

// close closes the idle connections.
func (p *pool) close() {
	for c, ok := p.pop(); ok; c, ok = p.pop() {
		c.close()
	}
}

func (c pooledConn) readSettings(ctx context.Context) (string, error) {
	results, err := c.conn.PgConn().Exec(ctx, sessionDefaults).ReadAll()
	if err != nil {
		return "", err
	}
	return string(results[0].Rows[0][0]), nil
}

// reset has the effects that closing the connection would have. That includes publishing the session's statistics, which
// the PostgreSQL source reads. It reports whether the connection can be reused. That is impossible inside a transaction,
// and before PostgreSQL 15, which lacks pg_stat_force_next_flush.
func (c pooledConn) reset(ctx context.Context) bool {
	for _, statement := range []string{"DISCARD ALL", "SELECT pg_catalog.pg_stat_force_next_flush()"} {
		if _, err := c.conn.PgConn().Exec(ctx, statement).ReadAll(); err != nil {
			return false
		}
	}
	return true
}

func (c pooledConn) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.conn.Close(ctx) // it may have failed already
}
