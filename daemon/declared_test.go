package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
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

var changingInput = lines(`{"k":"a","v":1}`, `{"k":"b","v":2}`, `{"k":"a","v":4}`, `{"k":"c","v":8}`, `{"k":"a","v":16}`)

// changingJob has run a pipeline in YAML or SQL over changingInput.
func changingJob(t *testing.T, text string) *job {
	j := newJob(t, nil, changingYAML)
	if strings.HasPrefix(text, "SET") {
		j.file = filepath.Join(j.dir, "pipeline.sql")
	}
	j.put(filepath.Base(j.file), text)
	j.put("in.txt", changingInput)
	j.run(0)
	return j
}

// add appends a line to the pipeline's file.
func (j *job) add(line string) {
	j.t.Helper()
	text, err := os.ReadFile(j.file)
	if err != nil {
		j.t.Fatal(err)
	}
	j.put(filepath.Base(j.file), string(text)+line+"\n")
}

// migrations returns what the migrations in the ledger have done.
func (j *job) migrations() (all []string) {
	for _, e := range j.ledger() {
		if len(e.Migrated) > 0 {
			all = append(all, strings.Join(e.Migrated, "; "))
		}
	}
	return all
}

// declaration returns the migration that the advice says to declare.
func (a advice) declaration() string {
	a.j.t.Helper()
	m := regexp.MustCompile("declare `([^`]+)`").FindStringSubmatch(a.line)
	if m == nil {
		a.j.t.Fatalf("no declaration in the advice: %s", a.line)
	}
	return m[1]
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
			"--rebuild all",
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
			[]string{"v bigint", "v numeric", "AS total FROM t;", "AS total FROM t; CREATE MATERIALIZED VIEW big AS SELECT k FROM t WHERE v > 4;"},
			"--accept --rebuild sums --backfill big",
			[]string{"t", "sums", "big"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := changingJob(t, c.text)
			for pair := range slices.Chunk(c.edits, 2) {
				j.replace(pair[0], pair[1])
			}
			declaring, fresh := *j, j.replica()
			declaring.data = j.copyOfData()
			fresh.run(0)

			stop := j.haltsWith(batch.CodePlanChanged).says(j.file + " " + c.flags + " --data")
			if n := strings.Count(stop.line, "`tridentd migrate "); n != 1 {
				t.Errorf("%d commands in the advice: %s", n, stop.line)
			}
			stop.follow("migrate")
			j.run(0)
			j.add(stop.declaration())
			declaring.run(0)
			for _, state := range c.states {
				j.holds(state, fresh.rows(state)...)
				declaring.holds(state, fresh.rows(state)...)
			}
		})
	}
}

func TestPlanChangedAsksForTheInputIfTheLedgerIsTrimmed(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML+"ledger: {retention: {batches: 1}}\n")
	for n := 2; j.ledger()[0].Txid == 1; n++ { // a run trims up to the base snapshot of the one before
		if n > 10 {
			t.Fatal("the ledger has not been trimmed")
		}
		j.put("in.txt", strings.Repeat(changingInput, n))
		j.run(0)
	}
	j.replace("sum(v)", "max(v)")
	j.haltsWith(batch.CodePlanChanged).says("--rebuild sums --from-input")

	const declared = "migration: {name: maximum, rebuild: sums}"
	j.add(declared)
	stop := j.haltsWith(batch.CodePlanChanged).says("have been trimmed")
	j.replace(declared, stop.declaration())
	j.run(0)
	j.holds("sums", "a,16", "b,2", "c,8")
}

func TestAStandbyRefusesAMigrationWhoseInputIsGone(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a", "a", "b")
	j := newJob(t, b, wordsOnKafka)
	stopLeader := j.start()
	j.awaitNext(3)
	b.deleteBelow("t", 1)

	const declared = "migration: {name: again, rebuild: counts}"
	j.add(declared)
	next := j.replica()
	stop := next.failsWith(batch.CodePlanChanged, next.runArgs("--standby")...).says("now begins at offset 1", "--from-input")
	j.replace(declared, stop.declaration())
	next.failsWith(batch.CodePlanChanged, next.runArgs("--standby")...).says("set savepoints.to")
	j.add("savepoints: {to: saved}")
	stopLeader()
	next.resumesWith("a,1", "b,1")

	// This is also what a crash leaves between the journal's switch to the migrated store and the exchange of directories.
	if err := os.Mkdir(j.store()+".restoring", 0o700); err != nil {
		t.Fatal(err)
	}
	j.resumesWith("a,1", "b,1")
	if did := j.migrations(); len(did) != 1 {
		t.Errorf("the migrations are %q", did)
	}
}

func TestADeclaredMigrationIsAppliedOnce(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML)
	j.replace("counts: {from: in, steps: [", "counts: {from: in, steps: [{filter: v > 1}, ")
	j.add("migration: {name: large-only, accept: true, rebuild: sum}")
	j.haltsWith(batch.CodePlanChanged).says("does not fit the store", "did you mean sums?")
	j.replace("rebuild: sum}", "rebuild: sums}")
	if code, out, errs := j.command("migrate", "--dry-run"); code != 0 || !strings.Contains(out, "rebuild   state sums") {
		t.Errorf("--dry-run: exit %d\n%s%s", code, out, errs)
	}

	stop := j.start()
	j.await("the migrated store, through the socket", func(st *server.Status) bool { return st.Ready && st.Committed == 4 })
	_, log := stop()
	j.tells(log, "savepoint migration-txid-000000000003-")
	j.run(0)
	j.add("on_bad_record: skip") // a compatible change stores another definition
	j.run(0)
	j.run(0)
	if did := j.migrations(); len(did) != 1 || !strings.HasPrefix(did[0], "declared as large-only; accept state counts") {
		t.Errorf("the migrations are %q", did)
	}
	fresh := j.replica()
	fresh.run(0)

	j.replace("rebuild: sums}", "rebuild: all}")
	j.haltsWith(batch.CodePlanChanged).says("has been edited since it was applied as --accept --rebuild sums")
	j.replace("rebuild: all}", "rebuild: sums}")

	// Its accept does not cover a later change, in a store that has applied it or in one that never needed it.
	j.replace("v > 1", "v > 2")
	for _, store := range []*job{j, fresh} {
		store.haltsWith(batch.CodePlanChanged).says("name: change-1", "in place of the migration large-only")
	}
	if did := fresh.migrations(); did != nil {
		t.Errorf("a new store has applied %q", did)
	}
}

func TestMigrateAppliesTheDeclaredMigration(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML)
	j.replace("counts:", "rows:")
	j.add("migration: {name: rows, rename: counts=rows}")
	if code, _, errs := j.command("migrate"); code != 0 {
		t.Fatalf("exit %d\n%s", code, errs)
	}
	j.run(0)
	j.holds("rows", "a,3", "b,1", "c,1")
	if did := j.migrations(); len(did) != 1 {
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
		newJob(t, nil, changingYAML+"migration: "+declared+"\n").refused(2, "pipeline.yaml:8:", want)
	}
}

func TestAMigrationInGoShowsItsProgressAndCanBeInterrupted(t *testing.T) {
	t.Parallel()
	in := filepath.Join(t.TempDir(), "in.txt")
	if err := os.WriteFile(in, []byte("a\nA\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	pipeline := func(f func(string) string, options ...engine.PipelineOption) *job {
		p := engine.New("words", append(options, engine.WithBatching(engine.Batching{MaxRecords: 1}))...)
		words := engine.From(p, "lines", file.Paths(in), codec.String())
		if f != nil {
			words = engine.Map(words, f)
		}
		engine.Aggregate(engine.GroupBy(words, unchanged[string], "value"), "counts", agg.Count[string]("n"))
		return goJob(t, p)
	}
	old, undeclared := pipeline(nil), pipeline(strings.ToLower)
	old.run(0)
	undeclared.data = old.data
	undeclared.haltsWith(batch.CodePlanChanged).says(`engine.WithMigration(engine.Migration{Name: "change-1", Rebuild: []string{"counts"}})`)

	var blocked atomic.Bool
	proceed := make(chan struct{})
	j := pipeline(func(word string) string {
		if word == "b" && !blocked.Swap(true) {
			<-proceed
			panic("a bug")
		}
		return strings.ToLower(word)
	}, engine.WithMigration(engine.Migration{Name: "lower", Rebuild: []string{"counts"}}))
	j.data = old.data
	stop := j.start()
	j.await("its progress", func(st *server.Status) bool {
		return blocked.Load() && strings.Contains(fmt.Sprint(st.Reasons), "applying the migration lower: ")
	})
	j.holds("counts", "A,1", "a,1", "b,1")
	close(proceed)
	stop()
	old.resumesWith("A,1", "a,1", "b,1")

	j.resumesWith("a,2", "b,1")
	if saved, _ := filepath.Glob(filepath.Join(j.data, "savepoints", "words", "migration-*")); len(saved) != 1 {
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
	j.replace("total: sum(v)", strings.Join(columns, ", "))
	code, out, _ := j.command("migrate", "--dry-run")
	j.tells(out, "decide    state sums", "column_19")
	if code != 3 {
		t.Errorf("exit %d", code)
	}
	for line := range strings.Lines(out) {
		if len(line) > 101 {
			t.Errorf("a line of %d columns: %s", len(line), line)
		}
	}
}
