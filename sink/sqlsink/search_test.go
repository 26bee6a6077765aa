package sqlsink

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

func claimed(t *testing.T, p place, table string, key []string, columns ...string) *Sink {
	t.Helper()
	s := p.sink(t, table, key, columns...)
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	return s
}

// screen delivers the values that the table accepts, as the engine does, and returns the causes of the others by index.
func screen(t *testing.T, s *Sink, values ...string) map[int]string {
	t.Helper()
	txid := s.progress.Txid + 1
	refused, err := s.Screen(t.Context(), output(txid, values...), math.MaxInt)
	must(t, err)
	causes := map[int]string{}
	values = slices.Clone(values)
	for _, r := range slices.Backward(refused) {
		causes[r.Index], values = r.Cause, slices.Delete(values, r.Index, r.Index+1)
	}
	if len(refused) > 0 {
		must(t, s.Prepare(t.Context(), output(txid, values...)))
	}
	must(t, s.Commit(t.Context()))
	return causes
}

// offer is a record, and the start of the cause for which it is refused; empty if it is accepted.
type offer struct{ value, cause string }

func expectRefusals(t *testing.T, s *Sink, offers ...offer) {
	t.Helper()
	var values []string
	for _, o := range offers {
		values = append(values, o.value)
	}
	causes := screen(t, s, values...)
	for i, o := range offers {
		if got := causes[i]; (got == "") != (o.cause == "") || !strings.HasPrefix(got, o.cause) {
			t.Errorf("%.80s: refused for %q, want %q", o.value, got, o.cause)
		}
	}
}

func (p place) expect(t *testing.T, query, want string) {
	t.Helper()
	if got := p.rows(t, query); got != want {
		t.Errorf("%s: %q, want %q", query, got, want)
	}
}

// matchesSingleStatements compares random batches with an oracle: the same database, given one plain statement for each
// record.
func matchesSingleStatements(t *testing.T, p place) {
	db := p.db(t)
	for _, table := range []string{"got", "want"} {
		p.exec(t, "CREATE TABLE "+table+" (id integer NOT NULL PRIMARY KEY, v text NOT NULL CHECK (length(v) < 5))")
	}
	s := claimed(t, p, "got", []string{"id"}, "id", "v")
	rng := rand.New(rand.NewPCG(1, 2))
	for _, share := range []float64{0.02, 0.3, 0.8, 1} {
		tx, err := db.BeginTx(t.Context(), nil)
		must(t, err)
		var values []string
		var bad []bool
		for i := range 120 {
			id, v := rng.IntN(40), fmt.Sprint(i)
			if rng.Float64() < share {
				v = "too long"
			}
			value := fmt.Sprintf(`{"id":%d,"v":%q}`, id, v)
			statement := fmt.Sprintf("INSERT INTO want VALUES (%d, '%s') ON CONFLICT (id) DO UPDATE SET v = excluded.v", id, v)
			if rng.IntN(10) == 0 {
				value, statement = fmt.Sprintf(`delete {"id":%d}`, id), fmt.Sprintf("DELETE FROM want WHERE id = %d", id)
			}
			_, err := tx.Exec("SAVEPOINT s")
			must(t, err)
			if _, err = tx.Exec(statement); err != nil {
				_, undone := tx.Exec("ROLLBACK TO s")
				must(t, undone)
			}
			values, bad = append(values, value), append(bad, err != nil)
		}
		must(t, tx.Commit())
		for i, cause := range screen(t, s, values...) {
			if !bad[i] || !strings.HasPrefix(cause, "column v: ") {
				t.Errorf("%s is refused: %s", values[i], cause)
			}
		}
		p.expect(t, "SELECT id || v FROM got ORDER BY id", p.rows(t, "SELECT id || v FROM want ORDER BY id"))
	}
}

func TestScreenMatchesSingleStatementsSQLite(t *testing.T) { matchesSingleStatements(t, sqliteFile(t)) }

func TestRefusalsNameTheColumnSQLite(t *testing.T) {
	p := sqliteFile(t)
	p.exec(t, "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, age INTEGER CHECK (age < 200)) STRICT")
	p.exec(t, "CREATE TRIGGER no BEFORE INSERT ON t WHEN NEW.name = 'x' BEGIN SELECT RAISE(FAIL, 'not x'); END")
	expectRefusals(t, claimed(t, p, "t", nil, "id", "name", "age"),
		offer{`{"id":1,"name":"a\u0000b"}`, ""},
		offer{`{"id":2}`, "column name: NOT NULL"},
		offer{`{"id":3,"name":"c","age":200}`, "column age: CHECK"},
		offer{`{"id":4,"name":"d","age":"old"}`, "column age: cannot store"},
		offer{`{"id":"five","name":"e"}`, "column id: datatype mismatch"},
		offer{`{"id":6,"name":"f"}`, ""},
		offer{`{"id":7,"name":"f"}`, "column name: UNIQUE"},
		offer{`{"id":8,"name":"x"}`, "not x"},
		offer{`{"id":9,"name":"i","age":18446744073709551615}`, "column age: SQLite would"})
	p.expect(t, "SELECT id || hex(name) FROM t ORDER BY id", "1610062 666")
}

func TestTriggerThatEndsTheTransactionStopsTheSink(t *testing.T) {
	p := sqliteFile(t)
	p.exec(t, "CREATE TABLE t (v integer)")
	p.exec(t, "CREATE TRIGGER no BEFORE INSERT ON t WHEN NEW.v = 2 BEGIN SELECT RAISE(ROLLBACK, 'not 2'); END")
	_, err := claimed(t, p, "t", nil, "v").Screen(t.Context(), output(1, `{"v":1}`, `{"v":2}`, `{"v":3}`), 10)
	if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), "not 2") {
		t.Error(err)
	}
	p.expect(t, "SELECT count(*) FROM t", "0")
}

func TestScreenStopsAtItsLimit(t *testing.T) {
	p := sqliteFile(t)
	p.exec(t, "CREATE TABLE t (v integer CHECK (v > 0))")
	refused, err := claimed(t, p, "t", nil, "v").Screen(t.Context(), output(1, slices.Repeat([]string{`{"v":0}`}, 100)...), 3)
	if err != nil || len(refused) != 3 || refused[2].Index != 2 {
		t.Errorf("%v, %v", refused, err)
	}
}

// refillsWithoutRefusedRows also has a row that conflicts only with one that the refill deletes.
func refillsWithoutRefusedRows(t *testing.T, p place) {
	p.exec(t, "CREATE TABLE t (k text NOT NULL PRIMARY KEY, n bigint UNIQUE CHECK (n < 100))")
	p.exec(t, "INSERT INTO t VALUES ('gone', 1), ('large', 99)")
	s, err := New(Config{
		Pipeline: "p", Sink: "s", URL: p.url, Path: p.path, Table: "t", Columns: []string{"k", "n"}, Key: []string{"k"},
		Make: []state.Column{{Name: "k", Type: "string"}, {Name: "n", Type: "int"}},
	})
	must(t, err)
	defer s.Close(t.Context())
	r := sink.Refill{Progress: sink.Progress{Txid: 1, Epoch: 1}, Keep: sink.NoTimestamp}
	r.Rows = func(yield func(*sink.Record, error) bool) {
		for _, row := range [][2]string{{`null`, "2"}, {`"a"`, "1"}, {`"large"`, "100"}, {`"z"`, "3"}} {
			key := `{"k":` + row[0]
			if !yield(&sink.Record{Key: []byte(key + "}"), Value: []byte(key + `,"n":` + row[1] + "}")}, nil) {
				return
			}
		}
	}
	_, err = s.Claim(t.Context(), 1)
	must(t, err)
	if err := s.Refill(t.Context(), r); batch.CodeOf(err) != batch.CodeBadRecord {
		t.Errorf("without a receiver of refusals: %v", err)
	}
	p.expect(t, "SELECT k FROM t ORDER BY k", "gone large")

	var refused []string
	r.Refused = func(key []byte, _ string) { refused = append(refused, string(key)) }
	_, err = s.Claim(t.Context(), 1)
	must(t, err)
	must(t, s.Refill(t.Context(), r))
	p.expect(t, "SELECT k || n FROM t ORDER BY k", "a1 z3")
	if !slices.Equal(refused, []string{`{"k":null}`, `{"k":"large"}`}) {
		t.Errorf("refused: %q", refused)
	}
	expectRefusals(t, s, offer{`delete {"k":null}`, ""}, offer{`delete {"k":"a\u0000"}`, ""}, offer{`delete {"k":"z"}`, ""})
	p.expect(t, "SELECT k FROM t", "a")
}

func TestRefillWithoutRefusedRowsSQLite(t *testing.T) { refillsWithoutRefusedRows(t, sqliteFile(t)) }

// uniqueValuesChangeHands has batches that are valid in order, and invalid if only the last row of each key is written.
func uniqueValuesChangeHands(t *testing.T, p place, constraint string) {
	p.exec(t, "CREATE TABLE t (id integer NOT NULL PRIMARY KEY, mail text, "+constraint+")")
	p.exec(t, "INSERT INTO t VALUES (1, 'a')")
	s := claimed(t, p, "t", []string{"id"}, "id", "mail")
	set := func(id int, mail, cause string) offer {
		return offer{fmt.Sprintf(`{"id":%d,"mail":%q}`, id, mail), cause}
	}
	const all = "SELECT id || mail FROM t ORDER BY id"
	expectRefusals(t, s, set(1, "b", ""), set(2, "a", ""), set(1, "c", ""))
	p.expect(t, all, "1c 2a")
	expectRefusals(t, s, set(1, "spare", ""), set(2, "c", ""), set(3, "c", "column mail: "), set(1, "a", ""))
	p.expect(t, all, "1a 2c")
	// A row that fails at first must not overwrite a later row of its key.
	expectRefusals(t, s, set(2, "a", ""), set(4, "c", ""), set(2, "d", ""), set(1, "e", ""))
	p.expect(t, all, "1e 2d 4c")
}

func TestUniqueValuesChangeHandsSQLite(t *testing.T) {
	uniqueValuesChangeHands(t, sqliteFile(t), "UNIQUE (mail)")
}

func refusedUpdateKeepsForeignData(t *testing.T, open func(*testing.T) place) {
	for lost, change := range map[string]string{
		"column note": "ALTER TABLE t ADD COLUMN note text",
		"table notes": "CREATE TABLE notes (k text REFERENCES t ON DELETE CASCADE)",
		"":            "CREATE TABLE notes (k text REFERENCES t)",
	} {
		p := open(t)
		p.exec(t, "CREATE TABLE t (k text NOT NULL PRIMARY KEY, n bigint CHECK (n < 100)); INSERT INTO t VALUES ('old', 1);"+change)
		s, err := New(Config{
			Pipeline: "p", Sink: "s", URL: p.url, Path: p.path, Table: "t", Columns: []string{"k", "n"}, Key: []string{"k"},
			Make: []state.Column{{Name: "k", Type: "string"}, {Name: "n", Type: "int"}},
		})
		must(t, err)
		update := func(key string) *sink.Record {
			return &sink.Record{Key: []byte(`{"k":` + key + "}"), Value: []byte(`{"k":` + key + `,"n":100}`)}
		}
		for key, stops := range map[string]bool{`"new"`: false, `null`: false, `"\u0000"`: false, `"old"`: lost != ""} {
			_, err = s.Claim(t.Context(), 1)
			must(t, err)
			out := output(1, "")
			out.Parts[0].Records[0] = *update(key)
			refused, err := s.Screen(t.Context(), out, 10)
			if stops && (err == nil || batch.KindOf(err) != batch.Permanent || !strings.Contains(err.Error(), lost)) ||
				!stops && (err != nil || len(refused) != 1) {
				t.Errorf("%s, key %s: %v, %v", change, key, refused, err)
			}
		}
		p.expect(t, "SELECT k || n FROM t", "old1")
		_, err = s.Claim(t.Context(), 1)
		must(t, err)
		err = s.Refill(t.Context(), sink.Refill{
			Progress: sink.Progress{Txid: 1, Epoch: 1}, Keep: sink.NoTimestamp, Refused: func([]byte, string) {},
			Rows: func(yield func(*sink.Record, error) bool) { yield(update(`"old"`), nil) },
		})
		if kept := p.rows(t, "SELECT k FROM t") == "old"; (err != nil) != kept || kept != (lost != "") {
			t.Errorf("%s: the refill keeps the row: %v, %v", change, kept, err)
		}
		must(t, s.Close(t.Context()))
	}
}

func TestRefusedUpdateKeepsForeignDataSQLite(t *testing.T) {
	refusedUpdateKeepsForeignData(t, sqliteFile)
}

// FuzzFitsScale compares with exact arithmetic.
func FuzzFitsScale(f *testing.F) {
	for _, seed := range []string{"1.005", "1.500", "-12e-3", "1200", "0.000", "1E2", ".5", "1."} {
		f.Add(seed, int8(2))
		f.Add(seed, int8(-2))
	}
	f.Fuzz(func(t *testing.T, text string, scale int8) {
		got := fitsScale([]byte(text), int(scale))
		if _, power, _ := strings.Cut(strings.ToLower(text), "e"); strings.Trim(text, "0123456789.eE+-") != "" || len(power) > 4 {
			return
		}
		n, ok := new(big.Rat).SetString(text)
		if !ok {
			return
		}
		unit, _ := new(big.Rat).SetString(fmt.Sprint("1e", scale))
		if want := n.Mul(n, unit).IsInt(); got != want {
			t.Errorf("fitsScale(%q, %d) = %v", text, scale, got)
		}
	})
}
