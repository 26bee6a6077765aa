//go:build realsql

package sqlsink

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestScreenMatchesSingleStatementsPostgres(t *testing.T) { matchesSingleStatements(t, server(t)) }

func TestRefillWithoutRefusedRowsPostgres(t *testing.T) { refillsWithoutRefusedRows(t, server(t)) }

func TestUniqueValuesChangeHandsPostgres(t *testing.T) {
	uniqueValuesChangeHands(t, server(t), "UNIQUE (mail)")
}

func TestExcludedValuesChangeHands(t *testing.T) {
	uniqueValuesChangeHands(t, server(t), "EXCLUDE (mail WITH =)")
}

func TestRefusedUpdateKeepsForeignDataPostgres(t *testing.T) {
	refusedUpdateKeepsForeignData(t, server)
}

func TestFloatsAreRoundedToTheColumn(t *testing.T) {
	p := server(t)
	p.exec(t, "CREATE TABLE t (n numeric(12,2), a numeric(12,2)[], m money, r real, f double precision)")
	expectRefusals(t, claimed(t, p, "t", nil, "n", "a", "m", "r", "f"),
		offer{`{"n":0.30000000000000004,"a":[1e-7,0.3333333333333333],"m":1.006,"r":16777217,"f":1152921504606846976}`, ""})
	p.expect(t, "SELECT concat_ws(' ', n, a, m::numeric, r::bigint, f::bigint) FROM t", "0.30 {0.00,0.33} 1.01 16777216 1152921504606846976")
}

func TestRowLevelSecurityRefusesRows(t *testing.T) {
	p := server(t)
	role := strings.ReplaceAll(testenv.Unique("role"), "-", "_")
	admin := p.db(t)
	p.exec(t, "CREATE ROLE "+role+" LOGIN PASSWORD 'hidden'")
	t.Cleanup(func() {
		_, err := admin.Exec("DROP OWNED BY " + role + " CASCADE; DROP ROLE " + role)
		must(t, err)
	})
	p.exec(t, `CREATE TABLE t (id integer PRIMARY KEY, tenant text); INSERT INTO t VALUES (3, 'other');
ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON t USING (tenant = 'own');
GRANT ALL ON t TO `+role+"; GRANT CREATE ON SCHEMA public TO "+role)
	u, err := url.Parse(p.url)
	must(t, err)
	u.User = url.UserPassword(role, "hidden")
	s := claimed(t, place{url: u.String()}, "t", []string{"id"}, "id", "tenant")
	const cause = "new row violates row-level security"
	expectRefusals(t, s, offer{`{"id":1,"tenant":"own"}`, ""}, offer{`{"id":2,"tenant":"other"}`, cause}, offer{`{"id":3,"tenant":"own"}`, cause})
	p.exec(t, "REVOKE INSERT ON t FROM "+role)
	if _, err := s.Screen(t.Context(), output(2, `{"id":4,"tenant":"own"}`), 1); batch.CodeOf(err) != batch.CodeUnauthorized {
		t.Errorf("a missing privilege: %v", err)
	}
}

func TestRefusalsNameTheColumnPostgres(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE DOMAIN positive AS integer CHECK (VALUE > 0);
CREATE TABLE parent (id integer PRIMARY KEY);
CREATE TABLE t (id integer PRIMARY KEY, name varchar(5), age smallint, n positive, raw bytea, lo integer, hi integer,
	parent integer REFERENCES parent, mail text, CHECK (lo <= hi));
CREATE UNIQUE INDEX ON t (mail)`)
	var long strings.Builder
	for range 400 {
		long.WriteString(rand.Text())
	}
	expectRefusals(t, claimed(t, p, "t", nil, "id", "name", "age", "n", "raw", "lo", "hi", "parent", "mail"),
		offer{`{"id":1,"mail":"a","unwritten":"\u0000"}`, ""},
		offer{`{"id":2,"name":"b\u0000c"}`, "column name: unsupported Unicode"},
		offer{`{"id":3,"name":"much too long"}`, "column name: value too long"},
		offer{`{"id":4,"age":70000}`, `column age: value "70000" is out of range`},
		offer{`{"id":5,"n":0}`, "column n: value for domain"},
		offer{`{"id":6,"raw":"!"}`, "column raw: invalid symbol"},
		offer{`{"id":7,"lo":2,"hi":1}`, "columns lo, hi: new row"},
		offer{`{"id":8,"parent":1}`, "column parent: insert or update"},
		offer{`{"id":9,"mail":"a"}`, "column mail: duplicate key"},
		offer{`{"id":10,"mail":"` + long.String()[:4000] + `"}`, "column mail: index row size"},
		offer{`{"id":10,"mail":"` + long.String() + `"}`, "index row requires"},
		offer{`{"name":"x"}`, "column id: null value"},
		offer{`{"id":11}`, ""})
	p.expect(t, "SELECT id FROM t ORDER BY id", "1 11")
}

func TestNumbersAreNeverRoundedPostgres(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE DOMAIN cents AS numeric(12,2);
CREATE TABLE t (n numeric(12,2), w numeric(5), d cents, a cents[], m money, r real, f double precision, free numeric)`)
	s := claimed(t, p, "t", nil, "n", "w", "d", "a", "m", "r", "f", "free")
	expectRefusals(t, s,
		offer{`{"n":"1.005"}`, "column n: the type numeric(12,2) would round 1.005"},
		offer{`{"n":"1e-7"}`, "column n: "},
		offer{`{"n":"12345678901"}`, "column n: numeric field overflow"},
		offer{`{"w":"0.5"}`, "column w: "},
		offer{`{"d":"1.005"}`, "column d: "},
		offer{`{"a":["1.00",["1.005"]]}`, "column a: "},
		offer{`{"a":"{1.00,1.005}"}`, "column a: "},
		offer{`{"m":"1.005"}`, "column m: "},
		offer{`{"r":"16777217"}`, "column r: "},
		offer{`{"r":"1234567.89"}`, "column r: "},
		offer{`{"f":9007199254740993}`, "column f: "},
		offer{`{"f":"0.12345678901234567890"}`, "column f: "},
		offer{`{"n":"1.500000","w":1.2e3,"d":"NaN","a":["1.25",null],"m":2.5,"r":0.123456789,"f":"0.1","free":"1.005"}`, ""})
	p.expect(t, "SELECT concat_ws(' ', n, w, d, a, m::numeric, r, f, free) FROM t", "1.50 1200 NaN {1.25,NULL} 2.50 0.12345679 0.1 1.005")

	// The sink follows changes of the table.
	p.exec(t, "DELETE FROM t; ALTER TABLE t ALTER n TYPE numeric(12,3), ALTER free TYPE numeric(5,1)")
	expectRefusals(t, s, offer{`{"free":"1.25"}`, "column free: "})
	p.exec(t, "ALTER TABLE t ALTER n TYPE numeric(12,4)")
	expectRefusals(t, s, offer{`{"n":"1.0005"}`, ""})
	p.expect(t, "SELECT n FROM t", "1.0005")
}

func TestTextSurvivesAnotherServerEncoding(t *testing.T) {
	server := testenv.Postgres(t)
	name := strings.ReplaceAll(testenv.Unique("latin"), "-", "_")
	server.Exec(t, "CREATE DATABASE "+name+" ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
	admin := place{url: server.URL}.db(t)
	t.Cleanup(func() {
		_, err := admin.Exec("DROP DATABASE " + name + " WITH (FORCE)")
		must(t, err)
	})
	p := place{url: server.URL + "&dbname=" + name}
	p.exec(t, "CREATE TABLE t (v text)")
	expectRefusals(t, claimed(t, p, "t", nil, "v"), offer{`{"v":"Zoë"}`, ""}, offer{`{"v":"5 €"}`, "column v: character with byte sequence"})
	p.expect(t, "SELECT encode(convert_to(v, 'LATIN1'), 'hex') FROM t", "5a6feb")
}

func TestDeferredConstraintsAreCheckedBeforeTheCommit(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE TABLE parent (id integer PRIMARY KEY); INSERT INTO parent VALUES (1);
CREATE TABLE t (id integer PRIMARY KEY, parent integer REFERENCES parent INITIALLY DEFERRED,
	boss integer REFERENCES t INITIALLY DEFERRED, seat integer UNIQUE INITIALLY DEFERRED, v smallint)`)
	s := claimed(t, p, "t", []string{"id"}, "id", "parent", "boss", "seat", "v")
	if err := s.Prepare(t.Context(), output(1, `{"id":1,"parent":2}`)); batch.CodeOf(err) != batch.CodeBadRecord {
		t.Fatalf("a missing parent: %v", err)
	}
	offers := []offer{{`{"id":1,"parent":2}`, "column parent: "}, {`{"id":2,"boss":99}`, "column boss: "}}
	for id := 10; id < 40; id++ { // each refers to a later row
		offers = append(offers, offer{fmt.Sprintf(`{"id":%d,"boss":%d,"seat":%[1]d}`, id, min(id+10, 39)), ""})
	}
	expectRefusals(t, s, offers...)
	// Two rows swap their seats, with and without a violation elsewhere.
	expectRefusals(t, s, offer{`{"id":10,"seat":11}`, ""}, offer{`{"id":3,"v":70000}`, "column v: "}, offer{`{"id":11,"seat":10}`, ""})
	expectRefusals(t, s, offer{`{"id":4,"seat":20}`, "column seat: "}, offer{`{"id":12,"seat":13}`, ""}, offer{`{"id":13,"seat":12}`, ""})
	p.expect(t, "SELECT seat FROM t WHERE id < 14 ORDER BY id", "11 10 13 12")
}

func TestDeferredTriggerRefusesOnlyTheUnbalancedBooking(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE TABLE t (booking integer, amount integer);
CREATE FUNCTION balanced() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	IF (SELECT sum(amount) FROM t WHERE booking = NEW.booking) <> 0 THEN RAISE 'unbalanced'; END IF; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER balanced AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION balanced()`)
	var offers []offer
	for booking := range 15 {
		credit, cause := -5, ""
		if booking == 4 {
			credit, cause = -4, "unbalanced"
		}
		for _, amount := range []int{2, 3, credit} {
			offers = append(offers, offer{fmt.Sprintf(`{"booking":%d,"amount":%d}`, booking, amount), cause})
		}
	}
	expectRefusals(t, claimed(t, p, "t", nil, "booking", "amount"), offers...)
}

func TestDeferredKeyBetweenTwoSinksWaitsForTheCommit(t *testing.T) {
	p := server(t)
	p.exec(t, "CREATE TABLE a (id integer PRIMARY KEY); CREATE TABLE b (a integer REFERENCES a INITIALLY DEFERRED)")
	parents := claimed(t, p, "a", nil, "id")
	children := p.sink(t, "b", nil, "a")
	children.cfg.Sink = "children"
	both := func(txid batch.Txid, parent string, child ...string) error {
		_, err := children.Claim(t.Context(), 1)
		must(t, err)
		must(t, parents.Prepare(t.Context(), output(txid, parent)))
		must(t, children.Prepare(t.Context(), output(txid, child...)))
		must(t, parents.Commit(t.Context()))
		return children.Commit(t.Context())
	}
	must(t, both(1, `{"id":1}`, `{"a":1}`))
	if err := both(2, `{"id":2}`, `{"a":2}`, `{"a":3}`); err == nil || batch.KindOf(err) != batch.Transient {
		t.Fatalf("an orphan: %v", err)
	}
	_, err := children.Claim(t.Context(), 1)
	must(t, err)
	expectRefusals(t, children, offer{`{"a":2}`, ""}, offer{`{"a":3}`, "column a: "})
}

func TestExceptionsOfTriggers(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE TABLE t (code text);
CREATE FUNCTION no() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	ASSERT NEW.code <> 'assert', 'asserted';
	IF NEW.code <> '' THEN RAISE 'raised' USING ERRCODE = NEW.code; END IF; RETURN NEW; END $$;
CREATE TRIGGER no BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION no()`)
	s := claimed(t, p, "t", nil, "code")
	expectRefusals(t, s, offer{`{"code":""}`, ""}, offer{`{"code":"P0001"}`, "raised"}, offer{`{"code":"U0007"}`, "raised"},
		offer{`{"code":"42501"}`, "raised"}, offer{`{"code":"55000"}`, "raised"}, offer{`{"code":"assert"}`, "asserted"})
	if _, err := s.Screen(t.Context(), output(2, `{"code":"40001"}`), 1); err == nil || batch.KindOf(err) != batch.Transient {
		t.Errorf("a serialization failure: %v", err)
	}
	// A trigger that refuses every statement says nothing about the rows.
	p.exec(t, `CREATE FUNCTION closed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'closed'; END $$;
CREATE TRIGGER closed BEFORE INSERT ON t EXECUTE FUNCTION closed()`)
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	if _, err := s.Screen(t.Context(), output(2, `{"code":""}`), 1); batch.CodeOf(err) != batch.CodeConfiguration {
		t.Errorf("a closed table: %v", err)
	}
}
