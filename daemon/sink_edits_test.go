package daemon_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// outDBHas runs a statement in the SQLite file out.db, and checks the only column of its rows.
func outDBHas(j *e2e.Job, statement string, want ...string) {
	j.T.Helper()
	db, err := sqlitedb.Open(filepath.Join(j.Dir, "out.db"))
	if err != nil {
		j.T.Fatal(err)
	}
	defer db.Close()
	got, err := sqldb.Texts(db.QueryContext(j.T.Context(), statement))
	if err != nil || !slices.Equal(got, want) {
		j.T.Errorf("%s: %q, %v, want %q", statement, got, err, want)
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
			j, b := e2e.KafkaShop(t)
			b.Topic("old", 1)
			j.Add(c.setting)
			j.Add("CREATE TABLE ids WITH (connector = 'kafka', topic = 'old'" + c.option + ") AS SELECT id FROM orders;")
			j.Run(0)

			j.Replace("'old'", "'new'")
			j.Refused(4, "sink ids would fail", "create the topic")
			b.Topic("new", 1)
			j.Run(0)
			b.Produce("t", `{"id":3,"shop":"a","amount":8}`)
			j.Run(0)
			got := slices.Sorted(slices.Values(b.CommittedValues("new")))
			if strings.Join(got, "") != `{"id":1}{"id":2}{"id":3}` {
				t.Errorf("the new topic holds %q", got)
			}

			j.Replace("'new'", "'old'")
			j.Refused(4, "returns to a destination", "--accept")
			j.Add("SET migration.name = 'back'; SET migration.accept = true;")
			j.Run(0)
			if got := b.CommittedValues("old"); len(got) != 2+3 {
				t.Errorf("the old topic holds %q", got)
			}
		})
	}
}

func TestAStandbyRefusesASinkThatWouldFail(t *testing.T) {
	t.Parallel()
	j, b := e2e.KafkaShop(t)
	j.Start()
	j.AwaitRole("leader", 1)
	j.Add("CREATE TABLE ids WITH (connector = 'kafka', topic = 'missing') AS SELECT id FROM orders;")
	standby := j.Replica()
	standby.Tells(standby.ExitsWith(4, standby.RunArgs("--standby")...), "sink ids would fail")
	b.Produce("t", `{"id":3,"shop":"a","amount":8}`)
	j.AwaitNext(3)
}

func TestAReloadRefusesAnAddressThatLacksTheOutput(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(linesToFiles))
	j.Put("in.txt", "a\n")
	j.Start()
	j.AwaitNext(1)
	j.Replace("dir: out", "dir: elsewhere")
	j.Tells(j.ExitsWith(2, "reload"), "sink out would fail", "another name")
	j.AppendLine("b")
	j.AwaitNext(2)
	outHolds(j, "out", "a", "b")
	j.Replace("{out:", "{later:")
	j.Succeeds("reload")
}

func TestAnEditMustFitTheColumnsInSQLite(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, `CREATE TABLE totals WITH (connector = 'sqlite', path = 'out.db', table = 'sums', create_table = true) AS
		SELECT shop, sum(units) AS units FROM sales GROUP BY shop;`)
	j.Run(0)
	j.Replace("sum(units)", "avg(units)")
	j.Tells(j.ExitsWith(3, "migrate", "--dry-run"), "column units")
	j.Tells(j.ExitsWith(2, "migrate"), "column units")
	j.Replace("'sums'", "'means'")
	j.Succeeds("migrate")
	j.Run(0)
	outDBHas(j, "SELECT shop || (units * 1.0) FROM means ORDER BY 1", "north3.5", "south4.0")
}

func TestAReloadTriesRowsAtANewAddress(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, sqliteSink("copied", "t", "SELECT id, units FROM sales"))
	j.Start()
	j.AwaitNext(3)
	copyTo := func(name string) { outDBHas(j, "VACUUM INTO '"+filepath.Join(j.Dir, name)+"'") }
	copyTo("same.db")
	outDBHas(j, "CREATE TRIGGER frozen BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, 'archived'); END")
	copyTo("frozen.db")
	j.Replace("out.db", "frozen.db")
	j.Tells(j.ExitsWith(2, "reload"), "sink copied would fail", "archived")
	j.Replace("frozen.db", "same.db")
	j.Succeeds("reload")
}
