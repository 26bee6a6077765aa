package sql

import (
	"context"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// agedStore is a store whose first entry has an earlier semantics version. All others have version 6.
type agedStore struct {
	*pebblestate.DB
	first txstate.Semantics
}

func (s agedStore) Store() txstate.Store { return agedLedger{s.DB.Store(), s.first} }

type agedLedger struct {
	txstate.Store
	first txstate.Semantics
}

func (l agedLedger) Entries(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		for e, err := range l.Store.Entries(ctx, from, to) {
			e.Semantics = txstate.Semantics6
			if e.Txid == 1 {
				e.Semantics = l.first
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

func TestLargeFramesOfAnEarlierReleaseWarnUntilTheyAreRebuilt(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	view := func(name, call, frame string) string {
		return "CREATE MATERIALIZED VIEW " + name + " AS SELECT id, " + call + " OVER (ORDER BY id " + frame + ") AS x FROM t;"
	}
	dir := t.TempDir()
	must(os.WriteFile(filepath.Join(dir, "f"), []byte(`{"id":1,"n":2}`+"\n"), 0o600))
	text := "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (connector = 'file', paths = 'f', format = 'json');" +
		view("large", "max(n)", "ROWS 500 PRECEDING") + view("small", "max(n)", "ROWS 3 PRECEDING") +
		view("summed", "sum(n)", "ROWS 600 PRECEDING") + view("running", "max(n)", "ROWS UNBOUNDED PRECEDING") +
		"CREATE MATERIALIZED VIEW over_large AS SELECT sum(x) FROM large;"
	var current *plan.Plan
	run := func(m *plan.Migration) string {
		p, err := Parse("p.sql", []byte(text), pipeline.Options{Dir: dir})
		must(err)
		current, err = p.Compile()
		must(err)
		current.Migration = m
		var log strings.Builder
		logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
		must(engine.Run(t.Context(), engine.Wrap(released.Of(current)), engine.Options{DataDir: dir, UntilCaughtUp: true, Logger: logger}))
		return log.String()
	}
	upgradeFrom := func(version txstate.Semantics) string {
		db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "p"), Pipeline: "p"})
		must(err)
		var log strings.Builder
		must(definition.CheckFrames(t.Context(), agedStore{db, version}, current, hclog.New(&hclog.LoggerOptions{Output: &log})))
		must(db.Close())
		return log.String()
	}
	expect := func(warns bool, log string) {
		t.Helper()
		if strings.Contains(log, "sliding-frames") != warns || warns && !strings.Contains(log, `results="large, over_large"`) {
			t.Fatalf("want a warning: %t; the log is\n%s", warns, log)
		}
	}
	expect(false, run(nil))
	text += view("later", "min(n)", "ROWS 700 PRECEDING")
	expect(false, run(&plan.Migration{Name: "add", Backfill: []string{"later"}}))
	expect(false, upgradeFrom(txstate.SemanticsStableDigests))
	expect(false, upgradeFrom(txstate.Semantics6))
	warning := upgradeFrom(txstate.Semantics5)
	expect(true, warning)
	var advised []string
	for _, flag := range regexp.MustCompile(`--rebuild ([\w.]+)`).FindAllStringSubmatch(warning, -1) {
		advised = append(advised, flag[1])
	}
	if !slices.Equal(advised, []string{"large", "over_large"}) {
		t.Errorf("the remedy rebuilds %q, want only the views", advised)
	}
	expect(true, run(nil))
	expect(true, run(&plan.Migration{Name: "other", Rebuild: []string{"small"}}))
	expect(false, run(&plan.Migration{Name: "remedy", Rebuild: advised}))
	expect(false, upgradeFrom(txstate.Semantics5)) // the ledger shows the rebuild too
}
