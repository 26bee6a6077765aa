//go:build realsql

package sqlsink

import (
	"net/url"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
)

func TestBytesInDomainsArraysAndComposites(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE DOMAIN blob AS bytea; CREATE DOMAIN hash AS blob CHECK (length(VALUE) = 2); CREATE DOMAIN hashes AS hash[];
CREATE TYPE file AS (name text, parts bytea[]);
CREATE TABLE t (k hash PRIMARY KEY, a bytea[], d hashes, f file[]); CREATE TABLE plain (k hash PRIMARY KEY)`)
	s := claimed(t, p, "t", []string{"k"}, "k", "a", "d", "f")
	const good = `{"k":"AP8=","a":[["AP8=",null],["","NULL"]],"d":["AQI="],"f":[{"name":"AP8=","parts":["AQ=="]}]}`
	const all = `SELECT concat_ws(' ', k, a, d, (f[1]).name, (f[1]).parts) FROM t ORDER BY k`
	const want = `\x00ff {{"\\x00ff",NULL},{"\\x","\\x3542cb"}} {"\\x0102"} AP8= {"\\x01"}`
	expectRefusals(t, s, offer{good, ""})
	p.expect(t, all, want)
	expectRefusals(t, s, offer{good, ""}, offer{`{"k":"AQ=="}`, "column k: "}, offer{`{"k":"AQI=","a":["!"]}`, "column a: "},
		offer{`{"k":"AQI=","d":["AQ=="]}`, "column d: "}, offer{`{"k":"\\x0304","a":["\\x05"],"d":"{\"\\\\x0607\"}"}`, ""})
	p.expect(t, all, want+` \x0304 {"\\x05"} {"\\x0607"}`)

	expectRefusals(t, claimed(t, p, "plain", []string{"k"}, "k"), offer{`{"k":"AP8="}`, ""}, offer{`{"k":"AQI="}`, ""})
	expectRefusals(t, claimed(t, p, "plain", []string{"k"}, "k"), offer{`delete AQI=`, ""})
	p.expect(t, "SELECT k::text FROM plain", `\x00ff`)
}

func TestDomainsConstrainOnlyWrittenRows(t *testing.T) {
	p := server(t)
	for _, base := range []string{"text", "varchar(3)"} { // with arrays and with JSON
		p.exec(t, `DROP TABLE IF EXISTS t; DROP DOMAIN IF EXISTS code, given, id, filled; CREATE DOMAIN id AS integer NOT NULL;
CREATE DOMAIN given AS `+base+` NOT NULL; CREATE DOMAIN code AS given CHECK (VALUE IS NOT NULL AND VALUE <> 'bad');
CREATE DOMAIN filled AS integer NOT NULL DEFAULT 7; CREATE TABLE t (k id UNIQUE, v code, n filled NOT NULL)`)
		s := claimed(t, p, "t", []string{"k"}, "k", "v")
		expectRefusals(t, s, offer{`{"k":1,"v":"a"}`, ""}, offer{`{"k":2,"v":"b"}`, ""}, offer{`{"k":3,"v":"c"}`, ""})
		expectRefusals(t, s, offer{`delete 1`, ""})
		expectRefusals(t, s, offer{`delete 2`, ""}, offer{`{"k":4}`, "column v: "}, offer{`{"k":5,"v":"bad"}`, "column v: "})
		p.expect(t, "SELECT k || v || n FROM t", "3c7")
		if _, err := p.sink(t, "t", nil, "k").Claim(t.Context(), 1); batch.CodeOf(err) != batch.CodeConfiguration {
			t.Errorf("a NOT NULL domain that is not written: %v", err)
		}
	}
	expectRefusals(t, claimed(t, p, "t", []string{"k"}, "k", "v"), offer{`{"k":6,"v":"long"}`, "column v: value too long"})
}

func TestFaultOfTheTableRefusesNoRowPostgres(t *testing.T) {
	p := server(t)
	trigger := func(body string) string {
		return "CREATE TABLE t (v integer); CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN " + body +
			" END $$; CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()"
	}
	for _, c := range [][2]string{
		{"2200H", "CREATE TABLE t (id smallserial, v integer); SELECT setval('t_id_seq', 32766)"},
		{"2200H", "CREATE TABLE t (id integer GENERATED ALWAYS AS IDENTITY (MAXVALUE 2), v integer)"},
		{"22003", "CREATE SEQUENCE wide START 32767; CREATE TABLE t (id smallint DEFAULT nextval('wide'), v integer)"},
		{"23505", "CREATE TABLE t (id serial PRIMARY KEY, v integer); INSERT INTO t SELECT generate_series(1, 100)"},
		{"23514", "CREATE TABLE t (n integer DEFAULT 0 CHECK (n > 0), v integer)"},
		{"23502", "CREATE TABLE t (n text NOT NULL DEFAULT current_setting('app.user', true), v integer)"},
		{"no partition", "CREATE TABLE t (v integer) PARTITION BY RANGE (v); CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (2)"},
		{"23505", "CREATE TABLE lags (id serial PRIMARY KEY); INSERT INTO lags SELECT generate_series(1, 100);" +
			trigger("INSERT INTO lags DEFAULT VALUES; RETURN NEW;")},
		{"22003", "CREATE SEQUENCE far START 2147483647; CREATE TABLE narrow (id integer DEFAULT nextval('far'));" +
			trigger("INSERT INTO narrow DEFAULT VALUES; RETURN NEW;")},
		{"22003", "CREATE SEQUENCE own START 32767;" + trigger("NEW.v = nextval('own')::smallint; RETURN NEW;")},
		{"22003", "CREATE SEQUENCE inner_one START 99; CREATE FUNCTION draw() RETURNS bigint LANGUAGE sql AS $$ SELECT nextval('inner_one') $$;" +
			trigger("PERFORM draw()::numeric(2); RETURN NEW;")},
		{"22001", "CREATE SEQUENCE codes START 99; CREATE TABLE invoices (code varchar(3));" +
			trigger("INSERT INTO invoices VALUES ('i' || nextval('codes')); RETURN NEW;")},
		{"23505", "CREATE SEQUENCE behind;" + trigger("NEW.n = nextval('behind'); RETURN NEW;") +
			"; ALTER TABLE t ADD n integer UNIQUE; INSERT INTO t SELECT generate_series(1, 100); SELECT setval('behind', 1)"},
		{"23514", "CREATE SEQUENCE capped START 9;" + trigger("NEW.n = nextval('capped'); RETURN NEW;") + "; ALTER TABLE t ADD n integer CHECK (n < 10)"},
		{"2F005", trigger("NULL;")},
		{"54001", trigger("SET LOCAL max_stack_depth = 100; INSERT INTO t VALUES (1); RETURN NEW;")},
	} {
		stopsForTheTable(t, p, c[1], c[0])
	}
	// These columns are not written either, but they derive from the row.
	p.exec(t, "DROP TABLE t;"+trigger("NEW.m = NEW.v; RETURN NEW;")+`;
ALTER TABLE t ADD id serial, ADD m integer CHECK (m <> 5), ADD n integer GENERATED ALWAYS AS (10 / v) STORED UNIQUE`)
	expectRefusals(t, claimed(t, p, "t", nil, "v"),
		offer{`{"v":9}`, ""}, offer{`{"v":0}`, "division by zero"}, offer{`{"v":8}`, "column n: "}, offer{`{"v":5}`, "column m: "})
	// A trigger takes the values of another table from the row, although a sequence could fill them.
	p.exec(t, "DROP TABLE t; CREATE TABLE copies (id serial PRIMARY KEY);"+trigger("INSERT INTO copies VALUES (NEW.v * 1000::bigint); RETURN NEW;"))
	expectRefusals(t, claimed(t, p, "t", nil, "v"),
		offer{`{"v":1}`, ""}, offer{`{"v":1}`, "column id: "}, offer{`{"v":3000000}`, "integer out of range"})
	// A trigger calls nextval, but it is the row's value that overflows.
	p.exec(t, "DROP TABLE t; CREATE SEQUENCE roomy;"+trigger("PERFORM nextval('roomy'); NEW.v = NEW.v * 1000; RETURN NEW;"))
	expectRefusals(t, claimed(t, p, "t", nil, "v"), offer{`{"v":3000000}`, "integer out of range"}, offer{`{"v":2}`, ""})
	p.expect(t, "SELECT v FROM t", "2000")
	// No partition would take a row without the partition key.
	p.exec(t, "DROP TABLE t; CREATE TABLE t (v integer NOT NULL) PARTITION BY RANGE (v); CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (2)")
	expectRefusals(t, claimed(t, p, "t", nil, "v"), offer{`{"v":1}`, ""}, offer{`{}`, "no partition"})
}

// user returns the database as a new user without permissions sees it.
func (p place) user(t *testing.T) (_ place, name string) {
	name = strings.ReplaceAll(testenv.Unique("role"), "-", "_")
	admin := p.db(t)
	p.exec(t, "CREATE ROLE "+name+" LOGIN PASSWORD 'hidden'")
	t.Cleanup(func() {
		_, err := admin.Exec("DROP OWNED BY " + name + " CASCADE; DROP ROLE " + name)
		must(t, err)
	})
	u, err := url.Parse(p.url)
	must(t, err)
	p.exec(t, "REVOKE CREATE ON SCHEMA public FROM PUBLIC; REVOKE TEMPORARY ON DATABASE "+u.Path[1:]+" FROM PUBLIC")
	u.User = url.UserPassword(name, "hidden")
	return place{url: u.String()}, name
}

// The oracle is the server: the sink's work is denied, and after one remedy it succeeds.
func TestCheckAsksForWhatTheRunNeeds(t *testing.T) {
	for name, c := range map[string]struct {
		schema string
		edit   func(*Config)
	}{
		"append":    {"CREATE TABLE t (id serial, k text, v bigint)", func(c *Config) { c.Key = nil }},
		"upsert":    {"CREATE TABLE t (k text PRIMARY KEY, v bigint); GRANT SELECT (k) ON t TO PUBLIC", func(*Config) {}},
		"delete_if": {"CREATE TABLE t (k text PRIMARY KEY, v bigint)", func(c *Config) { c.Deletes = true }},
		"mirror":    {"CREATE TABLE t (k text PRIMARY KEY, v bigint)", func(c *Config) { c.Upsert = true }},
		"state":     {"CREATE TABLE t (k text PRIMARY KEY, v bigint)", asState},
		"new state": {"SELECT 1", asState},
	} {
		t.Run(name, func(t *testing.T) {
			admin := server(t)
			p, _ := admin.user(t)
			admin.exec(t, c.schema)
			s := p.opened(t, c.edit)
			work := func() error {
				if _, err := s.Claim(t.Context(), 1); err != nil {
					return err
				}
				values := []string{`{"k":"a","v":1}`}
				if s.cfg.deletes() {
					values = append(values, "delete b")
				}
				if err := s.Prepare(t.Context(), output(1, values...)); err != nil || !s.cfg.holdsState() {
					return err
				}
				must(t, s.Abort(t.Context()))
				return s.Refill(t.Context(), sink.Refill{Keep: sink.NoTimestamp, Rows: func(func(*sink.Record, error) bool) {}})
			}
			remedy := remedies(t, s.cfg)
			if err := work(); batch.CodeOf(err) != batch.CodeUnauthorized || batch.RemedyOf(err) != remedy {
				t.Fatalf("the remedy is %q, and the run says %v", remedy, err)
			}
			admin.exec(t, statementsIn(t, remedy))
			must(t, work())
			if remedy := remedies(t, s.cfg); remedy != "" {
				t.Errorf("doctor still says: %s", remedy)
			}
		})
	}
}

func TestDuplicatesAreRefusedWithoutThePermissionToDelete(t *testing.T) {
	admin := server(t)
	p, user := admin.user(t)
	admin.exec(t, twoRows+"GRANT SELECT, INSERT, UPDATE ON t TO "+user+"; GRANT CREATE ON SCHEMA public TO "+user)
	expectRefusals(t, claimed(t, p, "t", []string{"k"}, "k", "v"),
		offer{set(3, 1), "column v: "}, offer{set(4, 2), "column v: "}, offer{set(5, 5), ""})
}
