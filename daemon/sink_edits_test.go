package daemon_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

const salesTable = `CREATE TABLE sales (id int PRIMARY KEY, shop text NOT NULL, item text NOT NULL, units int NOT NULL,
  at timestamptz NOT NULL) WITH (connector = 'file', paths = 'sales*.csv', format = 'csv');`

// salesJob has three sales, and has not run.
func salesJob(t *testing.T, statements ...string) *job {
	j := sqlJob(t, lines(salesTable)+lines(statements...))
	j.sells("1", "1,north,tea,2,2026-03-02T09:00:00Z", "2,north,jam,5,2026-03-02T15:00:00Z", "3,south,tea,4,2026-03-03T11:00:00Z")
	return j
}

// sells adds a file of sales.
func (j *job) sells(file string, rows ...string) {
	j.put("sales"+file+".csv", "id,shop,item,units,at\n"+lines(rows...))
}

// outDBHas runs a statement in the SQLite file out.db, and checks the only column of its rows.
func (j *job) outDBHas(statement string, want ...string) {
	j.t.Helper()
	db, err := sqldb.OpenSQLite(filepath.Join(j.dir, "out.db"))
	if err != nil {
		j.t.Fatal(err)
	}
	defer db.Close()
	got, err := sqldb.Texts(db.QueryContext(j.t.Context(), statement))
	if err != nil || !slices.Equal(got, want) {
		j.t.Errorf("%s: %q, %v, want %q", statement, got, err, want)
	}
}

func TestASinkMovesToAnotherTopic(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ setting, option string }{
		"one process": {},
		"slots":       {"SET cluster.slots = 2;", ", delivered_by = 'slots'"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j, b := kafkaShop(t)
			b.topic("old", 1)
			j.add(c.setting)
			j.add("CREATE TABLE ids WITH (connector = 'kafka', topic = 'old'" + c.option + ") AS SELECT id FROM orders;")
			j.run(0)

			j.replace("'old'", "'new'")
			j.refused(4, "sink ids would fail", "create the topic")
			b.topic("new", 1)
			j.run(0)
			b.produce("t", `{"id":3,"shop":"a","amount":8}`)
			j.run(0)
			got := slices.Sorted(slices.Values(b.committedValues("new")))
			if strings.Join(got, "") != `{"id":1}{"id":2}{"id":3}` {
				t.Errorf("the new topic holds %q", got)
			}

			j.replace("'new'", "'old'")
			j.refused(4, "returns to a destination", "--accept")
			j.add("SET migration.name = 'back'; SET migration.accept = true;")
			j.run(0)
			if got := b.committedValues("old"); len(got) != 2+3 {
				t.Errorf("the old topic holds %q", got)
			}
		})
	}
}

func TestAStandbyRefusesASinkThatWouldFail(t *testing.T) {
	t.Parallel()
	j, b := kafkaShop(t)
	j.start()
	j.awaitRole("leader", 1)
	j.add("CREATE TABLE ids WITH (connector = 'kafka', topic = 'missing') AS SELECT id FROM orders;")
	standby := j.replica()
	standby.tells(standby.exitsWith(4, standby.runArgs("--standby")...), "sink ids would fail")
	b.produce("t", `{"id":3,"shop":"a","amount":8}`)
	j.awaitNext(3)
}

func TestAReloadRefusesAnAddressThatLacksTheOutput(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, countingFile(linesToFiles))
	j.put("in.txt", "a\n")
	j.start()
	j.awaitNext(1)
	j.replace("dir: out", "dir: elsewhere")
	j.tells(j.exitsWith(2, "reload"), "sink out would fail", "another name")
	j.appendLine("b")
	j.awaitNext(2)
	j.outHolds("out", "a", "b")
	j.replace("{out:", "{later:")
	j.succeeds("reload")
}

func TestAnEditMustFitTheColumnsInSQLite(t *testing.T) {
	t.Parallel()
	j := salesJob(t, `CREATE TABLE totals WITH (connector = 'sqlite', path = 'out.db', table = 'sums', create_table = true) AS
		SELECT shop, sum(units) AS units FROM sales GROUP BY shop;`)
	j.run(0)
	j.replace("sum(units)", "avg(units)")
	j.tells(j.exitsWith(3, "migrate", "--dry-run"), "column units")
	j.tells(j.exitsWith(2, "migrate"), "column units")
	j.replace("'sums'", "'means'")
	j.succeeds("migrate")
	j.run(0)
	j.outDBHas("SELECT shop || (units * 1.0) FROM means ORDER BY 1", "north3.5", "south4.0")
}

func TestAReloadTriesRowsAtANewAddress(t *testing.T) {
	t.Parallel()
	j := salesJob(t, sqliteSink("copied", "t", "SELECT id, units FROM sales"))
	j.start()
	j.awaitNext(3)
	copyTo := func(name string) { j.outDBHas("VACUUM INTO '" + filepath.Join(j.dir, name) + "'") }
	copyTo("same.db")
	j.outDBHas("CREATE TRIGGER frozen BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, 'archived'); END")
	copyTo("frozen.db")
	j.replace("out.db", "frozen.db")
	j.tells(j.exitsWith(2, "reload"), "sink copied would fail", "archived")
	j.replace("frozen.db", "same.db")
	j.succeeds("reload")
}
