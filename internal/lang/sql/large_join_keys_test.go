package sql

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

const joinsOfEachKind = `
CREATE TABLE t (id int, n int, at timestamptz)
  WITH (connector = 'file', paths = 'f', format = 'json', event_time = 'at', lateness = '1s');
CREATE MATERIALIZED VIEW inner_by_time AS
  SELECT sum(b.n) FROM t a JOIN t b ON a.id = b.id AND b.at BETWEEN a.at AND a.at + interval '1 minute';
CREATE MATERIALIZED VIEW left_by_time AS
  SELECT sum(b.n) FROM t a LEFT JOIN t b ON a.id = b.id AND b.at BETWEEN a.at AND a.at + interval '2 minutes';
CREATE MATERIALIZED VIEW by_key AS SELECT sum(b.n) FROM t a JOIN t b ON a.id = b.n;`

func TestJoinsByTimeOfAnEarlierReleaseWarnUntilTheyAreRebuilt(t *testing.T) {
	const correction = "large-join-keys"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	must(os.WriteFile(filepath.Join(dir, "f"), []byte(`{"id":1,"n":2,"at":"2025-01-01T00:00:00Z"}`+"\n"), 0o600))
	var current *plan.Plan
	var log strings.Builder
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	run := func(m *plan.Migration, warns bool) {
		t.Helper()
		p, err := Parse("p.sql", []byte(joinsOfEachKind), pipeline.Options{Dir: dir})
		must(err)
		current, err = p.Compile()
		must(err)
		current.Migration = m
		log.Reset()
		options := engine.Options{DataDir: dir, UntilCaughtUp: true, Logger: logger}
		must(engine.Run(t.Context(), engine.Wrap(released.Of(current)), options))
		if strings.Contains(log.String(), correction) != warns {
			t.Fatalf("want a warning: %t; the log is\n%s", warns, &log)
		}
	}
	run(nil, false)
	for version, want := range map[txstate.Semantics]bool{2: false, 3: true, 6: true, 7: false} {
		names := definition.CorrectionsFor(current, &txstate.Entry{Semantics: version})
		if slices.Contains(names, correction) != want {
			t.Errorf("a batch of version %d has the corrections %q", version, names)
		}
	}

	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "p"), Pipeline: "p"})
	must(err)
	must(definition.CheckFaults(t.Context(), agedStore{DB: db}, current, logger))
	must(db.Close())
	run(nil, true)
	var advised []string
	for _, flag := range regexp.MustCompile(`MigrateOptions.Rebuild ([\w.]+)`).FindAllStringSubmatch(log.String(), -1) {
		advised = append(advised, flag[1])
	}
	if want := []string{"inner_by_time", "left_by_time"}; !slices.Equal(advised, want) {
		t.Errorf("the remedy rebuilds %q, want %q:\n%s", advised, want, &log)
	}
	run(&plan.Migration{Name: "other", Rebuild: []string{"by_key"}}, true)
	run(&plan.Migration{Name: "remedy", Rebuild: advised}, false)
}
