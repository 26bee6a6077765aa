package sqlsink

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
)

// statementsIn returns the statements at the end of a remedy for one database.
func statementsIn(t *testing.T, remedy string) string {
	t.Helper()
	_, rest, _ := strings.Cut(remedy, "run in ")
	_, statements, ok := strings.Cut(rest, ": ")
	if !ok {
		t.Fatalf("the remedy has no statements: %s", remedy)
	}
	return statements
}

// remedies joins those of a check.
func remedies(t *testing.T, cfg Config) (all string) {
	for _, f := range Check(t.Context(), cfg) {
		all += f.Remedy
	}
	return all
}

// upserting returns a sink that mirrors the columns k, order and Total in a table. The last two need quotes.
func (p place) upserting(t *testing.T, table string, create bool) *Sink {
	s := p.sink(t, table, []string{"k"}, "k", "order", "Total")
	s.cfg.Upsert, s.cfg.Create = true, create
	s.cfg.Types = map[string]FieldType{"k": {Kind: "string"}, "order": {Kind: "int"}, "Total": {Kind: "decimal"}}
	return s
}

// expectWrites claims a sink of upserting, and checks that it inserts, replaces and deletes.
func (p place) expectWrites(t *testing.T, s *Sink) {
	t.Helper()
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	deliver(t, s, output(1, `{"k":"a","order":1,"Total":"1.5"}`, `{"k":"b","order":2}`))
	deliver(t, s, output(2, `{"k":"a","order":3,"Total":"12345678901234567890.25"}`, "delete b"))
	got := p.rows(t, `SELECT k || ' ' || "order" || ' ' || "Total" FROM `+Quote(s.cfg.Table)+" WHERE k <> 'earlier'")
	if got != "a 3 12345678901234567890.25" {
		t.Errorf("the table has %q", got)
	}
	if remedy := remedies(t, s.cfg); remedy != "" {
		t.Errorf("doctor still says: %s", remedy)
	}
}

// setups fixes tables by the statements of one remedy, and by Create. manual names those that Create must not touch.
func setups(t *testing.T, newPlace func(*testing.T) place, tables map[string]string, manual ...string) {
	for name, schema := range tables {
		isManual := strings.Contains(strings.Join(manual, "\n"), name)
		for how, create := range map[string]bool{"by hand": false, "by the sink": true} {
			t.Run(name+" "+how, func(t *testing.T) {
				t.Parallel()
				p := newPlace(t)
				if schema != "" {
					p.exec(t, schema+"; INSERT INTO t (k) VALUES ('earlier')")
				}
				s := p.upserting(t, "t", create)
				remedy := remedies(t, s.cfg)
				if byHand := !create || isManual; byHand {
					_, err := s.Claim(t.Context(), 1)
					if batch.CodeOf(err) != batch.CodeConfiguration || batch.RemedyOf(err) != remedy {
						t.Fatalf("doctor says %q, and the run %v", remedy, err)
					}
					if strings.Contains(remedy, "create_table") == isManual {
						t.Errorf("the remedy is wrong about the option: %s", remedy)
					}
					if _, err := os.Stat(p.path); schema == "" && err == nil {
						t.Error("the file has been created")
					}
					p.exec(t, statementsIn(t, remedy))
				} else if remedy != "" {
					t.Errorf("doctor says: %s", remedy)
				}
				p.expectWrites(t, s)
				if schema != "" && p.rows(t, "SELECT k FROM t WHERE k = 'earlier'") != "earlier" {
					t.Error("the earlier row is lost")
				}
			})
		}
	}
}

func TestSetupSQLite(t *testing.T) {
	setups(t, sqliteFile, map[string]string{
		"no file":          "",
		"no columns":       "CREATE TABLE t (k text NOT NULL PRIMARY KEY, other text)",
		"no index":         "CREATE TABLE t (k text NOT NULL)",
		"a nullable key":   "CREATE TABLE t (k text PRIMARY KEY, other text)",
		"another spelling": "CREATE TABLE t (k text NOT NULL PRIMARY KEY, total text)",
	}, "a nullable key", "another spelling")
}

// droppedTable checks that a new table does not pass for one that has the earlier output.
func droppedTable(t *testing.T, p place) {
	s := p.upserting(t, "t", true)
	p.expectWrites(t, s)
	// A migration fills the table that a sink has been pointed at, and needs the progress for that.
	if progress, err := p.upserting(t, "another", true).Claim(t.Context(), 1); err != nil || progress.Txid != 2 {
		t.Errorf("another table has the progress %+v, error %v", progress, err)
	}
	for _, create := range []bool{false, true} {
		p.exec(t, "DROP TABLE t; UPDATE tridentd_sinks SET txid = 2 WHERE sink = 'out'")
		s := p.upserting(t, "t", create)
		if !create {
			_, err := s.Claim(t.Context(), 1)
			p.exec(t, statementsIn(t, batch.RemedyOf(err)))
		}
		progress, err := s.Claim(t.Context(), 1)
		if err != nil || progress != (sink.Progress{Epoch: 1}) {
			t.Errorf("the new table has the progress %+v, error %v", progress, err)
		}
	}
}

func TestDroppedTableSQLite(t *testing.T) { droppedTable(t, sqliteFile(t)) }

// The option must not hide that a table was dropped before it was set.
func TestCreateLeavesAPossiblyDroppedTableToTheUser(t *testing.T) {
	p := sqliteFile(t)
	s := p.upserting(t, "t", false)
	p.exec(t, statementsIn(t, remedies(t, s.cfg)))
	p.expectWrites(t, s)
	p.exec(t, "DROP TABLE t")
	for _, create := range []bool{false, true} {
		_, err := p.upserting(t, "t", create).Claim(t.Context(), 1)
		if err == nil || !strings.Contains(err.Error(), "up to txid 2") || strings.Contains(err.Error(), "create_table") {
			t.Errorf("with Create %t, the claim says %v", create, err)
		}
	}
}

func TestSetupOfADroppedTable(t *testing.T) {
	p := sqliteFile(t)
	s := p.upserting(t, "t", true)
	p.expectWrites(t, s)
	_, err := s.Claim(t.Context(), 2)
	must(t, err)
	p.exec(t, "DROP TABLE t")
	if remedies(t, s.cfg) == "" {
		t.Error("doctor does not warn of the lost output")
	}
	if _, err := s.Claim(t.Context(), 1); batch.CodeOf(err) != batch.CodeDeposed {
		t.Errorf("a deposed run's claim says %v", err)
	}
	if got := p.rows(t, "SELECT name FROM sqlite_schema WHERE name = 't'"); got != "" {
		t.Fatal("a deposed run has created the table")
	}

	statements := statementsIn(t, remedies(t, p.upserting(t, "t", false).cfg))
	p.exec(t, statements)
	_, err = s.Claim(t.Context(), 2)
	must(t, err)
	out := output(1, `{"k":"a"}`)
	out.Epoch = 2
	deliver(t, s, out)
	p.exec(t, statements)
	if progress, err := s.Progress(t.Context()); err != nil || progress.Txid != 1 {
		t.Errorf("after the statements have run twice, the progress is %+v, error %v", progress, err)
	}
}

func TestSetupNamesAMissingDirectory(t *testing.T) {
	p := place{path: filepath.Join(t.TempDir(), "absent", "a.db")}
	_, err := p.upserting(t, "t", true).Claim(t.Context(), 1)
	if batch.KindOf(err) != batch.Permanent || !strings.Contains(batch.RemedyOf(err), "create the directory") {
		t.Errorf("the claim says %v", err)
	}
}

func TestSetupKeepsRowsThatDoNotAllowTheKey(t *testing.T) {
	p := sqliteFile(t)
	p.exec(t, "CREATE TABLE t (k text NOT NULL); INSERT INTO t VALUES ('a'), ('a')")
	_, err := p.upserting(t, "t", true).Claim(t.Context(), 1)
	if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), "do not allow the key k") {
		t.Errorf("the claim says %v", err)
	}
	if got := p.rows(t, "SELECT * FROM t"); got != "a a" {
		t.Errorf("the table has %q", got)
	}
}

func TestOneRemedyCoversTheLaterSinks(t *testing.T) {
	p := sqliteFile(t)
	first, second := p.upserting(t, "first", false), p.upserting(t, "second", false)
	second.cfg.Sink = "second"
	first.CommitsBetween(nil, []sink.Sink{second})
	_, err := first.Claim(t.Context(), 1)
	p.exec(t, statementsIn(t, batch.RemedyOf(err)))
	p.expectWrites(t, first)
	p.expectWrites(t, second)
}

type goRow struct {
	ID    string
	N     int32
	Big   uint64
	Price decimal.Decimal
	At    time.Time
	Raw   []byte
	Tags  []string
}

// createForGo writes a goRow to a table that the target creates.
func createForGo(t *testing.T, p place) {
	target := newTarget[goRow](Config{
		URL: p.url, Path: p.path, Table: "t", Columns: []string{"id", "n", "big", "price", "at", "raw", "tags"},
	}).Key("id").CreateTable()
	price, err := decimal.Parse("19.95")
	must(t, err)
	var r sink.Record
	must(t, target.Encode(goRow{"a", 7, 1<<63 - 1, price, time.Unix(0, 0), []byte{255}, []string{"x"}}, &r))
	s, err := target.Open("p", "out", emitter.Env{})
	must(t, err)
	_, err = s.Claim(t.Context(), 1)
	must(t, err)
	deliver(t, s.(*Sink), output(1, string(r.Value)))
	must(t, s.Close(t.Context()))
	if got := p.rows(t, "SELECT id || n || ' ' || big || ' ' || price || tags FROM t"); got != `a7 9223372036854775807 19.95["x"]` {
		t.Errorf("the table has %q", got)
	}
}

func TestCreateForGoSQLite(t *testing.T) { createForGo(t, sqliteFile(t)) }
