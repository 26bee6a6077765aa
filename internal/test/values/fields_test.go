package values

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/pebblestate"
)

// written returns the content of the files that match a pattern.
func (p project) written(pattern string) string {
	var all strings.Builder
	for _, name := range must(filepath.Glob(p.path(pattern))) {
		all.Write(must(os.ReadFile(name)))
	}
	return all.String()
}

type withAmount struct {
	ID     int64 `parquet:"id"`
	Amount int64 `parquet:"totalAmount"`
}

type withoutAmount struct {
	ID int64 `parquet:"id"`
}

func TestCamelCaseMatchesByItsWords(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("1.jsonl", `{"k":1,"totalAmount":1,"userID":2,"_id":3}
		{"k":2,"totalAmount":1,"TOTAL_AMOUNT":4}
		{"k":3,"total_amount":5,"totalAmount":1}`+"\n")
	p.write("1.csv", "id,totalAmount\n1,6\n")
	check(t, parquet.WriteFile(p.path("1.parquet"), []withAmount{{1, 7}}))
	printed := p.run(0, `CREATE TABLE j (k int PRIMARY KEY, total_amount int, user_id int, id int)
			WITH (connector = 'file', paths = '1.jsonl', format = 'json');
		CREATE TABLE c (id int PRIMARY KEY, total_amount int) WITH (connector = 'file', paths = '1.csv', format = 'csv');
		CREATE TABLE p (id int PRIMARY KEY, total_amount int) WITH (connector = 'file', paths = '1.parquet', format = 'parquet')`)
	p.selects("SELECT total_amount, coalesce(user_id, 0), coalesce(id, 0) FROM j ORDER BY k", "1,2,0", "4,0,0", "5,0,0")
	p.selects("SELECT c.total_amount, p.total_amount FROM c, p", "6,7")
	if strings.Contains(printed, "field user_id") {
		t.Errorf("the run warns of a field that it reads:\n%s", printed)
	}
}

func TestAFileThatHasLostAColumnStopsTheRun(t *testing.T) {
	t.Parallel()
	const file = `CREATE TABLE t (id int, total_amount int) WITH (connector = 'file', paths = '*.parquet', format = 'parquet');
		CREATE MATERIALIZED VIEW v AS SELECT count(*), sum(total_amount) FROM t`
	optional := strings.Replace(file, "'parquet')", "'parquet', optional_columns = 'total_amount')", 1)
	for _, isBacklog := range []bool{false, true} {
		p := newProject(t)
		check(t, parquet.WriteFile(p.path("8.parquet"), []withoutAmount{{1}}))
		check(t, parquet.WriteFile(p.path("9.parquet"), []withAmount{{2, 5}}))
		if !isBacklog {
			p.run(0, file)
		}
		check(t, parquet.WriteFile(p.path("10.parquet"), []withoutAmount{{3}}))
		expectText(t, p.run(exitStopped, file), "lacks the column total_amount", "10.parquet", "optional_columns")
		p.run(0, optional)
		p.selects("TABLE v", "3,5")
		p.exits(0, "replay", "--verify")
	}
	p := newProject(t)
	check(t, parquet.WriteFile(p.path("1.parquet"), []withAmount{{1, 5}}))
	check(t, parquet.WriteFile(p.path("2.parquet"), []withoutAmount{{2}}))
	p.run(0, strings.Replace(file, "total_amount int", "total_amount int DEFAULT NULL", 1))
	p.selects("TABLE v", "2,5")
}

// asEarlierRelease makes the stored definition look like one that has not been upgraded.
func (p project) asEarlierRelease() {
	db := must(pebblestate.Open(p.t.Context(), pebblestate.Options{Dir: p.path("data/p"), Pipeline: "p"}))
	defer db.Close()
	stored, _, err := db.Plan(p.t.Context())
	check(p.t, err)
	var fields map[string]json.RawMessage
	check(p.t, json.Unmarshal(stored.Definition, &fields))
	fields["upgraded"] = json.RawMessage("10")
	stored.Definition = must(json.Marshal(fields))
	check(p.t, db.SetPlan(p.t.Context(), stored))
}

// The first file lacks the column, so that the store has no record of it, as after an earlier release.
func TestTheFilesBeforeAnUpgradeCountAsHavingAllColumns(t *testing.T) {
	t.Parallel()
	const file = `CREATE TABLE t (id int, total_amount int) WITH (connector = 'file', paths = '*.parquet', format = 'parquet');
		CREATE MATERIALIZED VIEW v AS SELECT count(*), sum(total_amount) FROM t`
	p := newProject(t)
	check(t, parquet.WriteFile(p.path("1.parquet"), []withoutAmount{{1}}))
	p.run(0, file)
	p.asEarlierRelease()
	p.run(0, file)
	p.exits(0, "migrate", "--rebuild", "all", "--from-input")

	check(t, parquet.WriteFile(p.path("2.parquet"), []withoutAmount{{2}}))
	for range 2 {
		expectText(t, p.run(exitStopped, file), "lacks the column total_amount", "before the upgrade", "optional_columns")
	}
	withAdded := strings.NewReplacer("id int", "id int, added int", "'parquet')", "'parquet', optional_columns = 'total_amount')")
	p.run(0, withAdded.Replace(file)+"; CREATE MATERIALIZED VIEW w AS SELECT count(added) FROM t; SET migration.auto = true")
	p.selects("SELECT count FROM v", "2")
}

func TestFilesWithRandomNamesGainAndLoseColumnsByTheirTimes(t *testing.T) {
	t.Parallel()
	const file = `CREATE TABLE t (id int, total_amount int) WITH (connector = 'file', paths = '*.parquet', format = 'parquet');
		CREATE MATERIALIZED VIEW v AS SELECT count(*), sum(total_amount) FROM t`
	const older, newer = "f3a9c1e7.parquet", "0a1b2c3d.parquet"
	backlog := func(with, without string) project {
		p := newProject(t)
		check(t, parquet.WriteFile(p.path(with), []withAmount{{1, 5}}))
		check(t, parquet.WriteFile(p.path(without), []withoutAmount{{2}}))
		check(t, os.Chtimes(p.path(older), time.Time{}, must(os.Stat(p.path(newer))).ModTime().Add(-time.Second)))
		return p
	}
	added := backlog(newer, older)
	added.run(0, file)
	added.selects("TABLE v", "2,5")
	check(t, os.Chtimes(added.path(older), time.Time{}, time.Now())) // as a copy does
	added.exits(0, "replay", "--verify")

	dropped := backlog(older, newer)
	for range 2 {
		expectText(t, dropped.run(exitStopped, file), "lacks the column total_amount", newer)
	}
}

// The backlog has more files than are open at a time, and 10 is before 9 in the order of a batch.
func TestABacklogWithAnAddedColumnIsReadInOrder(t *testing.T) {
	t.Parallel()
	const file = `SET batch.max_records = 2; SET ledger.retention.age = '0s'; SET ledger.retention.batches = 2;
		CREATE TABLE t (id int, total_amount int) WITH (connector = 'file', paths = '*.parquet', format = 'parquet');
		CREATE MATERIALIZED VIEW v AS SELECT count(*), sum(total_amount) FROM t`
	p := newProject(t)
	for n := 1; n <= 12; n++ {
		path := p.path(fmt.Sprintf("%d.parquet", n))
		if n < 10 {
			check(t, parquet.WriteFile(path, make([]withoutAmount, 3)))
		} else {
			check(t, parquet.WriteFile(path, []withAmount{{1, 5}}))
		}
	}
	for range 2 { // the second start trims the ledger
		p.run(0, file)
		p.selects("TABLE v", "30,15")
	}
	p.exits(0, "migrate", "--rebuild", "all", "--from-input")
	p.selects("TABLE v", "30,15")
}

func TestAFillStopsAtAFileThatHasLostAColumn(t *testing.T) {
	t.Parallel()
	const file = `CREATE TABLE t (id int, total_amount int) WITH (connector = 'file', paths = '*.parquet', format = 'parquet');
		CREATE MATERIALIZED VIEW v AS SELECT count(*), sum(total_amount) FROM t`
	optional := strings.Replace(file, "'parquet')", "'parquet', optional_columns = 'total_amount')", 1)
	p := newProject(t)
	check(t, parquet.WriteFile(p.path("8.parquet"), []withAmount{{1, 5}}))
	p.run(0, optional)
	check(t, parquet.WriteFile(p.path("9.parquet"), []withoutAmount{{2}}))
	p.run(0, optional)
	p.run(0, file)
	expectText(t, p.exits(1, "migrate", "--rebuild", "all"), "lacks the column total_amount")
}

func TestASinkWithoutFieldsLosesNone(t *testing.T) {
	t.Parallel()
	const file = `pipeline: p
sources:
  orders: {file: {paths: [1.jsonl]}, decode: json, types: {id: int, total_amount: int}}
streams:
  public: {from: orders, steps: [{drop: [secret]}]}
sinks:
  archive:
    from: public
    file: {dir: out}
`
	p := newProject(t)
	run := func(want int, text string) string {
		p.write("p.yaml", text)
		out := must(os.Create(p.path("output")))
		args := []string{"run", p.path("p.yaml"), "--data", p.path("data"), "--until", "caught-up", "--listen", "off"}
		status := daemon.Execute(t.Context(), args, out, out)
		check(t, out.Close())
		if status != want {
			t.Fatalf("the run exits with %d, want %d:\n%s", status, want, p.read("output"))
		}
		return p.read("output")
	}
	first := `{"id":1,"totalAmount":5,"secret":"x"}` + "\n"
	p.write("1.jsonl", first)
	run(0, file)
	p.write("1.jsonl", first+`{"id":2,"totalAmount":6,"secret":"y","customer":"ann"}`+"\n")
	remedy := regexp.MustCompile(`fields: \[.*?\]`).FindString(run(exitInvalid, file))
	run(0, file+"    "+remedy+"\n")
	const want = `{"id":1,"total_amount":5}` + "\n" + `{"id":2,"total_amount":6,"customer":"ann"}` + "\n"
	if got := p.written("out/*.jsonl"); got != want {
		t.Errorf("the sink has written %q, want %q", got, want)
	}
}
