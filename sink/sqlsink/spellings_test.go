package sqlsink

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// mirrorKeepsSpellingsApart gives a mirror random changes to the spellings of two keys, in random batches. After each, the
// table must have one current row for each key of which the stream has a spelling.
func mirrorKeepsSpellingsApart(t *testing.T, p place, byColumn map[string][2][]any) {
	db := p.db(t)
	for column, keys := range byColumn {
		_, err := db.Exec("DROP TABLE IF EXISTS t; CREATE TABLE t (k " + column + " NOT NULL PRIMARY KEY, v integer CHECK (v >= 0))")
		must(t, err)
		s, rng, n := p.mirror(t), rand.New(rand.NewPCG(7, uint64(len(column)))), 0
		live := [2]map[any]int{{}, {}}
		for round := range 14 {
			var values []string
			for i, spellings := range keys {
				for _, k := range spellings {
					switch _, exists := live[i][k]; {
					case rng.IntN(2) == 0:
					case exists && rng.IntN(3) > 0:
						delete(live[i], k)
						values = append(values, `delete {"k":`+jsonText(k)+"}")
					default:
						n++
						live[i][k] = 2*n + i
						values = append(values, fmt.Sprintf(`{"k":%s,"v":%d}`, strings.ReplaceAll(jsonText(k), `\u003c`, "<"), 2*n+i))
					}
				}
			}
			rng.Shuffle(len(values), func(i, j int) { values[i], values[j] = values[j], values[i] })
			if round%5 == 4 {
				_, err = s.Claim(t.Context(), 1)
				must(t, err)
			}
			if refused := screen(t, s, values...); len(refused) > 0 {
				t.Fatalf("%s: of %q, %v are refused", column, values, refused)
			}
			for i, rows := range live {
				var v int
				must(t, db.QueryRow(fmt.Sprintf("SELECT coalesce(sum(v), 0) FROM t WHERE v %% 2 = %d", i)).Scan(&v))
				if v != 0 == (len(rows) == 0) || v != 0 && !slices.ContainsFunc(keys[i], func(k any) bool { return rows[k] == v }) {
					t.Fatalf("%s, after %q: the table has %d, and the stream %v", column, values, v, rows)
				}
			}
		}
		must(t, s.Close(t.Context()))
	}
}

func TestMirrorKeepsSpellingsApartSQLite(t *testing.T) {
	mirrorKeepsSpellingsApart(t, sqliteFile(t), map[string][2][]any{
		"text COLLATE NOCASE": {{"ab", "AB", "Ab"}, {"c", "C"}},
		"integer":             {{1, "1", "01", "1.0"}, {"2", " 2"}},
		"numeric":             {{"1.5", "1.50", "15e-1"}, {"x"}},
		"text":                {{1, "1"}, {"<"}},
	})
}

func TestRespelledKeyWaitsForTheDeletion(t *testing.T) {
	p := sqliteFile(t)
	p.exec(t, "CREATE TABLE t (k text COLLATE NOCASE NOT NULL PRIMARY KEY, v integer CHECK (v >= 0))")
	var log strings.Builder
	s := p.opened(t, func(c *Config) { c.Upsert, c.Logger = true, hclog.New(&hclog.LoggerOptions{Output: &log}) })
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	screen(t, s, `{"k":"A","v":1}`)
	expectRefusals(t, s, offer{`{"k":"a","v":1}`, ""}, offer{"delete A", ""})
	if cause := screen(t, s, `{"k":"A","v":2}`)[0]; !strings.Contains(cause, "set the option allow_equal_keys to true") {
		t.Fatalf("the second spelling is refused with %q", cause)
	}
	s.cfg.AllowEqualKeys = true
	expectRefusals(t, s, offer{`{"k":"A","v":-1}`, "column v: "})
	expectRefusals(t, s, offer{`{"k":"A","v":2}`, ""})
	if text := checked(t, s.cfg); !strings.Contains(log.String(), "the row waits") || !strings.Contains(text, "wait in tridentd_keys: 1") {
		t.Errorf("the log says %q, and doctor %q", &log, text)
	}
	expectRefusals(t, s, offer{"delete a", ""})
	p.expect(t, "SELECT k || '=' || v FROM t", "A=2")
	p.expect(t, "SELECT count(*) FROM tridentd_keys WHERE stored_key <> ''", "0")

	p.exec(t, "UPDATE t SET k = 'a'")
	screen(t, s, "delete A")
	if !strings.Contains(log.String(), "a deletion is not applied") {
		t.Errorf("the log says %q", &log)
	}
}

// keyLogFollowsACascade has another client delete the row of an unusual spelling, for which a second one waits.
func keyLogFollowsACascade(t *testing.T, p place) {
	p.exec(t, "DROP TABLE IF EXISTS t; CREATE TABLE t (k integer NOT NULL PRIMARY KEY, v integer)")
	s := p.mirror(t)
	screen(t, s, `{"k":"9","v":9}`, `{"k":"01","v":1}`, `{"k":"02","v":2}`)
	screen(t, s, `{"k":"1","v":3}`)
	p.exec(t, "DELETE FROM t WHERE k < 9")
	screen(t, s, "delete 01", "delete 02")
	screen(t, s, `{"k":"2","v":4}`)
	screen(t, s, `{"k":"2","v":5}`)
	p.expect(t, "SELECT v FROM t ORDER BY k", "3 5 9")
	p.expect(t, "SELECT count(*) FROM tridentd_keys WHERE stored_key <> ''", "0")
}

func TestKeyLogFollowsACascadeSQLite(t *testing.T) { keyLogFollowsACascade(t, sqliteFile(t)) }

func TestPaddedNumbersNeedNoEntries(t *testing.T) {
	p := sqliteFile(t)
	p.exec(t, "CREATE TABLE t (k numeric NOT NULL PRIMARY KEY, v integer)")
	s := p.mirror(t)
	screen(t, s, `{"k":"19.90","v":1}`, `{"k":"20.00","v":2}`, `{"k":"0.25","v":3}`)
	p.expect(t, "SELECT count(*) FROM tridentd_keys WHERE stored_key <> ''", "0")
	screen(t, s, `{"k":"19.9","v":4}`)
	p.expect(t, "SELECT v FROM t ORDER BY v", "1 2 3")
}

// mirrorTakesOverEarlierRows continues a table that was filled without a key log, with a key in each of two forms.
func mirrorTakesOverEarlierRows(t *testing.T, p place, column, unusual, usual string) {
	p.exec(t, fmt.Sprintf("CREATE TABLE t (k %s NOT NULL PRIMARY KEY, v integer); INSERT INTO t VALUES ('%s', 1), ('%s', 2)", column, unusual, usual))
	s := p.mirror(t)
	screen(t, s, fmt.Sprintf(`{"k":%q,"v":3}`, usual))
	screen(t, s, fmt.Sprintf(`{"k":%q,"v":4}`, unusual))
	p.expect(t, "SELECT v FROM t ORDER BY v", "3 4")
	screen(t, s, "delete "+unusual, "delete "+usual)
	p.expect(t, "SELECT count(*) FROM t", "0")
}

func TestMirrorTakesOverEarlierRowsSQLite(t *testing.T) {
	mirrorTakesOverEarlierRows(t, sqliteFile(t), "integer", "01", "2")
}
