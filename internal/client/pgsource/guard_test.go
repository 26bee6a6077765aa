//go:build realsql

package pgsource

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/client/pgguard"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func (f *fixture) installGuard() {
	f.t.Helper()
	f.sql(pgguard.Script)
}

// newGuardFixture returns a fixture with published tables of several kinds. The guard is not installed yet.
func newGuardFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t, time.Hour)
	f.sql(`CREATE DOMAIN code AS int; CREATE TABLE coded (id code PRIMARY KEY, n int);
		CREATE TYPE pair AS (id int, n int); CREATE TABLE typed OF pair (PRIMARY KEY (id));
		CREATE TABLE indexed (id int NOT NULL); CREATE UNIQUE INDEX by_id ON indexed (id);
		ALTER TABLE indexed REPLICA IDENTITY USING INDEX by_id;
		CREATE TABLE log (id int) PARTITION BY LIST (id);
		CREATE TABLE tree (id int PRIMARY KEY) PARTITION BY LIST (id);
		CREATE TABLE branch PARTITION OF tree DEFAULT PARTITION BY LIST (id); CREATE TABLE leaf PARTITION OF branch DEFAULT;
		CREATE TABLE parent (id int, n int); CREATE TABLE child (PRIMARY KEY (id)) INHERITS (parent);
		CREATE PUBLICATION ` + newSlotName("shop") + ` FOR TABLE a, coded, typed, indexed, log, tree, child`)
	return f
}

const (
	selectFull = "SELECT string_agg(oid::regclass::text, ' ') FROM pg_catalog.pg_class WHERE relreplident = 'f'"
	dropKeyOfA = "ALTER TABLE a DROP CONSTRAINT a_pkey;"
	dropKeyOfB = "ALTER TABLE b DROP CONSTRAINT b_pkey;"
)

// rehearse runs a migration and rolls it back. It returns the tables that had REPLICA IDENTITY FULL at its end.
func (f *fixture) rehearse(migration string) (full string, _ error) {
	defer f.sql("ROLLBACK")
	row, err := f.admin.row(f.t.Context(), "migrate", "BEGIN;"+migration+";"+selectFull)
	return strings.Join(row, ""), err
}

func (f *fixture) leavesFull(migration, want string) {
	f.t.Helper()
	if got, err := f.rehearse(migration); got != want || err != nil {
		f.t.Errorf("%s: the tables with FULL are %q, want %q; error: %v", migration, got, want, err)
	}
}

func TestGuardLetsWritesPass(t *testing.T) {
	t.Parallel()
	f := newGuardFixture(t)
	const markGiven = "; COMMENT ON PUBLICATION given IS 'tridentd';"
	owner := sqldb.QuoteColumn(testenv.Unique("owner"))
	type migration struct{ table, statements string }
	migrations := []migration{
		{"a", dropKeyOfA + "DELETE FROM a; ALTER TABLE a ADD PRIMARY KEY (id)"},
		{"a", "ALTER TABLE a DROP id"},
		{"a", "ALTER TABLE a DROP CONSTRAINT a_pkey, ADD PRIMARY KEY (id) DEFERRABLE"},
		{"a", "ALTER TABLE a REPLICA IDENTITY NOTHING"},
		{"a", "SET LOCAL session_replication_role = replica;" + dropKeyOfA},
		{"a", "CREATE ROLE " + owner + "; ALTER TABLE a OWNER TO " + owner + "; SET LOCAL ROLE " + owner + ";" + dropKeyOfA},
		{"a", "CREATE TEMP TABLE pg_index (); CREATE FUNCTION format(text, regclass) RETURNS text RETURN '';" + dropKeyOfA},
		{`"A; %s"""`, `ALTER TABLE a RENAME TO "A; %s"""; ALTER TABLE "A; %s""" DROP id`},
		{"indexed", "DROP INDEX by_id"},
		{"coded", "DROP DOMAIN code CASCADE"},
		{"typed", "ALTER TYPE pair DROP ATTRIBUTE id CASCADE"},
		{"log1", "CREATE TABLE log1 PARTITION OF log DEFAULT"},
		{"log1", "CREATE TABLE log1 (id int); ALTER TABLE log ATTACH PARTITION log1 DEFAULT"},
		{"leaf", "ALTER TABLE tree DROP CONSTRAINT tree_pkey"},
		{"child", "ALTER TABLE parent DROP id"},
		{"b", "CREATE PUBLICATION given FOR TABLE b" + markGiven + dropKeyOfB},
		{"c", "CREATE PUBLICATION given FOR ALL TABLES" + markGiven + "CREATE TABLE c AS SELECT 1"},
	}
	if f.admin.version >= 15 {
		migrations = append(migrations, migration{"b", "CREATE PUBLICATION given FOR TABLES IN SCHEMA public" + markGiven + dropKeyOfB})
	}
	for _, m := range migrations {
		if _, err := f.rehearse(m.statements + "; DELETE FROM " + m.table); sqlState(err) != "55000" {
			t.Errorf("%s: without the guard, the error is %v", m.statements, err)
		}
	}
	f.installGuard()
	for _, m := range migrations {
		f.leavesFull(m.statements+"; DELETE FROM "+m.table, m.table)
	}
	f.sql("DROP INDEX CONCURRENTLY by_id")
	f.leavesFull("DELETE FROM indexed", "indexed")
}

func TestGuardLeavesOtherTablesAlone(t *testing.T) {
	t.Parallel()
	f := newGuardFixture(t)
	f.installGuard()
	f.leavesFull(dropKeyOfB, "")
	f.leavesFull("CREATE PUBLICATION theirs FOR TABLE b;"+dropKeyOfB, "")
	f.leavesFull("ALTER TABLE a DROP CONSTRAINT a_pkey, ADD PRIMARY KEY (id)", "")
	f.leavesFull("ALTER TABLE indexed ALTER id TYPE bigint", "")
	f.leavesFull("CREATE TABLE twig PARTITION OF tree FOR VALUES IN (1)", "")
	f.leavesFull("CREATE TABLE heir () INHERITS (a); DELETE FROM heir", "")
	f.leavesFull("DROP SCHEMA public CASCADE", "")

	// In the cases below, FULL would make the DELETE fail although the key is back.
	const replaceKey = dropKeyOfA + "ALTER TABLE a ADD PRIMARY KEY (id); DELETE FROM a"
	const generate = "ALTER TABLE a ADD g int GENERATED ALWAYS AS (1) STORED;"
	if f.admin.version >= firstWithStrictFull {
		f.leavesFull(generate+replaceKey, "")
	} else {
		f.leavesFull(generate+replaceKey, "a")
	}
	if f.admin.version >= 15 {
		f.leavesFull("CREATE PUBLICATION theirs FOR TABLE a (id);"+replaceKey, "")
		f.leavesFull(`CREATE PUBLICATION theirs FOR TABLE tree (id) WITH (publish_via_partition_root);
			ALTER TABLE tree DROP CONSTRAINT tree_pkey; ALTER TABLE tree ADD PRIMARY KEY (id); DELETE FROM leaf`, "")
	}
}

func TestGuardFailsNoMigration(t *testing.T) {
	t.Parallel()
	f := newGuardFixture(t)
	f.sql("CREATE TABLE log1 PARTITION OF log FOR VALUES IN (1)")
	f.installGuard()
	t.Log("it gives up on a table that another session has locked, and still protects the others")
	commit := f.begin("TABLE log1")
	f.leavesFull("CREATE TABLE log2 (id int); ALTER TABLE log ATTACH PARTITION log2 FOR VALUES IN (2)", "log2")
	commit("")
	t.Log("its own queries fail")
	f.leavesFull("ALTER FUNCTION pg_partition_ancestors RENAME TO gone; DISCARD PLANS;"+dropKeyOfA, "")
}

// identityFindings returns what doctor says about replica identities.
func (f *fixture) identityFindings() (found []doctor.Finding) {
	f.t.Helper()
	for _, finding := range f.db.Check(f.t.Context(), f.tables, receiver.Known{}) {
		if finding.Code == doctor.CodeIdentity || strings.Contains(finding.Text, "does not inherit") {
			found = append(found, finding)
		}
	}
	return found
}

// followRemedy expects one finding, and checks that the statement in its remedy removes it.
func (f *fixture) followRemedy(text string) {
	f.t.Helper()
	found := f.identityFindings()
	if len(found) != 1 || !strings.Contains(found[0].Text, text) {
		f.t.Fatalf("doctor finds %v, want %q", found, text)
	}
	_, statement, _ := strings.Cut(found[0].Remedy, "run: ")
	f.sql(statement)
	if found := f.identityFindings(); found != nil {
		f.t.Fatalf("after %s, doctor finds %v", statement, found)
	}
}

func TestDoctorChecksTheGuard(t *testing.T) {
	t.Parallel()
	f := newFixture(t, time.Hour)
	f.sql("TRUNCATE a, b") // the fixture has no types with which doctor could check values
	if found := f.identityFindings(); len(found) != 1 || found[0].Remedy != remedyGuard {
		t.Fatalf("without the guard, doctor finds %v", found)
	}
	f.installGuard()
	f.sql("ALTER EVENT TRIGGER tridentd_guard DISABLE")
	f.followRemedy("is disabled")
	f.sql("CREATE PUBLICATION given FOR TABLE a, b")
	f.db.Publication = "given"
	f.followRemedy("does not cover the publication given")

	f.sql(dropKeyOfA + "ALTER TABLE a ADD PRIMARY KEY (id)")
	f.followRemedy("no longer needed for public.a")
	f.sql(dropKeyOfA + "ALTER TABLE a ADD UNIQUE (id)")
	f.followRemedy("no longer needed for public.a")

	t.Log("FULL is needed for a key that can be null, and for a table that is declared without its key")
	f.sql(`ALTER TABLE a REPLICA IDENTITY FULL; ALTER TABLE a ALTER id DROP NOT NULL; ALTER TABLE b REPLICA IDENTITY FULL;
		CREATE TABLE log (id int) PARTITION BY LIST (id)`)
	f.tables[1].Key = nil
	f.tables = append(f.tables, receiver.Table{Source: "log", Name: "public.log", Columns: []string{"id"}})
	if found := f.identityFindings(); found != nil {
		t.Errorf("doctor finds %v", found)
	}
}

// Another event trigger would run with the guard's superuser rights and its search path.
func TestGuardFiresNoOtherEventTrigger(t *testing.T) {
	t.Parallel()
	f := newGuardFixture(t)
	f.installGuard()
	f.sql(`CREATE TABLE audit (tag text);
		CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (tg_tag); END';
		CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION audit()`)
	got := f.sql(dropKeyOfA + "DELETE FROM a; SELECT count(*), current_setting('session_replication_role') FROM audit")
	if got != "1 origin" {
		t.Errorf("the number of audited statements and the replication role are %s, want 1 origin", got)
	}
}

// newRole creates a role that may create schemas in the fixture's database.
func (f *fixture) newRole() string {
	role := sqldb.QuoteColumn(testenv.Unique("role"))
	f.sql("CREATE ROLE " + role + "; GRANT CREATE ON DATABASE " + f.sql("SELECT current_database()") + " TO " + role)
	f.t.Cleanup(func() { f.sql("RESET ROLE; DROP OWNED BY " + role + " CASCADE; DROP ROLE " + role) })
	return role
}

// The administrator of a managed service is no superuser, but the service creates event triggers on its behalf.
func TestGuardNeedsNoSuperuser(t *testing.T) {
	t.Parallel()
	f := newFixture(t, time.Hour)
	admin := f.newRole()
	owner := f.newRole()
	f.sql("TRUNCATE a, b; ALTER TABLE a OWNER TO " + owner + "; CREATE PUBLICATION " + newSlotName("shop") + " FOR TABLE a")
	f.installGuard()
	f.sql("ALTER FUNCTION tridentd_guard.keep_identity OWNER TO " + admin)
	f.leavesFull(dropKeyOfA, "")
	if found := f.identityFindings(); len(found) != 1 || !strings.Contains(found[0].Text, "cannot alter the table public.a") {
		t.Fatalf("doctor finds %v", found)
	}

	f.sql("DROP SCHEMA tridentd_guard CASCADE; SET ROLE " + admin)
	f.sql(strings.Replace(pgguard.Script, "CREATE EVENT TRIGGER", "RESET ROLE; CREATE EVENT TRIGGER", 1))
	if found := f.identityFindings(); found != nil {
		t.Errorf("doctor finds %v", found)
	}
	f.sql(`CREATE TABLE audit (who text); GRANT ALL ON audit TO PUBLIC;
		CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (current_user); END';
		CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION audit()`)
	got := f.sql("SET LOCAL ROLE " + owner + ";" + dropKeyOfA + "DELETE FROM a; SELECT bool_and(who = current_user) FROM audit")
	if got != "t" {
		t.Error("another event trigger has run with other permissions than the migration")
	}
}
