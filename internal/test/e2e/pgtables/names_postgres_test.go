//go:build realsql

package pgtables_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// namedTables has the columns of each table of a namedDatabase.
var namedTables = map[string]string{
	"orders": "<id> int PRIMARY KEY, <shop> text, <amount> int",
	"shops":  "<shop> text PRIMARY KEY, <city> text",
	"stores": "<shop> text PRIMARY KEY, <city> text, <size> int",
}

// namedQueries has the query of each of its views.
var namedQueries = map[string]string{
	"revenue": "SELECT <shop>, sum(<amount>) AS <total> FROM <orders> GROUP BY <shop>",
	"cities":  "SELECT <id>, <city> FROM <orders> o JOIN <shops> s USING (<shop>)",
	"ratio":   "SELECT <id>, 12 / <amount> AS <total> FROM <orders>",
	"shares":  "SELECT <id>, 12 / <amount> AS <total> FROM <orders>",
	"large":   "SELECT <city>, <size> FROM <stores>",
}

// namedDatabase is a pipeline that reads PostgreSQL under one naming. Its methods take texts with placeholders.
type namedDatabase struct {
	*e2e.Replicated
	names           naming
	tables, queries map[string]string // those that are declared
}

func newNamedDatabase(t *testing.T, n naming) *namedDatabase {
	d := &namedDatabase{
		Replicated: e2e.NewReplicated(t, ""), names: n, tables: maps.Clone(namedTables), queries: maps.Clone(namedQueries),
	}
	for table, columns := range namedTables {
		if schema := n.of(table).Schema; schema != "" {
			d.SQL("CREATE SCHEMA IF NOT EXISTS " + relname.Quote(schema))
		}
		d.execute(fmt.Sprintf("CREATE TABLE <%s> (%s)", table, columns))
	}
	d.execute(`INSERT INTO <orders> VALUES (1, 'a', 4), (2, 'b', 6);
		INSERT INTO <shops> VALUES ('a', 'Oslo'), ('b', 'Rome');
		INSERT INTO <stores> VALUES ('b', 'Bern', 2)`)
	d.save()
	return d
}

func (d *namedDatabase) execute(statements string) {
	d.T.Helper()
	d.SQL(d.names.sql(statements))
}

func (d *namedDatabase) save() {
	var tables []string
	for _, table := range slices.Sorted(maps.Keys(d.tables)) {
		tables = append(tables, d.names.sql(fmt.Sprintf("<%s> (%s)", table, d.tables[table])))
	}
	statements, views := "SET on_bad_record = 'fail_view';", map[string]string{}
	for _, view := range slices.Sorted(maps.Keys(d.queries)) {
		statements += d.names.sql(fmt.Sprintf("\nCREATE MATERIALIZED VIEW <%s> AS %s;", view, d.queries[view]))
		views[d.names.of(view).String()] = d.names.sql(d.queries[view])
	}
	d.Declare(statements, tables)
	d.Views = views
}

// migrates saves the pipeline, migrates its store, and compares the views with the database.
func (d *namedDatabase) migrates(flags ...string) {
	d.T.Helper()
	d.save()
	args := []string{"migrate"}
	for _, flag := range flags {
		args = append(args, d.names.text(flag))
	}
	d.Succeeds(args...)
	d.CatchesUp()
}

func (d *namedDatabase) checkAll() {
	d.T.Logf("the names are %q", d.names)
	delete(d.tables, "stores")
	delete(d.queries, "large")
	delete(d.queries, "shares")
	d.save()
	d.CatchesUp()

	d.execute("UPDATE <orders> SET <amount> = 0 WHERE <id> = 1")
	reader := &namedJob{Job: d.Job, names: d.names}
	stop := reader.serve()
	reader.answers("TABLE <ratio>", "22012")
	stop()
	d.execute("UPDATE <orders> SET <id> = 3, <amount> = 3 WHERE <id> = 1; DELETE FROM <shops> WHERE <shop> = 'b'")
	d.CatchesUp()

	// A table that gets a column is copied again.
	d.execute("ALTER TABLE <shops> ADD <size> int DEFAULT 7")
	d.tables["shops"] += ", <size> int"
	d.queries["large"] = "SELECT <city>, <size> FROM <shops>"
	d.migrates()

	d.queries["shares"] = namedQueries["shares"]
	delete(d.queries, "ratio")
	delete(d.queries, "revenue")
	d.migrates("--rename=state:<ratio>=<shares>")

	// Another table replaces one.
	d.tables["stores"] = namedTables["stores"]
	delete(d.tables, "shops")
	for view, query := range d.queries {
		d.queries[view] = strings.ReplaceAll(query, "<shops>", "<stores>")
	}
	d.migrates()

	d.execute("TRUNCATE <orders>; INSERT INTO <orders> VALUES (4, 'b', 2)")
	d.CatchesUp()
	d.Tells(d.Succeeds("replay", "--verify", "--min-batches", "1"), "equal")
}

func TestPostgresNamesDoNotMatter(t *testing.T) {
	t.Parallel()
	forNamings(t, 1, func(t *testing.T, n naming) (*e2e.Job, func()) {
		d := newNamedDatabase(t, n)
		return d.Job, d.checkAll
	})
}
