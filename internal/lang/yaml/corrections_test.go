package yaml_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// A store in which a state has its old meaning keeps it. A new store gets the correction.
func TestOutdatedStatesKeepTheirMeaning(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ correction, state, steps string }{
		{"retracting-functions", "s", "{group_by: [k]}, {aggregate: {n: first(n)}}"},
		{"retracting-operators", "s", "{window: {tumbling: 1m}}, {aggregate: {n: sum(n)}}"},
		{"retracting-operators", "s.dedup", "{dedup: {by: [n]}}"},
		{"retracting-operators", "s.over", "{over: {set: {x: sum(n)}}}"},
		{"retracting-operators", "s.join", "{join: {with: timed, on: {k: k}, within: 1m, as: r}}"},
		{"retracting-operators", "s.join", "{join: {with: timed, on: {k: k}, window: {tumbling: 1m}, as: r}}"},
		{"retracting-operators", "s", "{window: {session: 1m}}, {aggregate: {n: sum(n)}}"},
		{"retracting-operators", "s", "{window: {count: 2}}, {aggregate: {n: sum(n)}}"},
		{"retracting-operators", "s.dedup", "{dedup: {by: [n], ttl: 1h}}"},
		{"event-ttl", "s.dedup", "{to_events: new_values}, {dedup: {by: [n], ttl: 1h}}"},
		{"event-ttl", "s", "{to_events: new_values}, {aggregate: {n: sum(n)}, ttl: 1h}"},
		{"event-ttl", "s", "{to_events: new_values}, {aggregate: {n: count_distinct(n)}, ttl: 1h}"},
	} {
		current := mustPlan(t, ttlHead[:strings.Index(ttlHead, "  plain:")]+`
streams:
  rows: {from: timed, steps: [{dedup: {by: [k], keep: last}}]}
  s: {from: rows, steps: [`+c.steps+`]}
  after: {from: s, steps: [{aggregate: {x: sum(n)}}]}
`)
		old, err := current.Compile(plan.Choices{Outdated: []string{c.state}})
		check(err)
		record := batch.Record{Value: []byte(timedRecord("a", 1, 100))}
		steps := []scripted.Step{{Records: map[batch.Partition][]batch.Record{{Source: "timed", Topic: "timed"}: {record}}}}
		for _, ran := range []*plan.Plan{old, current} {
			db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: "d", FS: vfs.NewMem(), Pipeline: "p", Shards: 2, CreateIfMissing: true})
			check(err)
			script, err := scripted.NewScript(ran, "outdated", nil, steps)
			check(err)
			check(script.Input().Run(t.Context(), script.Plan(ran), db, scripted.Circumstances{Procs: 1, Pending: 1}))
			var log strings.Builder
			got, err := definition.PlanOn(t.Context(), db, current, hclog.New(&hclog.LoggerOptions{Output: &log}))
			check(err)
			check(db.Close())
			warns := !slices.ContainsFunc([]string{c.correction, "--rebuild after", "--rebuild " + c.state},
				func(text string) bool { return !strings.Contains(log.String(), text) })
			if got.Sum() != ran.Sum() || old.Sum() == current.Sum() || warns != (ran == old) {
				t.Errorf("%s, old %t: the plan is\n%s\nand the log %q", c.correction, ran == old, got.Text, &log)
			}
		}
	}
}
