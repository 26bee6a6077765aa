package pgsource

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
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
	FROM pg_index WHERE indrelid = %[1]d AND indisvalid), %[2]s`

// readQueries completes the views, each in a transaction of its own. printed may be nil.
func (s *Schema) readQueries(ctx context.Context, c *conn, printed *printedViews) error {
	printed.begin(s.Views)
	for _, v := range s.Views {
		op := "read the view " + v.String()
		row, err := printed.read(ctx, c, op, v.OID, s.deniedTo(v))
		if err != nil {
			return err
		}
		v.Query = row[0]
		v.Denied = row[2]
		if err := json.Unmarshal([]byte(row[1]), &v.Indexes); err != nil {
			return failure(op, err)
		}
	}
	return nil
}

// deniedTo returns an expression for SchemaView.Denied.
func (s *Schema) deniedTo(v *SchemaView) string {
	var cases []string
	require := func(name relname.Name, function, object, privilege string) {
		cases = append(cases, fmt.Sprintf("WHEN NOT %s(%d::oid, %s, '%s') THEN %s",
			function, v.Owner, object, privilege, sqldb.Literal(name.String())))
	}
	for _, read := range v.Needs.Reads {
		switch {
		case v.WholeRows: // its dependencies do not list all the columns that it reads
			require(read.Name, "has_table_privilege", oidOf(read.Name), "SELECT")
		case read.Column == "":
			require(read.Name, "has_any_column_privilege", oidOf(read.Name), "SELECT")
		default:
			require(read.Name, "has_column_privilege", oidOf(read.Name)+", "+sqldb.Literal(read.Column), "SELECT")
		}
	}
	indirect := s.neededByCaller(v, map[*SchemaView]bool{})
	for _, name := range indirect.Relations() {
		require(name, "has_table_privilege", oidOf(name), "SELECT")
	}
	for _, oid := range indirect.Functions {
		if f := s.Function(oid); f != nil {
			require(f.Name, "has_function_privilege", fmt.Sprintf("%d::oid", oid), "EXECUTE")
		}
	}
	if cases == nil {
		return "NULL"
	}
	return "CASE " + strings.Join(slices.Compact(cases), " ") + " END"
}

// oidOf returns an expression for the OID of a relation. Unlike a cast to regclass, it needs no privilege.
func oidOf(n relname.Name) string {
	return fmt.Sprintf("(SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "+
		"WHERE n.nspname = %s AND c.relname = %s)", sqldb.Literal(n.Schema), sqldb.Literal(n.Name))
}

// neededByCaller returns what a view uses with the rights of its reader: in functions and in views that are
// security_invoker, at any depth.
func (s *Schema) neededByCaller(v *SchemaView, seen map[*SchemaView]bool) Needs {
	seen[v] = true
	needs := s.withCalled(Needs{Functions: slices.Clone(v.Needs.Functions)})
	if v.SecurityInvoker {
		needs.Add(v.Needs)
	}
	read := v.Needs.Relations()
	for _, inner := range s.Views {
		if !seen[inner] && !inner.Materialized && slices.Contains(read, inner.Name) {
			needs.Add(s.neededByCaller(inner, seen))
		}
	}
	return needs
}

// Relations returns the tables and views that are read or mentioned. Some may be repeated.
func (n *Needs) Relations() []relname.Name {
	all := slices.Clone(n.Mentions)
	for _, read := range n.Reads {
		all = append(all, read.Name)
	}
	return slices.Compact(all)
}
