package upgrade_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestOperatorsInAnEarlierForm(t *testing.T) {
	t.Parallel()
	const text = `
pipeline: p
sources:
  timed: {file: {paths: [f]}, decode: json, types: {k: string, n: int, at: timestamp}, time: {field: at}}
streams:
  rows: {from: timed, steps: [{dedup: {by: [k], keep: last}}]}
  s: {from: rows, steps: [%s]}
  after: {from: s, steps: [{aggregate: {x: sum(n)}}]}
`
	const asEvents = "{to_events: new_values}, "
	for _, c := range []struct{ step, state, steps string }{
		{"retracting-functions", "s", "{group_by: [k]}, {aggregate: {n: first(n)}}"},
		{"retracting-operators", "s", "{window: {tumbling: 1m}}, {aggregate: {n: sum(n)}}"},
		{"retracting-operators", "s", "{window: {session: 1m}}, {aggregate: {n: sum(n)}}"},
		{"retracting-operators", "s", "{window: {count: 2}}, {aggregate: {n: sum(n)}}"},
		{"retracting-operators", "s.dedup", "{dedup: {by: [n]}}"},
		{"retracting-operators", "s.dedup", "{dedup: {by: [n], ttl: 1h}}"},
		{"retracting-operators", "s.over", "{over: {set: {x: sum(n)}}}"},
		{"retracting-operators", "s.join", "{join: {with: timed, on: {k: k}, within: 1m, as: r}}"},
		{"retracting-operators", "s.join", "{join: {with: timed, on: {k: k}, window: {tumbling: 1m}, as: r}}"},
		{"event-ttl", "s.dedup", asEvents + "{dedup: {by: [n], ttl: 1h, nulls: equal}}"},
		{"event-ttl", "s", asEvents + "{aggregate: {n: sum(n)}, ttl: 1h}"},
		{"event-ttl", "s", asEvents + "{aggregate: {n: count_distinct(n)}, ttl: 1h}"},
	} {
		t.Run(c.steps, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.yaml", fmt.Sprintf(text, c.steps))
			p.put("f", `{"k":"a","n":1,"at":"2025-01-01T00:00:00Z"}`)
			p.run(nil)
			p.expect(always(9), nil)
			// An earlier release stored what the steps store today after to_events, but not the columns of the corrections.
			predate := func(was *plan.Definition) {
				if c.step == "retracting-operators" {
					paths := was.State(c.state).Paths
					*was = definition.Of(newProject(t, "p.yaml", fmt.Sprintf(text, asEvents+c.steps)).compile())
					was.State(c.state).Paths = paths
				}
				for i := range was.States {
					columns := slices.DeleteFunc(slices.Clone(was.States[i].Schema.Values), func(c state.Column) bool { return c == ttl.ByRows })
					for i := range columns {
						columns[i].Name = strings.TrimSuffix(columns[i].Name, " of all values")
					}
					was.States[i].Schema.Values = columns
				}
			}
			p.expect(always(9), findings{c.step: {c.state}}, predate)
			edited := func(was *plan.Definition) { was.State(c.state).Paths = nil }
			p.expect(always(9), nil, predate, edited)
		})
	}
}

func TestSlidingFrames(t *testing.T) {
	t.Parallel()
	view := func(name, call, frame string) string {
		return "CREATE MATERIALIZED VIEW " + name + " AS SELECT id, " + call + " OVER (ORDER BY id " + frame + ") AS x FROM t;"
	}
	p := newProject(t, "p.sql", "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (connector = 'file', paths = 'f', format = 'json');"+
		view("large", "max(n)", "ROWS 500 PRECEDING")+view("small", "max(n)", "ROWS 3 PRECEDING")+
		view("summed", "sum(n)", "ROWS 600 PRECEDING")+view("running", "max(n)", "ROWS UNBOUNDED PRECEDING"))
	p.put("f", `{"id":1,"n":2}`)
	p.run(nil)
	p.text += view("later", "min(n)", "ROWS 700 PRECEDING")
	p.run(&plan.Migration{Name: "add", Backfill: []string{"later"}})

	// Entry 1 is a batch, and entry 2 is the migration that adds the view later.
	large := findings{"sliding-frames": {"large"}}
	p.expect(always(6), nil)
	p.expect(history{version: 3, entries: 1, later: 6}, nil)
	p.expect(history{version: 4, entries: 1, later: 6, built: 1}, large)
	p.expect(history{version: 5, entries: 2, later: 6, built: 1}, large)
	p.expect(history{version: 5, entries: 2, later: 6, built: 2}, findings{"sliding-frames": {"large", "later"}})
	p.expect(history{later: 6, trimmed: 1}, large)
	p.expect(history{later: 9, trimmed: 1}, nil)

	p.run(&plan.Migration{Name: "remedy", Rebuild: []string{"large"}})
	p.expect(history{later: 5, built: 1}, nil)
}

func TestLargeJoinKeys(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", `
CREATE TABLE t (id int, n int, at timestamptz)
  WITH (connector = 'file', paths = 'f', format = 'json', event_time = 'at', lateness = '1s');
CREATE MATERIALIZED VIEW inner_by_time AS
  SELECT sum(b.n) FROM t a JOIN t b ON a.id = b.id AND b.at BETWEEN a.at AND a.at + interval '1 minute';
CREATE MATERIALIZED VIEW left_by_time AS
  SELECT sum(b.n) FROM t a LEFT JOIN t b ON a.id = b.id AND b.at BETWEEN a.at AND a.at + interval '2 minutes';
CREATE MATERIALIZED VIEW by_key AS SELECT sum(b.n) FROM t a JOIN t b ON a.id = b.n;`)
	p.put("f", `{"id":1,"n":2,"at":"2025-01-01T00:00:00Z"}`)
	p.run(nil)
	p.expect(always(6), findings{"large-join-keys": {"inner_by_time", "left_by_time"}})
	p.expect(always(7), nil)
	p.expect(always(6), nil, func(was *plan.Definition) { was.MixedJoins = []string{} })
	p.expect(always(9), findings{"large-join-keys": {"by_key"}}, func(was *plan.Definition) { was.MixedJoins = []string{"by_key", "gone"} })
	p.expect(always(9), findings{"split-states": {"by_key"}}, func(was *plan.Definition) { was.Split = []string{"by_key"} })
}

const tablesOfEachKind = `
CREATE TABLE prices (item text PRIMARY KEY, price int, at timestamptz)
  WITH (connector = 'kafka', brokers = '127.0.0.1:1', topics = 'a', format = 'json', event_time = 'at', history = '1d');
CREATE TABLE taxes (item text PRIMARY KEY, tax int, at timestamptz)
  WITH (connector = 'file', paths = 'taxes', format = 'json', event_time = 'at', history = '1d');
CREATE TABLE orders (item text, at timestamptz, due timestamptz)
  WITH (connector = 'file', paths = 'orders', format = 'json', event_time = 'at');
CREATE MATERIALIZED VIEW priced_now AS
  SELECT sum(price) FROM orders o JOIN prices FOR SYSTEM_TIME AS OF proctime() USING (item);
CREATE MATERIALIZED VIEW cheapest AS SELECT min(price) FROM prices;
CREATE MATERIALIZED VIEW taxed AS SELECT sum(tax) FROM orders o JOIN taxes FOR SYSTEM_TIME AS OF o.at USING (item);`

func TestTombstoneOrder(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", tablesOfEachKind)
	tea := batch.Record{Key: []byte("tea"), Value: []byte(`{"item":"tea","price":5,"at":"2025-01-01T00:00:00Z"}`)}
	p.batches = []scripted.Step{records("prices", tea)}
	p.run(nil)
	p.expect(always(8), findings{"tombstone-order": {"cheapest", "priced_now", "prices"}})
	p.expect(always(9), nil)
}

func TestLateLookups(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", `
CREATE TABLE taxes (item text PRIMARY KEY, tax int, at timestamptz)
  WITH (connector = 'file', paths = 'taxes', format = 'json', event_time = 'at', history = '1d');
CREATE TABLE orders (item text, at timestamptz) WITH (connector = 'file', paths = 'orders', format = 'json', event_time = 'at', lateness = '0s');
CREATE MATERIALIZED VIEW taxed AS SELECT sum(tax) FROM orders o JOIN taxes FOR SYSTEM_TIME AS OF o.at USING (item);`)
	p.put("taxes", `{"item":"tea","tax":5,"at":"2025-06-01T00:00:00Z"}`)
	const order = `{"item":"tea","at":"2025-06-01T00:00:00Z"}`
	p.put("orders", order)
	p.run(nil)
	p.expect(always(7), nil)

	p.put("orders", order+"\n"+`{"item":"tea","at":"2025-01-01T00:00:00Z"}`)
	p.run(nil)
	p.expect(always(7), findings{"late-lookups": {"taxed"}})
	p.expect(history{version: 7, entries: 1, later: 8}, nil)
}

func TestServers(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", `CREATE TABLE t (id int PRIMARY KEY) WITH (connector = 'file', paths = 'f', format = 'debezium');`)
	var events []string
	add := func(server string) {
		events = append(events, fmt.Sprintf(`{"op":"c","after":{"id":%d},"source":{%s"lsn":%[1]d}}`, len(events)+1, server))
		p.put("f", strings.Join(events, "\n"))
		p.run(nil)
	}
	upgraded := history{version: 5, entries: 1, later: 9}
	add("") // an earlier release has not recorded the server
	add(`"name":"east",`)
	p.expect(upgraded, nil)
	add(`"name":"west",`)
	p.expect(upgraded, findings{"servers": {"t"}})
	p.expect(always(9), nil)
	p.expectGathering(upgraded, always(9))
}

func TestCombinedValues(t *testing.T) {
	t.Parallel()
	p := newProject(t, "", "")
	p.program = func() *engine.Pipeline {
		program := engine.New("p", engine.OnBadRecord(engine.Skip))
		lines := engine.From(program, "in", file.Paths(filepath.Join(p.dir, "f")), codec.String())
		length := func(line string) int { return len(line) }
		engine.AggregateAll(lines, "sum", agg.Combine("n", length, func(a, b int) int { return a + b }))
		engine.AggregateAll(lines, "quotient", agg.Combine("n", length, func(a, b int) int { return a / (b - 1) }))
		return program
	}
	p.put("f", "long")
	p.run(nil)
	p.expect(always(7), nil)

	p.put("f", "long\nx")
	p.run(nil)
	p.expect(always(7), findings{"combined-values": {"quotient"}})
	p.expect(always(8), nil)
	p.expectGathering(always(7), always(8))
}

// validated has an unmarshaler that changes no value.
type validated struct{ N int }

func (v *validated) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, (*struct{ N int })(v)) }

func TestLoneUnmarshalersAreTestedWithTheRowsOfTheSlots(t *testing.T) {
	t.Parallel()
	p := newProject(t, "", "")
	p.program = func() *engine.Pipeline {
		program := engine.New("p")
		lines := engine.From(program, "in", file.Paths(filepath.Join(p.dir, "f")), codec.String())
		engine.AggregateAll(lines, "last", agg.LastOf("v", func(line string) validated { return validated{len(line)} }))
		return program
	}
	p.put("f", "line")
	p.run(nil)
	p.expect(always(7), nil)
	p.expectGathering(always(7), always(8))
}

// An earlier release stored what these steps store today after to_events.
func TestOperatorsThatTookUpdatesAsRowsAreFilledOrRefused(t *testing.T) {
	t.Parallel()
	const text = `
pipeline: p
sources:
  timed: {file: {paths: [f]}, decode: json, types: {k: string, n: int, at: timestamp}, time: {field: at}}
streams:
  rows: {from: timed, steps: [{dedup: {by: [k], keep: last}}]}
  s: {from: rows, steps: [%s]}
  after: {from: s, steps: [{set: {one: 1}}, {group_by: [one]}, {aggregate: {x: sum(n), rows: count()}}]}
`
	line := func(k string, n, minute int) string {
		return fmt.Sprintf(`{"k":%q,"n":%d,"at":"2025-01-01T00:%02d:00Z"}`, k, n, minute)
	}
	input := strings.Join([]string{line("a", 1, 0), line("b", 2, 0), line("a", 4, 0)}, "\n")
	more := strings.Join([]string{input, line("b", 8, 0), line("c", 16, 5), line("d", 32, 30)}, "\n")
	for _, steps := range []string{
		"{window: {tumbling: 1m}}, {aggregate: {n: sum(n)}}",
		"{dedup: {by: [n]}}",
		"{over: {set: {x: sum(n)}}}",
		"{join: {with: timed, on: {k: k}, within: 1m, as: r}}",
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			fresh := newProject(t, "p.yaml", fmt.Sprintf(text, steps))
			p := newProject(t, "p.yaml", fmt.Sprintf(text, "{to_events: new_values}, "+steps))
			p.put("f", input)
			p.run(nil)
			p.text = fresh.text
			withTodaysPaths := func(stored []byte) any {
				var states []plan.StateDefinition
				p.must(json.Unmarshal(stored, &states))
				is := definition.Of(p.compile())
				for i := range states {
					if now := is.State(states[i].Schema.Name); now != nil {
						states[i].Paths = now.Paths
					}
				}
				return states
			}
			aged.Store(t, filepath.Join(p.dir, "p"), "p", txstate.Semantics9, aged.Members{"states": aged.Edit(withTodaysPaths)})

			p.must(os.Rename(filepath.Join(p.dir, "f"), filepath.Join(p.dir, "gone")))
			options := engine.Options{DataDir: p.dir, UntilCaughtUp: true, Logger: hclog.NewNullLogger()}
			err := engine.Run(t.Context(), engine.Wrap(p.compile()), options)
			if batch.CodeOf(err) != batch.CodePlanChanged || !strings.Contains(err.Error(), "retracting-operators") {
				t.Fatalf("without its input, the start ends with %v", err)
			}
			p.must(os.Rename(filepath.Join(p.dir, "gone"), filepath.Join(p.dir, "f")))

			for _, content := range []string{input, more} {
				for _, each := range []*project{p, fresh} {
					each.put("f", content)
					each.run(nil)
				}
			}
			if got, want := p.totals(), fresh.totals(); len(want) == 0 || !maps.Equal(got, want) {
				t.Errorf("the totals are %v, and a new pipeline has %v", got, want)
			}
		})
	}
}

type total struct{ X, Rows int64 }

// totals returns the rows of the state named after.
func (p *project) totals() map[int64]total {
	p.t.Helper()
	db := p.open()
	defer db.Close() //nolint:errcheck // it only reads
	snap, err := db.Snapshot()
	p.must(err)
	defer snap.Close() //nolint:errcheck // it only reads
	rows, err := engine.ReadSnapshot[int64, total](p.t.Context(), snap, "after")
	p.must(err)
	return rows
}
