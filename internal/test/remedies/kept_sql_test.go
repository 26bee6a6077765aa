package remedies

import (
	"fmt"
	"os"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

const script = `
CREATE TABLE lines (value text) WITH (connector = 'file', paths = 'in.txt', format = 'string');
CREATE TABLE log WITH (connector = 'sqlite', path = 'out.db', table = 'log', create_table = true) AS
  SELECT answer(value) AS k FROM lines;
CREATE TABLE totals WITH (connector = 'sqlite', path = 'out.db', table = 'totals', create_table = true) AS
  SELECT answer(value) AS k, count(*) AS n FROM lines GROUP BY 1;`

// divergedSQL returns script with more statements. Its sinks have the answers a and ghost, and the second is now b.
func divergedSQL(t *testing.T, more string) *local {
	l := newLocal(t, nil)
	l.build = func() *engine.Pipeline {
		answer := spec.Function("answer", func(line string) string { return l.answers[line] }, spec.Pure)
		file, err := spec.Load(l.path("local.sql"), spec.Options{Functions: []spec.Func{answer}})
		check(t, err)
		return engine.FromSpec(file)
	}
	check(t, os.WriteFile(l.path("local.sql"), []byte(script+more), 0o600))
	l.add("1", "a")
	check(t, l.run())

	// A copy of the store with the batch recorded is what a crash after the sinks' commit leaves.
	l.add("2", "ghost")
	l.exec("CREATE TRIGGER refuse BEFORE INSERT ON log BEGIN SELECT RAISE(ABORT, 'not yet'); END")
	says(t, fmt.Sprint(l.run()), "not yet")
	check(t, os.CopyFS(l.path("crashed"), os.DirFS(l.path("data"))))
	l.exec("DROP TRIGGER refuse")
	check(t, l.run())
	check(t, os.RemoveAll(l.path("data")))
	check(t, os.Rename(l.path("crashed"), l.path("data")))

	l.answers["2"] = "b"
	return l
}

func TestFunctionInSQL(t *testing.T) {
	l := divergedSQL(t, "")
	equal(t, "refilled", l.followRemedy(admin.KeepOptions{Delete: true}).Refilled, "totals")
	says(t, l.finish(), "sinks have kept the output")
	selects(t, l.db, "SELECT k FROM log", "a ghost")
	selects(t, l.db, "SELECT k || n FROM totals", "a1 b1")
}
