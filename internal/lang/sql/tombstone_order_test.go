package sql

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

const tablesOfEachKind = `
CREATE TABLE prices (item text PRIMARY KEY, price int, at timestamptz)
  WITH (connector = 'kafka', brokers = '127.0.0.1:1', topics = 'a', format = 'json', event_time = 'at', history = '1d');
CREATE TABLE names (item text PRIMARY KEY, name text)
  WITH (connector = 'kafka', brokers = '127.0.0.1:1', topics = 'b', format = 'json');
CREATE TABLE taxes (item text PRIMARY KEY, tax int, at timestamptz)
  WITH (connector = 'file', paths = 'taxes', format = 'json', event_time = 'at', history = '1d');
CREATE TABLE orders (item text, at timestamptz)
  WITH (connector = 'file', paths = 'orders', format = 'json', event_time = 'at');
CREATE MATERIALIZED VIEW priced AS SELECT sum(price) FROM orders o JOIN prices FOR SYSTEM_TIME AS OF o.at USING (item);
CREATE MATERIALIZED VIEW priced_now AS
  SELECT sum(price) FROM orders o JOIN prices FOR SYSTEM_TIME AS OF proctime() USING (item);
CREATE MATERIALIZED VIEW cheapest AS SELECT min(price) FROM prices;
CREATE MATERIALIZED VIEW taxed AS SELECT sum(tax) FROM orders o JOIN taxes FOR SYSTEM_TIME AS OF o.at USING (item);`

func TestHistoriesWithTombstonesOfAnEarlierReleaseWarnUntilTheyAreRebuilt(t *testing.T) {
	const correction = "tombstone-order"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	tea := batch.Record{Key: []byte("tea"), Value: []byte(`{"item":"tea","price":5,"at":"2025-01-01T00:00:00Z"}`)}
	steps := []scripted.Step{{Records: map[batch.Partition][]batch.Record{{Source: "prices", Topic: "prices"}: {tea}}}}
	var current *plan.Plan
	var log strings.Builder
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	run := func(m *plan.Migration, warns bool) {
		t.Helper()
		p, err := Parse("p.sql", []byte(tablesOfEachKind), pipeline.Options{Dir: dir})
		must(err)
		current, err = p.Compile()
		must(err)
		script, err := scripted.NewScript(current, "p", nil, steps)
		must(err)
		for _, s := range current.Sources {
			s.Mirror = nil
			s.Open = func(plan.Env) (emitter.Emitter, error) { return script.Input().Sources[s.ID].Open(), nil }
		}
		current.Migration = m
		log.Reset()
		options := engine.Options{DataDir: dir, UntilCaughtUp: true, Logger: logger}
		must(engine.Run(t.Context(), engine.Wrap(released.Of(current)), options))
		if strings.Contains(log.String(), correction) != warns {
			t.Fatalf("want a warning: %t; the log is\n%s", warns, &log)
		}
	}
	run(nil, false)
	for version, want := range map[txstate.Semantics][]string{8: {correction}, 9: nil} {
		if got := definition.CorrectionsFor(current, &txstate.Entry{Semantics: version}); !slices.Equal(got, want) {
			t.Errorf("a batch of version %d has the corrections %q", version, got)
		}
	}

	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "p"), Pipeline: "p"})
	must(err)
	aged := agedStore{db, history{version: txstate.Semantics8, entries: 100}}
	must(definition.CheckFaults(t.Context(), aged, current, logger))
	must(db.Close())
	run(nil, true)
	if !strings.Contains(log.String(), "sinks may have received wrong rows, which a rebuild does not correct") {
		t.Errorf("the warning does not mention sinks:\n%s", &log)
	}
	var advised []string
	for _, flag := range regexp.MustCompile(`MigrateOptions.Rebuild ([\w.]+)`).FindAllStringSubmatch(log.String(), -1) {
		advised = append(advised, flag[1])
	}
	if want := []string{"cheapest", "priced", "priced_now", "prices"}; !slices.Equal(advised, want) {
		t.Errorf("the remedy rebuilds %q, want %q:\n%s", advised, want, &log)
	}
	run(&plan.Migration{Name: "other", Rebuild: []string{"taxed"}}, true)
	run(&plan.Migration{Name: "remedy", Rebuild: advised}, false)
}
