package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

//go:embed stamps.sql
var stampsQuery string

//go:embed stamps_named.sql
var namedStampsQuery string

// Stamps summarize the definitions of a database. A stamp changes whenever its definition may have changed.
type Stamps struct {
	// Server identifies the database, its server and their address.
	Server   string
	Timeline int
	// The overloads of a function share a stamp.
	Views, Functions map[relname.Name]string
	// Rest covers tables, columns, indexes, types, owners and privileges.
	Rest string
}

// Equal reports whether nothing has changed.
func (s Stamps) Equal(o Stamps) bool {
	sameServer := s.Server == o.Server && s.Timeline == o.Timeline
	return sameServer && s.Rest == o.Rest && maps.Equal(s.Views, o.Views) && maps.Equal(s.Functions, o.Functions)
}

// Watcher detects changes of a database's definitions. It keeps one connection, and is not safe for concurrent use.
type Watcher struct {
	db   Database
	conn *conn // nil until it is needed
}

// NewWatcher returns a watcher that has not connected yet.
func (d Database) NewWatcher() *Watcher { return &Watcher{db: d} }

// Close ends the connection. A later call opens another.
func (w *Watcher) Close() {
	w.conn.close()
	w.conn = nil
}

// value runs a query. If the kept connection turns out to be broken, it tries a new one.
func (w *Watcher) value(ctx context.Context, op, query string) (_ string, err error) {
	if w.conn != nil {
		if row, err := w.conn.values(ctx, op, query, 1); err == nil {
			return row[0], nil
		}
		w.Close()
	}
	if w.conn, err = w.db.connect(ctx, forQueries); err != nil {
		return "", err
	}
	row, err := w.conn.values(ctx, op, query, 1)
	if err != nil {
		return "", err
	}
	return row[0], nil
}

type namedStamp struct {
	relname.Name
	Stamp string
}

type namedStamps struct{ Views, Functions []namedStamp }

// readNamedStamps returns only Stamps.Views and Stamps.Functions, which cost much less than the others.
func readNamedStamps(ctx context.Context, c *conn) (Stamps, error) {
	const op = "check the views and functions"
	row, err := c.values(ctx, op, namedStampsQuery, 1)
	if err != nil {
		return Stamps{}, err
	}
	var found namedStamps
	if err := json.Unmarshal([]byte(row[0]), &found); err != nil {
		return Stamps{}, failure(op, err)
	}
	return Stamps{Views: stampsByName(found.Views), Functions: stampsByName(found.Functions)}, nil
}

func stampsByName(all []namedStamp) map[relname.Name]string {
	stamps := make(map[relname.Name]string, len(all))
	for _, s := range all {
		stamps[s.Name] = s.Stamp
	}
	return stamps
}

// Stamps returns the current ones. It neither waits for a migration nor delays one.
func (w *Watcher) Stamps(ctx context.Context) (Stamps, error) {
	const op = "check the definitions"
	query := strings.NewReplacer("$named", namedStampsQuery, "$own", strings.Join(ownTables, ",")).Replace(stampsQuery)
	text, err := w.value(ctx, op, query)
	if err != nil {
		return Stamps{}, err
	}
	var found struct {
		System, Database, Rest string
		Timeline               int
		Named                  namedStamps
	}
	if err := json.Unmarshal([]byte(text), &found); err != nil {
		return Stamps{}, failure(op, err)
	}
	return Stamps{
		Server:   fmt.Sprintf("database %s of system %s at %s", found.Database, found.System, w.db.hosts()),
		Timeline: found.Timeline, Rest: found.Rest,
		Views: stampsByName(found.Named.Views), Functions: stampsByName(found.Named.Functions),
	}, nil
}

// brieflyLocking makes the rest of a transaction give up on a lock at once. Printing a definition locks all that it
// reads, and to wait with some of those locks could deadlock a migration.
const brieflyLocking = "SET LOCAL lock_timeout = '10ms'; "

// ViewQuery returns the query of a view, or "" if there is no such view. It fails if the view or its tables are locked.
func (w *Watcher) ViewQuery(ctx context.Context, view relname.Name) (string, error) {
	return w.value(ctx, "read the view "+view.String(), brieflyLocking+"SELECT rtrim(pg_get_viewdef("+oidOf(view)+"), ';')")
}

// oidOf returns an expression for the OID of a relation. Unlike a cast to regclass, it needs no privilege.
func oidOf(n relname.Name) string {
	return fmt.Sprintf("(SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "+
		"WHERE n.nspname = %s AND c.relname = %s)", sqldb.Literal(n.Schema), sqldb.Literal(n.Name))
}
