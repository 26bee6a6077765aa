//go:build realsql

package sqlsink

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

const ignoringCase = `CREATE EXTENSION citext; CREATE DOMAIN mail AS citext;
CREATE COLLATION nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false)`

func TestKeysCompareAsInTheTablePostgres(t *testing.T) {
	p := server(t)
	p.exec(t, ignoringCase)
	keysCompareAsInTheTable(t, p,
		equalKeys{"citext", "", cases},
		equalKeys{"mail", "", cases},
		equalKeys{"text COLLATE nocase", "", cases},
		equalKeys{"varchar(5)", "COLLATE nocase", cases},
		equalKeys{"text COLLATE nocase", `COLLATE "C"`, cases},
		equalKeys{"char(3)", "", []string{"a", "a ", "b", "b  "}},
		equalKeys{"numeric", "", []string{"1", "1.0", "1.00", "2", "2.0"}})
}

func TestMirrorFollowsARespelledKeyPostgres(t *testing.T) {
	p := server(t)
	p.exec(t, ignoringCase)
	mirrorFollowsARespelledKey(t, p, "citext")
	mirrorFollowsARespelledKey(t, p, "text COLLATE nocase")

	// These two keys are stored alike, so only the order can keep the row.
	p.exec(t, "DROP TABLE t; CREATE TABLE t (k char(3) PRIMARY KEY, v integer); INSERT INTO t VALUES ('a', 1)")
	screen(t, p.mirror(t), `{"k":"a","v":2}`, "delete a ")
	p.expect(t, "SELECT v FROM t", "2")
}

func TestStateKeepsItsKeysApartPostgres(t *testing.T) {
	p := server(t)
	p.exec(t, ignoringCase)
	for _, column := range []string{"text COLLATE nocase", "mail", "char(3)"} {
		stateRefusesAMergingKey(t, p, column)
	}
}

func TestRowsExchangeValuesPostgres(t *testing.T) {
	for _, constraint := range []string{"UNIQUE (v)", "EXCLUDE (v WITH =)"} {
		rowsExchangeValues(t, server(t), constraint)
	}
}

func TestExchangeTouchesOnlyTheRowsInConflict(t *testing.T) {
	p := server(t)
	p.exec(t, twoRows+`INSERT INTO t VALUES (3, 3), (4, 4); CREATE TABLE inserted (k integer);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO inserted VALUES (NEW.k); RETURN NULL; END $$;
CREATE TRIGGER note AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note()`)
	expectRefusals(t, p.mirror(t), offer{set(1, 2), ""}, offer{set(2, 1), ""}, offer{set(3, 4), ""}, offer{set(4, 5), ""})
	p.expect(t, "SELECT v FROM t ORDER BY k", "2 1 4 5")
	p.expect(t, "SELECT k FROM inserted ORDER BY k", "1 2")
}

func TestReferencedRowsExchangeValues(t *testing.T) {
	p := server(t)
	p.exec(t, twoRows+"INSERT INTO t VALUES (3, 3); CREATE TABLE orders (k integer REFERENCES t); INSERT INTO orders VALUES (1), (2)")
	s := p.mirror(t)
	expectRefusals(t, s, offer{set(1, 2), ""}, offer{set(2, 1), ""})
	expectRefusals(t, s, offer{set(1, 3), "column v: "}, offer{set(2, 3), "column v: "})
	p.expect(t, "SELECT v FROM orders JOIN t USING (k) ORDER BY k", "2 1")
}

func TestExchangeLosesNoForeignDataPostgres(t *testing.T) {
	for text, change := range map[string]string{
		"column note": "ALTER TABLE t ADD COLUMN note text DEFAULT 'x'",
		"table notes": "CREATE TABLE notes (k integer REFERENCES t ON DELETE CASCADE); INSERT INTO notes VALUES (1)",
		"foreign key": "CREATE TABLE notes (k integer REFERENCES t ON DELETE RESTRICT); INSERT INTO notes VALUES (1)",
		"trigger tidy": `CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
CREATE TRIGGER tidy AFTER DELETE ON t FOR EACH ROW EXECUTE FUNCTION f()`,
	} {
		p := server(t)
		s := exchangeStops(t, p, change, text)
		p.exec(t, "ALTER TABLE t DROP CONSTRAINT u, ADD UNIQUE (v) DEFERRABLE INITIALLY DEFERRED") // the remedy
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
		expectRefusals(t, s, offer{set(1, 2), ""}, offer{set(2, 1), ""})
		p.expect(t, "SELECT v FROM t ORDER BY k", "2 1 3")
	}
}

func TestExchangeGivesNoRowAnotherParent(t *testing.T) {
	for _, action := range []string{"CASCADE", "SET NULL", "SET DEFAULT"} {
		p := server(t)
		s := exchangeStops(t, p, "CREATE TABLE kids (v integer REFERENCES t (v) ON UPDATE "+action+"); INSERT INTO kids VALUES (1)", "table kids")
		p.exec(t, "ALTER TABLE kids DROP CONSTRAINT kids_v_fkey, ADD FOREIGN KEY (v) REFERENCES t ON UPDATE "+action) // the remedy
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
		expectRefusals(t, s, offer{set(1, 2), ""}, offer{set(2, 1), ""})
	}
}

func TestDeferredExchangeBesideADuplicate(t *testing.T) {
	for _, grants := range []string{"ALL", "SELECT, INSERT, UPDATE"} {
		admin := server(t)
		p, user := admin.user(t)
		admin.exec(t, `CREATE TABLE t (k integer PRIMARY KEY, v integer UNIQUE DEFERRABLE INITIALLY DEFERRED, note text);
INSERT INTO t SELECT n, n, 'kept' FROM generate_series(1, 4) n; GRANT `+grants+" ON t TO "+user+"; GRANT CREATE ON SCHEMA public TO "+user)
		expectRefusals(t, claimed(t, p, "t", []string{"k"}, "k", "v"), offer{set(1, 2), ""}, offer{set(3, 4), "column v: "}, offer{set(2, 1), ""})
		admin.expect(t, "SELECT v || note FROM t ORDER BY k", "2kept 1kept 3kept 4kept")
	}
}

func TestExchangeAsksForThePermissionToDelete(t *testing.T) {
	admin := server(t)
	p, user := admin.user(t)
	admin.exec(t, twoRows+"INSERT INTO t VALUES (3, 3); GRANT SELECT, INSERT, UPDATE ON t TO "+user+"; GRANT CREATE ON SCHEMA public TO "+user)
	s := claimed(t, p, "t", []string{"k"}, "k", "v")
	expectRefusals(t, s, offer{set(1, 2), "column v: "}, offer{set(2, 3), "column v: "}) // 3 keeps its value
	_, err := s.Screen(t.Context(), output(2, set(1, 2), set(4, 3), set(2, 1)), 10)
	if batch.CodeOf(err) != batch.CodeConfiguration || !strings.HasPrefix(batch.RemedyOf(err), "GRANT DELETE") {
		t.Fatalf("an exchange: %v", err)
	}
	admin.exec(t, batch.RemedyOf(err))
	_, err = s.Claim(t.Context(), 1)
	must(t, err)
	expectRefusals(t, s, offer{set(1, 2), ""}, offer{set(4, 3), "column v: "}, offer{set(2, 1), ""})
	admin.expect(t, "SELECT v FROM t ORDER BY k", "2 1 3")
}
