package pgsource

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// brieflyLocking makes the rest of a transaction give up on a lock at once. Printing a definition locks all that it
// reads, and to wait with some of those locks could deadlock a migration.
const brieflyLocking = "SET LOCAL lock_timeout = '10ms'; "

// lockedPause is the time between two attempts to print a definition whose tables are locked.
const lockedPause = 100 * time.Millisecond

// whenUnlocked is values for a query that prints definitions. It holds no lock while it waits for a migration.
func (c *conn) whenUnlocked(ctx context.Context, op, query string, n int) ([]string, error) {
	for {
		row, err := c.values(ctx, op, brieflyLocking+query, n)
		if sqlState(err) != lockTimeout {
			return row, err
		}
		select {
		case <-time.After(lockedPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

const viewQuery = `SELECT rtrim(pg_get_viewdef(%[1]d), ';'), (
	SELECT coalesce(json_agg(pg_get_indexdef(indexrelid) ORDER BY indexrelid::regclass::text), 'null')
	FROM pg_index WHERE indrelid = %[1]d AND indisvalid)`

// readQueries completes the views, each in a transaction of its own. printed may be nil.
func (s *Schema) readQueries(ctx context.Context, c *conn, printed *printedViews) error {
	printed.begin(s.Views)
	for _, v := range s.Views {
		op := "read the view " + v.String()
		row, err := printed.read(ctx, c, op, v.OID)
		if err != nil {
			return err
		}
		v.Query = row[0]
		if err := json.Unmarshal([]byte(row[1]), &v.Indexes); err != nil {
			return failure(op, err)
		}
	}
	return nil
}

// oidOf returns an expression for the OID of a relation. Unlike a cast to regclass, it needs no privilege.
func oidOf(n relname.Name) string {
	return fmt.Sprintf("(SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "+
		"WHERE n.nspname = %s AND c.relname = %s)", sqldb.Literal(n.Schema), sqldb.Literal(n.Name))
}

// Relations returns the tables and views that are read or mentioned. Some may be repeated.
func (n *Needs) Relations() []relname.Name {
	all := slices.Clone(n.Mentions)
	for _, read := range n.Reads {
		all = append(all, read.Name)
	}
	return slices.Compact(all)
}
