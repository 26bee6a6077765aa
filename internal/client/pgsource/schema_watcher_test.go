//go:build realsql

package pgsource

import (
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

//go:embed testdata/watched.sql
var watchedSchema string

//go:embed testdata/migrations.txt
var watchedMigrations string

// watchedDatabase is the database of watched.sql, with a watcher that is not a superuser.
type watchedDatabase struct {
	*fixture
	watcher *Watcher
	names   *strings.Replacer
}

func newWatchedDatabase(t *testing.T) *watchedDatabase {
	t.Helper()
	return watchedDatabaseOn(t, testenv.Postgres(t))
}

func watchedDatabaseOn(t *testing.T, server *testenv.PostgresServer) *watchedDatabase {
	t.Helper()
	f := fixtureOn(t, server, 0)
	role := "watched_" + strings.ToLower(rand.Text())
	d := &watchedDatabase{fixture: f, names: strings.NewReplacer(
		"$reader", role, "$owner", role+"_owner", "$group", role+"_group",
		"$database", f.sql("SELECT quote_ident(current_database())"))}
	d.migrate("CREATE ROLE $reader LOGIN REPLICATION PASSWORD '$reader'; CREATE ROLE $owner; CREATE ROLE $group")
	t.Cleanup(func() { d.migrate("DROP OWNED BY $reader, $owner, $group CASCADE; DROP ROLE $reader, $owner, $group") })
	d.migrate(watchedSchema)
	address, err := url.Parse(f.db.URL)
	d.check(err)
	address.User = url.UserPassword(role, role)
	matches := func(view relname.Name) bool { return view.Schema == "reports" }
	named := []relname.Name{{Schema: "other", Name: "named"}}
	const code = `SELECT 'low'::Level, 1::other."Score", NULL::pair AS unread`
	d.watcher = Database{URL: address.String(), Publication: "watched"}.NewWatcher(matches, named, code)
	t.Cleanup(d.watcher.Close)
	return d
}

func (d *watchedDatabase) migrate(statements string) {
	d.t.Helper()
	d.sql(d.names.Replace(statements))
}

func (d *watchedDatabase) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *watchedDatabase) read() *Reading {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*time.Minute)
	defer cancel()
	found, err := d.watcher.Read(ctx)
	d.check(err)
	return found
}

func (d *watchedDatabase) inventory() *inventory {
	d.t.Helper()
	d.check(d.watcher.check(d.t.Context()))
	return d.watcher.inventory
}

// requireCurrent compares a reading with a description of the whole database, and returns what it has compared.
func (d *watchedDatabase) requireCurrent(found *Reading, after string) []string {
	d.t.Helper()
	whole, err := d.watcher.db.ReadSchema(d.t.Context(), d.watcher.selection())
	d.check(err)
	want := importedParts(whole)
	if got := importedParts(found.Schema); !slices.Equal(got, want) {
		d.t.Fatalf("after %s, the watcher has\n%s\nin place of\n%s", after, linesNotIn(want, got), linesNotIn(got, want))
	}
	return want
}

func linesNotIn(others, lines []string) string {
	isShared := func(line string) bool { return slices.Contains(others, line) }
	return strings.Join(slices.DeleteFunc(slices.Clone(lines), isShared), "\n")
}

// importedParts prints all of a schema that an import uses, except the statistics.
func importedParts(s *Schema) []string {
	parts := []string{fmt.Sprint(s.Overrides, s.SessionSettings, s.Case, s.Collation), fmt.Sprint(s.Roles)}
	var needs Needs
	for _, v := range s.Views {
		parts = append(parts, fmt.Sprintf("%#v %t", *v, s.HidingBuiltIn(v.Needs.Functions) != nil))
		needs.Add(v.Needs)
	}
	for _, t := range s.Tables {
		for _, v := range s.Views {
			parts = append(parts, fmt.Sprint(t.Name, " exempts the owner of ", v.Name, slices.Contains(t.Exempt, v.Owner)))
		}
		parts = append(parts, fmt.Sprint(t.Name, t.HasPolicies, t.Unique, t.Indexes, t.Key,
			t.Faults, t.Warnings, t.Member, t.Owned, t.Published, t.Inherited))
		for _, c := range t.Columns {
			c.Distinct = 0
			parts = append(parts, fmt.Sprintf("%#v", c))
			needs.Add(c.GeneratedNeeds)
			needs.Add(Needs{Types: c.Needs})
		}
	}
	for _, f := range s.Functions {
		isAggregate := func(o *SchemaFunction) bool { return o.Declaration != "" && o.Name.Name == f.Name.Name }
		if slices.Contains(needs.Functions, f.OID) || slices.ContainsFunc(s.Functions, isAggregate) {
			parts = append(parts, fmt.Sprintf("%#v", *f))
		}
	}
	var types []string // their order also depends on the types that are not needed
	for _, y := range s.Types {
		if slices.Contains(needs.Types, y.OID) {
			types = append(types, fmt.Sprint(y.Name, y.Labels, y.Needs, y.Fields, y.Base, y.NotNull, y.Checks))
		}
	}
	slices.Sort(types)
	return append(parts, types...)
}

// eachMigration yields the transactions of migrations.txt, and whether each concerns the followed views.
func eachMigration(yield func(statements string, concerns bool) bool) {
	for line := range strings.Lines(watchedMigrations) {
		mark, statements, _ := strings.Cut(strings.TrimSpace(line), " ")
		if mark != "" && mark != "#" && !yield(statements, mark == "+") {
			return
		}
	}
}

// The watcher must notice each migration. A description is costly, so only the long version compares one after each.
func TestWatcherAgreesWithAWholeDescription(t *testing.T) {
	t.Parallel()
	stride := 6
	if testenv.Full() {
		stride = 1
	}
	d := newWatchedDatabase(t)
	described := d.requireCurrent(d.read(), "the start")
	steps := 0
	for statements, concerns := range eachMigration {
		if !concerns {
			last := d.read()
			d.migrate(statements)
			if d.read() != last {
				t.Fatalf("after %s, the views are described again", statements)
			}
			continue
		}
		before := d.inventory() // from here on, only the probe can show a change
		d.migrate(statements)
		if after := d.inventory(); after.sameDefinitions(before) && after.Settings == before.Settings {
			t.Fatalf("the watcher misses %s", statements)
		}
		steps++
		if steps%stride != 0 {
			continue
		}
		now := d.requireCurrent(d.read(), statements)
		if slices.Equal(now, described) {
			t.Errorf("%s changes no description, and so tests nothing", statements)
		}
		described = now
	}
}

// The watcher calls its function for each view in each inventory and description. These migrations commit there.
func TestWatcherDuringMigrations(t *testing.T) {
	t.Parallel()
	d := newWatchedDatabase(t)
	matches := d.watcher.search.selects
	var calls int
	during := func(migration func() string) {
		calls = 0
		d.watcher.search.selects = func(view relname.Name) bool {
			if view.Name == "paid" {
				calls++
				d.migrate(migration())
			}
			return matches(view)
		}
		d.read()
		d.watcher.search.selects = matches
	}
	during(func() string {
		if calls > 10 {
			t.Fatal("unrelated migrations keep the watcher from finishing")
		}
		return fmt.Sprintf("CREATE SCHEMA s%[1]d; CREATE TABLE s%[1]d.t (); CREATE VIEW s%[1]d.v AS SELECT 1", calls)
	})
	d.requireCurrent(d.read(), "unrelated migrations")
	for step := 1; step <= 3; step++ {
		d.migrate(fmt.Sprintf("ALTER TABLE rates ADD before_%d int", step))
		during(func() string {
			if calls != step {
				return ""
			}
			return fmt.Sprintf("ALTER TABLE rates ADD during_%d int", step)
		})
		d.requireCurrent(d.read(), fmt.Sprint("a migration in step ", step))
	}
	d.sql(fmt.Sprintf("SELECT pg_terminate_backend(%d, 60000)", d.watcher.conn.PID()))
	d.migrate("REVOKE SELECT ON rates FROM $group")
	d.requireCurrent(d.read(), "the loss of the connection")
}

func TestWatcherDescribesOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	d := newWatchedDatabase(t)
	d.read()
	d.sql("INSERT INTO rates SELECT i, i FROM generate_series(1, 7) i; ANALYZE rates")
	d.sql("CREATE VIEW reports.added AS TABLE a")
	d.watcher.scope.advance(d.inventory())
	kept := d.sql("SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class WHERE oid = ANY (" +
		oidArray(oidsIn(d.watcher.scope.described, relationClass)) + ")")
	if want := "beneath counted events orders paid"; kept != want {
		t.Errorf("it keeps the descriptions of %s, want %s", kept, want)
	}
	if !slices.ContainsFunc(d.read().Tables, func(t *SchemaTable) bool { return t.Rows == 7 }) {
		t.Error("the new view is planned with old statistics")
	}
}

func TestSessionChecksAgreeWithAWholeCatalog(t *testing.T) {
	t.Parallel()
	d := newWatchedDatabase(t)
	ctx := t.Context()
	c, err := d.watcher.db.connect(ctx, forQueries)
	d.check(err)
	defer c.close()
	tables := []receiver.Table{
		{Name: "sales.orders", Columns: []string{"id", "amount", "items", "status", "address", "note"}},
		{Name: "public.events", Columns: []string{"id", "n"}},
		{Name: "public.rates", Columns: []string{"id", "percent"}},
	}
	describe := func(known tableDescriptions) []*relation {
		c.tables = known
		cat, err := readCatalog(ctx, c, "watched", tables)
		d.check(err)
		return cat.Tables
	}
	result := func(name, query string) string {
		row, err := c.repeated(ctx, name, name, query)
		d.check(err)
		return row[0]
	}
	known := tableDescriptions{}
	current := describe(known)
	for statements := range eachMigration {
		s := state{Tables: map[string]*tracked{}}
		for i, r := range current {
			if !r.Inherited { // no probe shows that a child has gone, which can only end a warning or a fault
				s.Tables[tables[i].Name] = &tracked{Seen: r}
			}
		}
		probed := result("probe", s.stampProbe("watched"))
		stamp := result("stamp", s.stampQuery("watched"))
		d.migrate(statements)
		if result("probe", s.stampProbe("watched")) == probed && result("stamp", s.stampQuery("watched")) != stamp {
			t.Errorf("the probe misses %s", statements)
		}
		current = describe(known)
		for i, want := range describe(tableDescriptions{}) {
			if !reflect.DeepEqual(current[i], want) {
				t.Fatalf("after %s, it has\n%+v\nin place of\n%+v", statements, current[i], want)
			}
		}
	}
}

func TestWatcherDescribesTheTypesThatTheFileNeeds(t *testing.T) {
	t.Parallel()
	d := newWatchedDatabase(t)
	d.sql("DROP SCHEMA reports CASCADE; CREATE SCHEMA reports; CREATE VIEW reports.one AS SELECT 1")
	for _, step := range []struct{ migration, want string }{
		{"CREATE TYPE level AS ENUM ('low'); CREATE TYPE unnamed AS ENUM ()", "level[low]"},
		{"ALTER TYPE level ADD VALUE 'high'", "level[low high]"},
		{`DROP TYPE level; CREATE DOMAIN other."Score" AS int`, "other.Score[]"},
		{`DROP DOMAIN other."Score"; CREATE TYPE pair AS (a unnamed)`, "unnamed[] pair[]"},
		{"DROP TYPE pair; CREATE TABLE other.named (n information_schema.yes_or_no)", "information_schema.yes_or_no[]"},
	} {
		d.inventory() // from here on, only the probe can show a change
		d.sql(step.migration)
		var types []string
		for _, y := range d.read().Types {
			types = append(types, fmt.Sprintf("%s%s", y.Name, y.Labels))
		}
		if got := strings.Join(types, " "); got != step.want {
			t.Errorf("after %s: got %q, want %q", step.migration, got, step.want)
		}
	}
}

// An unrelated enum does not cause the views to be printed again, so their printed queries must stay usable.
func TestWatcherFindsARevokedRightWhileATableIsLocked(t *testing.T) {
	t.Parallel()
	d := watchedDatabaseOn(t, testenv.OwnPostgres(t))
	d.read()
	d.sql("CREATE TYPE other.color AS ENUM ('red')")
	d.read()
	d.migrate("REVOKE $group FROM $owner")
	d.sql("BEGIN; LOCK events")
	defer d.sql("ROLLBACK")
	found := d.read()
	orders := relname.Name{Schema: "sales", Name: "orders"}
	if !slices.ContainsFunc(found.Views, func(v *SchemaView) bool { return found.Roles[v.Owner].Grant(orders) == nil }) {
		t.Error("the owner of the views may still read sales.orders")
	}
}

// The server can choose other plans whenever it has analyzed its catalog.
func TestSessionChecksDoNotDependOnThePlan(t *testing.T) {
	t.Parallel()
	f := fixtureOn(t, testenv.Postgres(t), 0)
	f.sql("CREATE TYPE e AS ENUM ('b', 'c'); CREATE TABLE t (z int UNIQUE, y e UNIQUE, x int)")
	f.sql("ALTER TYPE e ADD VALUE 'a' BEFORE 'b'; ALTER TABLE t ALTER z SET NOT NULL, CLUSTER ON t_z_key")
	describe := func(disabled string) (*relation, string) {
		f.sql("DISCARD PLANS; BEGIN; SET LOCAL enable_bitmapscan = off; SET LOCAL " + disabled + " = off")
		defer f.sql("COMMIT")
		clear(f.admin.tables)
		cat, err := readCatalog(t.Context(), f.admin, "", []receiver.Table{{Name: "public.t", Columns: []string{"y"}}})
		if err != nil {
			t.Fatal(err)
		}
		s := state{Tables: map[string]*tracked{"t": {Seen: cat.Tables[0]}}}
		return cat.Tables[0], f.sql(s.stampQuery(""))
	}
	want, wantStamp := describe("enable_seqscan")
	got, gotStamp := describe("enable_indexscan")
	if !reflect.DeepEqual(got, want) {
		t.Errorf("without indexes, it has\n%+v\nin place of\n%+v", got, want)
	}
	if gotStamp != wantStamp {
		t.Error("the stamp depends on the plan")
	}
}
