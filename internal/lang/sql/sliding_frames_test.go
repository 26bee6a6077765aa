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

// history says how earlier releases have written a store.
type history struct {
	version txstate.Semantics // that of the first entries; the others have version 6
	entries batch.Txid        // how many entries have that version
	built   batch.Txid        // how many entries another build has written
	trimmed batch.Txid        // how many entries the ledger no longer has
}

// agedStore is a store whose ledger shows a history.
type agedStore struct {
	*pebblestate.DB
	past history
}

func (s agedStore) Store() txstate.Store { return agedLedger{s.DB.Store(), s.past} }

func (s agedStore) Ledger() (first, last batch.Txid) {
	first, last = s.DB.Ledger()
	return first + s.past.trimmed, last
}

type agedLedger struct {
	txstate.Store
	past history
}

func (l agedLedger) Entries(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		for e, err := range l.Store.Entries(ctx, from, to) {
			e.Semantics = txstate.Semantics6
			if e.Txid <= l.past.entries {
				e.Semantics = l.past.version
			}
			if e.Txid <= l.past.built {
				e.Build = "earlier"
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

func TestLargeFramesOfAnEarlierReleaseWarnUntilTheyAreRebuilt(t *testing.T) {
	// Entry 1 is a batch, and entry 2 is the migration that adds the view later.
	for name, c := range map[string]struct {
		past  history
		wrong string
	}{
		"after the upgrade":  {history{version: txstate.Semantics4, entries: 1, built: 1}, "large, over_large"},
		"during the upgrade": {history{version: txstate.Semantics5, entries: 2, built: 1}, "large, over_large"},
		"before the upgrade": {history{version: txstate.Semantics5, entries: 2, built: 2}, "large, later, over_large"},
		"trimmed ledger":     {history{trimmed: 1}, "large, over_large"},
	} {
		t.Run(name, func(t *testing.T) { checkWarningOfFrames(t, c.past, c.wrong) })
	}
}

func checkWarningOfFrames(t *testing.T, past history, wrong string) {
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
	upgradeFrom := func(past history) string {
		db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "p"), Pipeline: "p"})
		must(err)
		var log strings.Builder
		must(definition.CheckFaults(t.Context(), agedStore{db, past}, current, hclog.New(&hclog.LoggerOptions{Output: &log})))
		must(db.Close())
		return log.String()
	}
	expect := func(warns bool, log string) {
		t.Helper()
		if strings.Contains(log, "sliding-frames") != warns || warns && !strings.Contains(log, `results="`+wrong+`"`) {
			t.Fatalf("want a warning: %t; the log is\n%s", warns, log)
		}
	}
	expect(false, run(nil))
	text += view("later", "min(n)", "ROWS 700 PRECEDING")
	expect(false, run(&plan.Migration{Name: "add", Backfill: []string{"later"}}))
	expect(false, upgradeFrom(history{version: txstate.Semantics3, entries: 1}))
	expect(false, upgradeFrom(history{}))
	warning := upgradeFrom(past)
	expect(true, warning)
	var advised []string
	for _, flag := range regexp.MustCompile(`--rebuild ([\w.]+)`).FindAllStringSubmatch(warning, -1) {
		advised = append(advised, flag[1])
	}
	if !slices.Equal(advised, strings.Split(wrong, ", ")) {
		t.Errorf("the remedy rebuilds %q, want only the views", advised)
	}
	expect(true, run(nil))
	expect(true, run(&plan.Migration{Name: "other", Rebuild: []string{"small"}}))
	expect(false, run(&plan.Migration{Name: "remedy", Rebuild: advised}))
	expect(false, upgradeFrom(history{version: txstate.Semantics5, entries: 100})) // no batch has run since
}
