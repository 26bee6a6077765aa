package sqlsink

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// opened returns a sink for table t with the key k and the column v, as edit changes it.
func (p place) opened(t *testing.T, edit func(*Config)) *Sink {
	t.Helper()
	cfg := Config{Pipeline: "p", Sink: "out", URL: p.url, Path: p.path, Table: "t", Columns: []string{"k", "v"}, Key: []string{"k"}}
	edit(&cfg)
	s, err := New(cfg)
	must(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

func (p place) mirror(t *testing.T) *Sink {
	t.Helper()
	s := p.opened(t, func(c *Config) {
		c.Upsert = true
		c.AllowEqualKeys = true
	})
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	return s
}

func asState(c *Config) {
	c.Make = []state.Column{{Name: "k", Type: "string"}, {Name: "v", Type: "int"}}
}

// equalKeys is a key column in which some of the texts in keys are equal.
type equalKeys struct {
	column string
	index  string // the collation of its unique index, if that is not the column's
	keys   []string
}

var cases = []string{"a", "A", "b", "B"}

// keysCompareAsInTheTable compares random batches with an oracle: the same database, given one plain statement for each
// record. Half of the batches have refused rows, and take the slow path.
func keysCompareAsInTheTable(t *testing.T, p place, all ...equalKeys) {
	db := p.db(t)
	for _, c := range all {
		for _, table := range []string{"t", "want"} {
			_, err := db.Exec(fmt.Sprintf(`DROP TABLE IF EXISTS %s; CREATE TABLE %[1]s (k %s NOT NULL, v integer CHECK (v >= 0));
CREATE UNIQUE INDEX %[1]s_k ON %[1]s (k %[3]s)`, table, c.column, c.index))
			must(t, err)
		}
		s, rng := claimed(t, p, "t", []string{"k"}, "k", "v"), rand.New(rand.NewPCG(3, 4))
		for round := range 16 {
			var values, statements []string
			for i := range 6 {
				key, v := c.keys[rng.IntN(len(c.keys))], 10*round+i
				switch kind := rng.IntN(4); {
				case kind == 0:
					values = append(values, "delete "+key)
					statements = append(statements, fmt.Sprintf("DELETE FROM want WHERE k %s = '%s'", c.index, key))
				case kind == 1 && round%2 == 1:
					values = append(values, fmt.Sprintf(`{"k":%q,"v":-1}`, key))
				default:
					values = append(values, fmt.Sprintf(`{"k":%q,"v":%d}`, key, v))
					statements = append(statements,
						fmt.Sprintf("INSERT INTO want VALUES ('%s', %d) ON CONFLICT (k) DO UPDATE SET k = excluded.k, v = excluded.v", key, v))
				}
			}
			_, err := db.Exec(strings.Join(statements, ";"))
			must(t, err)
			screen(t, s, values...)
			var got, want string
			const rows = "SELECT coalesce(string_agg(r, ' '), '') FROM (SELECT k || '=' || v AS r FROM %s ORDER BY v) x"
			must(t, db.QueryRow(fmt.Sprintf(rows, "t")).Scan(&got))
			must(t, db.QueryRow(fmt.Sprintf(rows, "want")).Scan(&want))
			if got != want {
				t.Errorf("%+v, after %q: %q, want %q", c, values, got, want)
				break
			}
		}
		must(t, s.Close(t.Context()))
	}
}

func TestKeysCompareAsInTheTableSQLite(t *testing.T) {
	keysCompareAsInTheTable(t, sqliteFile(t),
		equalKeys{"text COLLATE NOCASE", "", cases},
		equalKeys{"text", "COLLATE NOCASE", cases},
		equalKeys{"text COLLATE NOCASE", "COLLATE BINARY", cases},
		equalKeys{"text COLLATE RTRIM", "", []string{"a", "a ", "b", "b  "}},
		equalKeys{"integer", "", []string{"1", "01", "1.0", "x", "y", "0"}})
}

func TestTextKeyDeletesTheNumberSQLite(t *testing.T) {
	for _, typ := range []string{"integer", "text"} {
		p := sqliteFile(t)
		p.exec(t, "CREATE TABLE t (k "+typ+" NOT NULL PRIMARY KEY, v integer); INSERT INTO t VALUES (3, 0)")
		screen(t, claimed(t, p, "t", []string{"k"}, "k", "v"), `{"k":1}`, `{"k":2}`, `delete 1`, `delete {"k":3}`)
		p.expect(t, "SELECT k FROM t", "2")
	}
}

func TestNoColumnIsMistakenForAWordOfTheStatementsSQLite(t *testing.T) {
	for _, name := range []string{"ord", "nth", "gone", "key", "value", "r", "t", "excluded", "a.b"} {
		t.Run(name, func(t *testing.T) {
			p := sqliteFile(t)
			p.exec(t, fmt.Sprintf("CREATE TABLE t (k integer NOT NULL PRIMARY KEY, %q integer); INSERT INTO t VALUES (3, 0)", name))
			row := func(k, v int) string { return fmt.Sprintf(`{"k":%d,%q:%d}`, k, name, v) }
			screen(t, claimed(t, p, "t", []string{"k"}, "k", name), row(1, 90), row(1, 70), `delete 3`)
			p.expect(t, fmt.Sprintf("SELECT k || '=' || %q FROM t", name), "1=70")

			p = sqliteFile(t)
			p.exec(t, fmt.Sprintf("CREATE TABLE t (k integer, %q integer)", name))
			screen(t, claimed(t, p, "t", nil, "k", name), row(1, 90), row(2, 70))
			p.expect(t, "SELECT group_concat(k ORDER BY rowid) FROM t", "1,2")
		})
	}
}

func stateRefusesAMergingKey(t *testing.T, p place, column string) {
	p.exec(t, "DROP TABLE IF EXISTS t; CREATE TABLE t (k "+column+" NOT NULL PRIMARY KEY, v bigint)")
	s := p.opened(t, asState)
	if _, err := s.Claim(t.Context(), 1); batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), "column k") {
		t.Errorf("%s: %v", column, err)
	}
	if text := checked(t, s.cfg); !strings.Contains(text, "table t: configuration") {
		t.Errorf("%s: doctor says %s", column, text)
	}
	p.exec(t, "DROP TABLE t")
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	screen(t, s, `{"k":"a","v":1}`, `{"k":"A","v":2}`)
	p.expect(t, "SELECT k FROM t ORDER BY v", "a A")
}

func TestStateKeepsItsKeysApartSQLite(t *testing.T) {
	p := sqliteFile(t)
	stateRefusesAMergingKey(t, p, "text COLLATE NOCASE")

	p.exec(t, "DROP TABLE t; CREATE TABLE t (k numeric NOT NULL PRIMARY KEY, v integer)")
	s := p.opened(t, asState)
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	expectRefusals(t, s, offer{`{"k":"1","v":1}`, ""}, offer{`{"k":"01","v":2}`, "key k: "}, offer{`{"k":"x","v":3}`, ""},
		offer{`{"k":"1.0","v":4}`, "key k: "}, offer{`{"k":"1.5","v":5}`, ""})
	expectRefusals(t, s, offer{`delete {"k":"01"}`, ""})
	p.expect(t, "SELECT k || '=' || v FROM t ORDER BY v", "1=1 x=3 1.5=5")
}

func set(k, v int) string { return fmt.Sprintf(`{"k":%d,"v":%d}`, k, v) }

// rowsExchangeValues sends a mirror the last values of rows that have exchanged them in the source.
func rowsExchangeValues(t *testing.T, p place, constraint string) {
	p.exec(t, "CREATE TABLE t (k integer NOT NULL PRIMARY KEY, v integer NOT NULL CHECK (v < 100), "+constraint+")")
	s, rng := p.mirror(t), rand.New(rand.NewPCG(5, 6))
	const all = "SELECT v FROM t ORDER BY k"
	for range 5 {
		var values, want []string
		for k, v := range rng.Perm(14)[:12] {
			values, want = append(values, set(k, v)), append(want, fmt.Sprint(v))
		}
		if refused := screen(t, s, values...); len(refused) > 0 {
			t.Errorf("refused: %v", refused)
		}
		p.expect(t, all, strings.Join(want, " "))
	}
	// Beside an exchange, 3 wants the value of a row that keeps it, and 4 therefore cannot have that of 3.
	p.exec(t, "DELETE FROM t; INSERT INTO t VALUES (1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (6, 6)")
	refused := screen(t, s, set(1, 2), set(3, 5), set(4, 3), set(6, 100), set(2, 1))
	if len(refused) != 3 || slices.Contains([]string{refused[1], refused[2], refused[3]}, "") {
		t.Errorf("refused: %v", refused)
	}
	p.expect(t, all, "2 1 3 4 5 6")
}

func TestRowsExchangeValuesSQLite(t *testing.T) { rowsExchangeValues(t, sqliteFile(t), "UNIQUE (v)") }

const twoRows = "CREATE TABLE t (k integer NOT NULL PRIMARY KEY, v integer CONSTRAINT u UNIQUE); INSERT INTO t VALUES (1, 1), (2, 2);"

// exchangeStops checks that an exchange fails with the given text, although real duplicates are refused as usual.
func exchangeStops(t *testing.T, p place, change, text string) *Sink {
	t.Helper()
	p.exec(t, twoRows+"INSERT INTO t VALUES (3, 3);"+change)
	s := p.mirror(t)
	expectRefusals(t, s, offer{set(1, 3), "column v: "}, offer{set(2, 3), "column v: "})
	_, err := s.Screen(t.Context(), output(2, set(1, 2), set(2, 1)), 10)
	if batch.CodeOf(err) != batch.CodeConfiguration || batch.KindOf(err) != batch.Permanent || !strings.Contains(err.Error(), text) {
		t.Fatalf("%s: %v, want %q", change, err, text) // a transaction may be open, and would block the caller
	}
	p.expect(t, "SELECT v FROM t ORDER BY k", "1 2 3")
	return s
}

func TestExchangeLosesNoForeignDataSQLite(t *testing.T) {
	for text, change := range map[string]string{
		"table kids":   "CREATE TABLE kids (v integer REFERENCES t (v) ON UPDATE CASCADE DEFERRABLE INITIALLY DEFERRED); INSERT INTO kids VALUES (1)",
		"column note":  "ALTER TABLE t ADD COLUMN note text DEFAULT 'x'",
		"table notes":  "CREATE TABLE notes (k integer REFERENCES t ON DELETE CASCADE)",
		"trigger tidy": "CREATE TABLE notes (k integer); CREATE TRIGGER tidy AFTER DELETE ON t BEGIN DELETE FROM notes; END",
	} {
		exchangeStops(t, sqliteFile(t), change, text)
	}
}

// stopsForTheTable checks that a batch fails for a fault of the table, instead of losing its rows.
func stopsForTheTable(t *testing.T, p place, schema, text string) {
	t.Helper()
	p.exec(t, "DROP TABLE IF EXISTS t;"+schema)
	refused, err := claimed(t, p, "t", nil, "v").Screen(t.Context(), output(1, `{"v":1}`, `{"v":2}`, `{"v":3}`), 10)
	if len(refused) > 0 || batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: %v, %v", schema, refused, err)
	}
}

func TestFaultOfTheTableRefusesNoRowSQLite(t *testing.T) {
	p := sqliteFile(t)
	stopsForTheTable(t, p, "CREATE TABLE t (v integer, n integer UNIQUE DEFAULT 1)", "t.n")
	p.exec(t, "DROP TABLE t; CREATE TABLE t (v integer, n integer AS (v / 2) UNIQUE)")
	expectRefusals(t, claimed(t, p, "t", nil, "v"), offer{`{"v":2}`, ""}, offer{`{"v":3}`, "UNIQUE"})
}
