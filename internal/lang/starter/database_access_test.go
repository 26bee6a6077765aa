//go:build realsql

package starter

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/sql"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

//go:embed testdata/access.sql
var accessSchema string

// followedDatabase is a database whose schema reports is followed. Its statements can name the roles $ann and $bob.
type followedDatabase struct {
	t      *testing.T
	conn   *pgconn.PgConn
	names  *strings.Replacer
	source plan.ViewSource
}

func newFollowedDatabase(t *testing.T, file ...string) *followedDatabase {
	t.Helper()
	url := testenv.Postgres(t).Database(t)
	conn, err := pgconn.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	invoker := "WITH (security_invoker)"
	if strings.HasPrefix(conn.ParameterStatus("server_version"), "14.") {
		invoker = ""
	}
	suffix := strings.ToLower(rand.Text())
	d := &followedDatabase{t: t, conn: conn}
	d.names = strings.NewReplacer("$ann", "ann_"+suffix, "$bob", "bob_"+suffix, "$invoker", invoker)
	d.source = NewViewSource(sql.Followed{
		Database: pgsource.Database{URL: url}, Patterns: []string{"reports.*"}, Demands: sqlfile.Demands{Statements: file},
	})
	d.sql("CREATE ROLE $ann; CREATE ROLE $bob")
	t.Cleanup(func() {
		d.source.Close()
		d.sql("DROP OWNED BY $ann, $bob CASCADE; DROP ROLE $ann, $bob")
		_ = conn.Close(context.Background())
	})
	return d
}

// sql returns the rows of the last statement.
func (d *followedDatabase) sql(statements string) [][][]byte {
	d.t.Helper()
	results, err := d.conn.Exec(context.Background(), d.names.Replace(statements)).ReadAll()
	if err != nil {
		d.t.Fatal(err)
	}
	return results[len(results)-1].Rows
}

func (d *followedDatabase) read() *plan.Import {
	d.t.Helper()
	found, err := d.source.Read(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	if errs := sqlfile.Read("", found.Statements, nil, nil).Errors; len(errs) > 0 {
		d.t.Fatalf("the import is not valid: %v", errs[0])
	}
	return found
}

// agrees compares an import with what the server answers to the owner of each view. It returns the number of refusals.
func (d *followedDatabase) agrees(after string) int {
	d.t.Helper()
	found := d.read()
	for _, row := range d.sql(`SELECT oid::regclass, relowner::regrole,
		CASE relkind WHEN 'm' THEN 'REFRESH MATERIALIZED VIEW' ELSE 'TABLE' END
		FROM pg_class WHERE relnamespace = 'reports'::regnamespace`) {
		view := string(row[0])
		// With row_security off, a query fails if a policy applies.
		query := fmt.Sprintf("DISCARD PLANS; SET LOCAL ROLE %s; SET LOCAL row_security = off; %s %s", row[1], row[2], view)
		_, err := d.conn.Exec(d.t.Context(), query).ReadAll()
		const denied, notFound = "42501", "42P01"
		if e, ok := errors.AsType[*pgconn.PgError](err); err != nil && (!ok || e.Code != denied && e.Code != notFound) {
			d.t.Fatalf("%s: %v", query, err)
		}
		answers := err == nil
		if slices.Contains(found.Views, view) != answers || (found.Refused[view] == "") != answers {
			d.t.Errorf("after %s: %s is refused for %q, and the server's error is %v", after, view, found.Refused[view], err)
		}
	}
	return len(found.Refused)
}

func TestAnImportRefusesWhatPostgresRefuses(t *testing.T) {
	t.Parallel()
	d := newFollowedDatabase(t)
	d.sql(accessSchema)
	d.agrees("no grant")
	privileges := []string{
		"SELECT (secret) ON users", "SELECT ON auth.users", "USAGE ON SCHEMA auth",
		"EXECUTE ON FUNCTION names, definer, auth.pick(int)", "SELECT (id, name, size) ON users",
	}
	type change struct{ do, undo string }
	changes := []change{
		{"REVOKE SELECT ON inside.of_bob FROM $ann", "GRANT SELECT ON inside.of_bob TO $ann"},
		{"ALTER TABLE users ENABLE ROW LEVEL SECURITY", "ALTER TABLE users DISABLE ROW LEVEL SECURITY"},
	}
	d.sql("GRANT SELECT ON ALL TABLES IN SCHEMA inside TO $ann")
	for _, privilege := range privileges {
		for _, role := range []string{"$ann", "$bob"} {
			grant := "GRANT " + privilege + " TO " + role
			d.sql(grant)
			changes = append(changes, change{"REVOKE " + privilege + " FROM " + role, grant})
		}
	}
	fewest := d.agrees("all grants")
	for _, c := range changes {
		d.sql(c.do)
		if d.agrees(c.do) <= fewest {
			t.Errorf("%s affects no view, and so tests nothing", c.do)
		}
		d.sql(c.undo)
	}
	for _, migration := range []string{
		"ALTER TABLE auth.users OWNER TO $bob, ENABLE ROW LEVEL SECURITY", "ALTER TABLE auth.users FORCE ROW LEVEL SECURITY",
	} {
		d.sql(migration)
		d.agrees(migration)
	}
}

// In each of these views, the binder finds another table than the server, whose rows are all 'right'.
func TestAnImportRefusesANameThatItWouldMisread(t *testing.T) {
	t.Parallel()
	d := newFollowedDatabase(t)
	d.sql(`CREATE SCHEMA reports; CREATE SCHEMA closed; CREATE SCHEMA open; CREATE SCHEMA AUTHORIZATION $bob;
		CREATE TABLE t (v text PRIMARY KEY); CREATE TABLE closed.t (v text PRIMARY KEY);
		CREATE TABLE $bob.t (v text PRIMARY KEY); INSERT INTO $bob.t VALUES ('right');
		CREATE UNLOGGED TABLE open.t AS TABLE $bob.t;
		GRANT USAGE ON SCHEMA open TO $bob; GRANT SELECT ON t, closed.t, open.t, $bob.t TO $bob`)
	cases := map[string]struct{ setting, want string }{
		"by_default":   {"", `t can mean "$bob"."t"`},
		"by_user":      {`SET search_path = "$user", public`, `t can mean "$bob"."t"`},
		"skipped":      {"SET search_path = closed, $bob", "the role $bob has no permission for the schema closed"},
		"unreplicated": {"SET search_path = open, public", `t can mean "open"."t"`},
	}
	for name, c := range cases {
		d.sql(fmt.Sprintf(`CREATE FUNCTION %[1]s() RETURNS text LANGUAGE sql SECURITY DEFINER %[2]s AS 'TABLE t';
			ALTER FUNCTION %[1]s OWNER TO $bob; CREATE VIEW reports.%[1]s AS SELECT %[1]s()`, name, c.setting))
	}
	found := d.read()
	for name, c := range cases {
		answer := string(d.sql("TABLE reports." + name)[0][0])
		if cause := found.Refused["reports."+name]; answer != "right" || !strings.Contains(cause, d.names.Replace(c.want)) {
			t.Errorf("%s: the server answers %q, and the cause is %q; want %q", name, answer, cause, c.want)
		}
	}
}

func TestAnImportHasTheTypesThatNoViewNeeds(t *testing.T) {
	t.Parallel()
	d := newFollowedDatabase(t, "CREATE VIEW mine AS SELECT 'low'::level")
	last := d.read()
	for _, step := range []struct{ migration, want string }{
		{"CREATE TYPE level AS ENUM ('low')", "level AS ENUM ('low')"},
		{"CREATE DOMAIN unnamed AS int", "DOMAIN unnamed"},
		{"CREATE SCHEMA reports; CREATE TABLE t (id int PRIMARY KEY); CREATE VIEW reports.v AS TABLE t", "level AS ENUM"},
		{"ALTER TYPE level ADD VALUE 'high'", "level AS ENUM ('low', 'high')"},
	} {
		d.read() // from here on, only the probe can show a change
		d.sql(step.migration)
		found := d.read()
		if !strings.Contains(found.Statements, step.want) || found.Digest == last.Digest {
			t.Errorf("after %s: want %s and a new digest; got\n%s", step.migration, step.want, found.Statements)
		}
		last = found
	}
}
