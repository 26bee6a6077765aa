//go:build realsql

package sqlsink

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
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

func TestMirrorKeepsSpellingsApartPostgres(t *testing.T) {
	p := server(t)
	p.exec(t, ignoringCase)
	const id, at = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a1", "2026-01-31T10:00:0"
	mirrorKeepsSpellingsApart(t, p, map[string][2][]any{
		"citext":              {{"ab", "AB", "Ab"}, {"c", "C"}},
		"text COLLATE nocase": {{"ab", "AB", "Ab"}, {"c", "C"}},
		"char(3)":             {{"a", "a ", "a  "}, {"b  ", "b"}},
		"varchar(1)":          {{"a", "a "}, {"<", "<  "}},
		"uuid":                {{id + "1", strings.ToUpper(id) + "1", "{" + id + "1}"}, {id + "2", strings.ToUpper(id) + "2"}},
		"integer":             {{1, "1", "01"}, {2, " 2"}},
		"numeric":             {{"1", "1.0", "1.00"}, {"0.5", ".5"}},
		"inet":                {{"::1", "0::1"}, {"10.0.0.1", "10.0.0.1/32"}},
		"date":                {{"2026-01-31", at + "0Z"}, {"2026-02-01T00:00:00Z", "2026-02-01"}},
		"timestamptz":         {{at + "0Z", at + "0.0000001Z", "2026-01-31T11:00:00+01:00"}, {at + "1.0000002Z", at + "1.0000001Z"}},
	})
}

func TestMirrorTakesOverEarlierRowsPostgres(t *testing.T) {
	mirrorTakesOverEarlierRows(t, server(t), "char(3)", "a ", "b")
}

func TestKeyLogFollowsOtherWritersPostgres(t *testing.T) {
	p := server(t)
	keyLogFollowsACascade(t, p)
	p.exec(t, `DROP TABLE t; CREATE EXTENSION citext; CREATE TABLE t (k citext PRIMARY KEY, v integer);
CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.k = lower(NEW.k); RETURN NEW; END $$;
CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()`)
	s := p.mirror(t)
	screen(t, s, `{"k":"Ann","v":1}`)
	screen(t, s, `{"k":"Ann","v":2}`)
	p.expect(t, "SELECT k || '=' || v FROM t", "ann=2")
	screen(t, s, "delete Ann")
	p.expect(t, "SELECT count(*) FROM t", "0")
}

func TestOverflowInATriggerOfAKeyedTable(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE TABLE t (k integer PRIMARY KEY, v integer); INSERT INTO t VALUES (1, 1);
CREATE SEQUENCE codes START 100; CREATE TABLE invoices (code varchar(3));
CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO invoices VALUES ('i' || nextval('codes')); RETURN NULL; END $$;
CREATE TRIGGER f AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()`)
	refused, err := claimed(t, p, "t", []string{"k"}, "k", "v").Screen(t.Context(), output(1, set(2, 2)), 10)
	if len(refused) > 0 || batch.CodeOf(err) != batch.CodeConfiguration {
		t.Errorf("%v, %v", refused, err)
	}
}

func TestMirrorWorksWithoutItsKeyLog(t *testing.T) {
	admin := server(t)
	p, user := admin.user(t)
	admin.exec(t, "CREATE EXTENSION citext; CREATE TABLE t (k citext PRIMARY KEY, v integer)")
	must(t, claimed(t, admin, "t", nil, "k").Close(t.Context()))
	admin.exec(t, "GRANT ALL ON t, tridentd_sinks TO "+user)
	s := p.mirror(t)
	screen(t, s, `{"k":"a","v":1}`)
	_, definition, ok := strings.Cut(screen(t, s, `{"k":"A","v":2}`)[0], "DELETE on it: ")
	if !ok {
		t.Fatal("the second spelling is not refused with a remedy")
	}
	admin.exec(t, definition+"; GRANT SELECT, INSERT, UPDATE, DELETE ON tridentd_keys TO "+user)
	s = p.mirror(t)
	expectRefusals(t, s, offer{`{"k":"A","v":2}`, ""})
	screen(t, s, "delete a")
	admin.expect(t, "SELECT k || '=' || v FROM t", "A=2")
}

// withoutKeyLog returns a user who may write a table with a key of some type, and may not write tridentd_keys.
func withoutKeyLog(t *testing.T, column string) (admin, p place, grant func(err error)) {
	admin = server(t)
	p, user := admin.user(t)
	admin.exec(t, "CREATE TABLE t (k "+column+" PRIMARY KEY, v integer)")
	must(t, claimed(t, admin, "t", nil, "k").Close(t.Context()))
	admin.exec(t, "GRANT ALL ON t, tridentd_sinks TO "+user)
	return admin, p, func(err error) {
		t.Helper()
		_, definition, ok := strings.Cut(batch.RemedyOf(err), "DELETE on it: ")
		if !ok || batch.KindOf(err) != batch.Permanent {
			t.Fatalf("the sink does not stop with the remedy: %v", err)
		}
		admin.exec(t, definition+"; GRANT SELECT, INSERT, UPDATE, DELETE ON tridentd_keys TO "+user)
	}
}

func TestTextForAUUIDNeedsTheKeyLog(t *testing.T) {
	_, p, grant := withoutKeyLog(t, "uuid")
	typed := p.opened(t, func(c *Config) {
		c.Upsert = true
		c.Types = map[string]FieldType{"k": {Kind: "string", Postgres: "uuid"}}
	})
	_, err := typed.Claim(t.Context(), 1)
	must(t, err)

	s := p.opened(t, func(c *Config) { c.Upsert = true })
	if text := checked(t, s.cfg); !strings.Contains(text, "may not write tridentd_keys") {
		t.Errorf("doctor says %s", text)
	}
	_, err = s.Claim(t.Context(), 1)
	grant(err)
	if text := checked(t, s.cfg); strings.Contains(text, "tridentd_keys") {
		t.Errorf("doctor still says %s", text)
	}
	_, err = s.Claim(t.Context(), 1)
	must(t, err)
	const id = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	expectRefusals(t, s, offer{`{"k":"` + id + `","v":1}`, ""})
	expectRefusals(t, s, offer{`{"k":"` + strings.ToUpper(id) + `","v":2}`, "key k: "})
}

func TestAnUnusualKeyNeedsTheKeyLog(t *testing.T) {
	admin, p, grant := withoutKeyLog(t, "integer")
	s := p.mirror(t)
	screen(t, s, `{"k":"1","v":1}`)
	const unusual = `{"k":"02","v":2}`
	_, err := s.Screen(t.Context(), output(2, unusual), 10)
	grant(err)
	admin.expect(t, "SELECT v FROM t", "1")
	expectRefusals(t, p.mirror(t), offer{unusual, ""})
	admin.expect(t, "SELECT v FROM t ORDER BY k", "1 2")
}

func TestStateRefusesTimesThatPostgresMerges(t *testing.T) {
	p := server(t)
	s := p.opened(t, func(c *Config) { c.Make = []state.Column{{Name: "k", Type: "timestamp"}, {Name: "v", Type: "int"}} })
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	key := func(fraction string) string { return `{"k":"2026-01-31T10:00:00` + fraction + `Z"` }
	row := func(fraction string, v int) string { return fmt.Sprintf(`%s,"v":%d}`, key(fraction), v) }
	expectRefusals(t, s, offer{row("", 1), ""})
	expectRefusals(t, s, offer{row(".0000001", 2), "key k: "}, offer{row(".5000001", 3), ""}, offer{row(".5000002", 4), "key k: "})
	expectRefusals(t, s, offer{"delete " + key(".0000001") + "}", ""}, offer{row(".5", 5), "key k: "}, offer{row(".5000001", 6), ""})
	p.expect(t, "SELECT v FROM t ORDER BY k", "1 6")
	expectRefusals(t, s, offer{row(".0000001", 7), ""}, offer{"delete " + key("") + "}", ""})
	p.expect(t, "SELECT v FROM t ORDER BY k", "7 6")

	var refused []string
	must(t, s.Refill(t.Context(), sink.Refill{
		Progress: s.progress, Keep: sink.NoTimestamp, Refused: func(key []byte, _ string) { refused = append(refused, string(key)) },
		Rows: func(yield func(*sink.Record, error) bool) {
			for v, fraction := range []string{".0000002", ".0000003", ".5"} {
				if !yield(&sink.Record{Key: []byte(key(fraction) + "}"), Value: []byte(row(fraction, v))}, nil) {
					return
				}
			}
		},
	}))
	if len(refused) != 1 || refused[0] != key(".0000003")+"}" {
		t.Errorf("the refill refuses %q", refused)
	}
	expectRefusals(t, s, offer{row(".0000002", 8), ""}, offer{row(".5000001", 9), "key k: "})
	p.expect(t, "SELECT v FROM t ORDER BY k", "8 2")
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
