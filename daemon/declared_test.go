package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const changingYAML = `pipeline: changing
batch: {max_records: 2}
sources:
  in: {file: {paths: [in.txt]}, decode: json, types: {k: string, v: int}}
streams:
  counts: {from: in, steps: [{group_by: k}, {aggregate: {n: count()}}]}
  sums: {from: in, steps: [{group_by: k}, {aggregate: {total: sum(v)}}]}
`

const changingSQL = `SET pipeline = 'changing';
CREATE TABLE t (k text PRIMARY KEY, v bigint) WITH (connector = 'file', paths = 'in.txt', format = 'json');
CREATE MATERIALIZED VIEW sums AS SELECT sum(v) AS total FROM t;
`

var changingInput = e2e.Lines(`{"k":"a","v":1}`, `{"k":"b","v":2}`, `{"k":"a","v":4}`, `{"k":"c","v":8}`, `{"k":"a","v":16}`)

// changingJob has run a pipeline in YAML or SQL over changingInput.
func changingJob(t *testing.T, text string) *e2e.Job {
	j := e2e.NewJob(t, nil, changingYAML)
	if strings.HasPrefix(text, "SET") {
		j.File = filepath.Join(j.Dir, "pipeline.sql")
	}
	j.Put(filepath.Base(j.File), text)
	j.Put("in.txt", changingInput)
	j.Run(0)
	return j
}

// The oracle is the changed pipeline in a new store.
func TestTheCommandAndTheDeclarationOfPlanChangedWork(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text   string
		edits  []string // pairs of a text and its replacement
		flags  string
		states []string
	}{
		"one of two states": {changingYAML, []string{"sum(v)", "max(v)"}, "--rebuild sums", []string{"counts", "sums"}},
		"all states": {
			changingYAML,
			[]string{"sum(v)", "max(v)", "counts: {from: in, steps: [", "counts: {from: in, steps: [{filter: v > 1}, "},
			"--rebuild counts --rebuild sums",
			[]string{"counts", "sums"},
		},
		"two renames and a rebuild": {
			changingYAML,
			[]string{"  in:", "  events:", "counts: {from: in", "rows: {from: events", "from: in", "from: events", "sum(v)", "max(v)"},
			"--rename source:in=events --rename counts=rows --rebuild sums",
			[]string{"rows", "sums"},
		},
		"a wider column and a new view": {
			changingSQL,
			[]string{"v bigint", "v float8", "AS total FROM t;", "AS total FROM t; CREATE MATERIALIZED VIEW big AS SELECT k FROM t WHERE v > 4;"},
			"--accept --rebuild sums --backfill big",
			[]string{"t", "sums", "big"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := changingJob(t, c.text)
			for pair := range slices.Chunk(c.edits, 2) {
				j.Replace(pair[0], pair[1])
			}
			declaring, fresh := *j, j.Replica()
			declaring.Data = j.CopyOfData()
			fresh.Run(0)

			stop := j.HaltsWith(batch.CodePlanChanged).Says(j.File + " " + c.flags + " --data")
			if before, _, _ := strings.Cut(stop.Line, " "+c.flags+" --data"); strings.Count(before, "`tridentd migrate ") != 1 {
				t.Errorf("another command comes first: %s", stop.Line)
			}
			stop.Follow("migrate")
			j.Run(0)
			j.Add(stop.Declaration())
			declaring.Run(0)
			for _, state := range c.states {
				j.Holds(state, fresh.Rows(state)...)
				declaring.Holds(state, fresh.Rows(state)...)
			}
		})
	}
}

func TestPlanChangedAsksForTheInputIfTheLedgerIsTrimmed(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML+"ledger: {retention: {batches: 1}}\n")
	for n := 2; j.Ledger()[0].Txid == 1; n++ { // a run trims up to the base snapshot of the one before
		if n > 10 {
			t.Fatal("the ledger has not been trimmed")
		}
		j.Put("in.txt", strings.Repeat(changingInput, n))
		j.Run(0)
	}
	j.Replace("sum(v)", "max(v)")
	j.HaltsWith(batch.CodePlanChanged).Says("--rebuild sums --from-input")

	const declared = "migration: {name: maximum, rebuild: sums}"
	j.Add(declared)
	stop := j.HaltsWith(batch.CodePlanChanged).Says("have been trimmed")
	j.Replace(declared, stop.Declaration())
	j.Run(0)
	j.Holds("sums", "a,16", "b,2", "c,8")
}

func TestAStandbyRefusesAMigrationWhoseInputIsGone(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "a", "b")
	j := e2e.NewJob(t, b, e2e.WordsOnKafka)
	stopLeader := j.Start()
	j.AwaitNext(3)
	b.DeleteBelow("t", 1)

	const declared = "migration: {name: again, rebuild: counts}"
	j.Add(declared)
	next := j.Replica()
	stop := next.FailsWith(batch.CodePlanChanged, next.RunArgs("--standby")...).Says("now begins at offset 1", "--from-input")
	j.Replace(declared, stop.Declaration())
	next.FailsWith(batch.CodePlanChanged, next.RunArgs("--standby")...).Says("set savepoints.to")
	j.Add("savepoints: {to: saved}")
	stopLeader()
	next.ResumesWith("a,1", "b,1")

	// This is also what a crash leaves between the journal's switch to the migrated store and the exchange of directories.
	if err := os.Mkdir(j.Store()+".restoring", 0o700); err != nil {
		t.Fatal(err)
	}
	j.ResumesWith("a,1", "b,1")
	if did := j.Migrations(); len(did) != 1 {
		t.Errorf("the migrations are %q", did)
	}
}

func TestADeclaredMigrationIsAppliedOnce(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML)
	j.Replace("counts: {from: in, steps: [", "counts: {from: in, steps: [{filter: v > 1}, ")
	j.Add("migration: {name: large-only, accept: true, rebuild: sum}")
	j.HaltsWith(batch.CodePlanChanged).Says("does not fit the store", "did you mean sums?")
	j.Replace("rebuild: sum}", "rebuild: sums}")
	if code, out, errs := j.Command("migrate", "--dry-run"); code != 0 || !strings.Contains(out, "filled   state sums") {
		t.Errorf("--dry-run: exit %d\n%s%s", code, out, errs)
	}

	stop := j.Start()
	j.Await("the migrated store, through the socket", func(st *server.Status) bool { return st.Ready && st.Committed == 4 })
	_, log := stop()
	j.Tells(log, "savepoint migration-txid-000000000003-")
	j.Run(0)
	j.Add("on_bad_record: skip") // a compatible change stores another definition
	j.Run(0)
	j.Run(0)
	if did := j.Migrations(); len(did) != 1 || !strings.HasPrefix(did[0], "declared as large-only; accept state counts") {
		t.Errorf("the migrations are %q", did)
	}
	fresh := j.Replica()
	fresh.Run(0)

	j.Replace("rebuild: sums}", "rebuild: all}")
	j.HaltsWith(batch.CodePlanChanged).Says("has been edited since it was applied as --accept --rebuild sums")
	j.Replace("rebuild: all}", "rebuild: sums}")

	// Its accept does not cover a later change, in a store that has applied it or in one that never needed it.
	j.Replace("v > 1", "v > 2")
	for _, store := range []*e2e.Job{j, fresh} {
		store.HaltsWith(batch.CodePlanChanged).Says("name: change-1", "in place of the migration large-only")
	}
	if did := fresh.Migrations(); did != nil {
		t.Errorf("a new store has applied %q", did)
	}
}

func TestMigrateAppliesTheDeclaredMigration(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML)
	j.Replace("counts:", "rows:")
	j.Add("migration: {name: rows, rename: counts=rows}")
	if code, _, errs := j.Command("migrate"); code != 0 {
		t.Fatalf("exit %d\n%s", code, errs)
	}
	j.Run(0)
	j.Holds("rows", "a,3", "b,1", "c,1")
	if did := j.Migrations(); len(did) != 1 {
		t.Errorf("the migrations are %q", did)
	}
}

func TestMistakesInADeclaredMigration(t *testing.T) {
	t.Parallel()
	for declared, want := range map[string]string{
		"{rebuild: sums}":                      "name",
		"{name: m}":                            "it decides nothing",
		"{name: m, drop: a, from_input: true}": "rebuilds and backfills no state",
		"{name: m, rename: [counts]}":          "expected OLD=NEW",
	} {
		e2e.NewJob(t, nil, changingYAML+"migration: "+declared+"\n").Refused(2, "pipeline.yaml:8:", want)
	}
}

func TestAMigrationInGoShowsItsProgressAndCanBeInterrupted(t *testing.T) {
	t.Parallel()
	in := filepath.Join(t.TempDir(), "in.txt")
	if err := os.WriteFile(in, []byte("a\nA\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	pipeline := func(f func(string) string, options ...engine.PipelineOption) *e2e.Job {
		p := engine.New("words", append(options, engine.WithBatching(engine.Batching{MaxRecords: 1}))...)
		words := engine.From(p, "lines", file.Paths(in), codec.String())
		if f != nil {
			words = engine.Map(words, f)
		}
		engine.Aggregate(engine.GroupBy(words, e2e.Unchanged[string], "value"), "counts", agg.Count[string]("n"))
		return e2e.GoJob(t, p)
	}
	old, undeclared := pipeline(nil), pipeline(strings.ToLower)
	old.Run(0)
	undeclared.Data = old.Data
	undeclared.HaltsWith(batch.CodePlanChanged).Says(`engine.WithMigration(engine.Migration{Name: "change-1", Rebuild: []string{"counts"}})`)

	var blocked atomic.Bool
	proceed := make(chan struct{})
	j := pipeline(func(word string) string {
		if word == "b" && !blocked.Swap(true) {
			<-proceed
			panic("a bug")
		}
		return strings.ToLower(word)
	}, engine.WithMigration(engine.Migration{Name: "lower", Rebuild: []string{"counts"}}))
	j.Data = old.Data
	stop := j.Start()
	j.Await("its progress", func(st *server.Status) bool {
		return blocked.Load() && strings.Contains(fmt.Sprint(st.Reasons), "applying the migration lower: ")
	})
	j.Holds("counts", "A,1", "a,1", "b,1")
	close(proceed)
	stop()
	old.ResumesWith("A,1", "a,1", "b,1")

	j.ResumesWith("a,2", "b,1")
	if saved, _ := filepath.Glob(filepath.Join(j.Data, "savepoints", "words", "migration-*")); len(saved) != 1 {
		t.Errorf("two attempts have left the savepoints %q", saved)
	}
}

func TestThePlanOfAMigrationFitsATerminal(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML)
	var columns []string
	for n := range 20 {
		columns = append(columns, fmt.Sprintf("column_%d: sum(v)", n))
	}
	j.Replace("total: sum(v)", strings.Join(columns, ", "))
	code, out, _ := j.Command("migrate", "--dry-run", "--internals")
	j.Tells(out, "decide    state sums", "column_19")
	if code != 3 {
		t.Errorf("exit %d", code)
	}
	for line := range strings.Lines(out) {
		if len(line) > 101 {
			t.Errorf("a line of %d columns: %s", len(line), line)
		}
	}
}
