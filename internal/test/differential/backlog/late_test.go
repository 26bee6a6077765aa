package backlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/window"
)

// TestLateRowsCorrectWindows feeds late records to windows with an allowed lateness or with early results. After each
// batch, it compares what the sinks have got with the model in late_model_test.go.
func TestLateRowsCorrectWindows(t *testing.T) {
	drawn := options{}
	for _, seed := range consecutive(*first, cases()) {
		c := drawLateCase(seed)
		drawn.add(c.drawn)
		if !t.Run(fmt.Sprint(seed), c.run) {
			t.Logf("seed %d: %q %+v\n%v", seed, c.drawn.list(true), c.lateWindows, c.batches)
		}
	}
	requireAllDrawn(t, drawn)
}

type lateCase struct {
	dice
	lateWindows
	language string
	batches  [][]record
}

func drawLateCase(seed uint64) *lateCase {
	c := &lateCase{dice: newDice(seed, 3)}
	c.language = c.oneOf("language", "go", "yaml", "sql")
	c.Size = 4
	switch c.oneOf("window", "tumbling", "sliding", "session", "session") {
	case "tumbling":
		c.Slide = c.Size
	case "sliding":
		c.Slide = pick[int64](c.r, 1, 2)
	}
	c.Lateness = pick[int64](c.r, 0, 3, 7, 12)
	switch c.oneOf("early results", "unset", "each batch", "paced") {
	case "paced":
		c.Interval = pick[int64](c.r, 2, 4)
		fallthrough
	case "each batch":
		c.HasEarly = true
	}
	c.Changing = c.language == "yaml" && c.sometimes(2, "changing rows")
	countsDistinct := c.language == "sql" || c.language == "yaml" && (c.Slide > 0 || c.Changing)
	c.Distinct = countsDistinct && c.sometimes(2, "count_distinct")
	c.drawBatches()
	return c
}

func (c *lateCase) drawBatches() {
	var watermark, id int64
	newRecord := func(k, at int64) record {
		id++
		return record{Lane: id, K: k, V: 1 + c.r.Int64N(5), At: at}
	}
	c.batches = [][]record{{newRecord(0, start)}}
	watermark = start
	if c.Slide == 0 && c.Lateness > 0 && c.sometimes(4, "many open sessions") {
		c.Lateness += 300 * c.Size
		for n := range int64(300) {
			c.batches[0] = append(c.batches[0], newRecord(0, start-n*c.Size))
		}
	}
	for range 25 {
		var records []record
		next := watermark
		for range c.r.IntN(4) {
			at := watermark + pick[int64](c.r, 3, 3, 3, 9) - c.r.Int64N(pick(c.r, 4, 4, c.Size+c.Lateness+6))
			if c.Slide == 0 && at+c.Size+c.Lateness <= watermark { // no open session must be able to take it
				at -= 50_000
			}
			records = append(records, newRecord(c.r.Int64N(2), at))
			next = max(next, at)
		}
		c.batches = append(c.batches, records)
		watermark = next
	}
	c.batches = append(c.batches, []record{newRecord(2, watermark+2*c.Size+c.Lateness)}, nil)
}

// sentPane is a record of the sinks. Op is empty in the sink panes.
type sentPane struct {
	Op           string
	K, V         int64
	Since, Until int64
	Timing       string
}

func (p sentPane) id() windowID { return windowID{p.K, p.Since, p.Until} }

func (c *lateCase) run(t *testing.T) {
	pl := c.plan(t)
	from := must(scripted.ParsePartition(pl, "a"))
	var steps []scripted.Step
	for n, records := range c.batches {
		step := scripted.Step{Clock: scripted.Clock.Add(seconds(int64(n))), Records: map[batch.Partition][]batch.Record{}}
		for _, r := range records {
			step.Records[from] = append(step.Records[from], r.encoded())
		}
		steps = append(steps, step)
	}
	runBatches(t, c.r, pl, steps, func(snap *pebblestate.Snapshot, outputs scripted.Outputs) {
		m := newLateModel(c.lateWindows)
		table := map[windowID]pane{}
		for n, records := range c.batches {
			txid := batch.Txid(n + 1)
			want := m.batch(records, int64(n))
			if c.language != "sql" {
				c.compare(t, fmt.Sprint("batch ", txid, " emits"), c.emitted(t, outputs["panes"][txid]), want, true)
			}
			applyChanges(t, table, outputs["changes"][txid])
			c.compare(t, fmt.Sprint("after batch ", txid, " the table has"), table, m.shown, c.language != "go")
		}
		if causes := rejected(t, snap); len(causes) != m.rejected {
			t.Errorf("the rejected rows are %q, but the model has %d", causes, m.rejected)
		}
	})
}

func decodePanes(records []sink.Record) (all []sentPane) {
	for _, r := range records {
		var p sentPane
		must(0, json.Unmarshal(r.Value, &p))
		all = append(all, p)
	}
	return all
}

func (c *lateCase) emitted(t *testing.T, records []sink.Record) map[windowID]pane {
	all := map[windowID]pane{}
	for _, p := range decodePanes(records) {
		if _, repeats := all[p.id()]; repeats && (c.Lateness > 0 || c.Interval > 0) {
			t.Fatalf("one batch has two results for %v", p.id())
		}
		all[p.id()] = pane{p.V, p.Timing}
	}
	return all
}

func applyChanges(t *testing.T, table map[windowID]pane, records []sink.Record) {
	for _, p := range decodePanes(records) {
		had, exists := table[p.id()]
		if p.Op == "delete" && had != (pane{p.V, p.Timing}) || p.Op != "delete" && exists {
			t.Fatalf("%+v does not apply to %v", p, table)
		}
		table[p.id()] = pane{p.V, p.Timing}
		if p.Op == "delete" {
			delete(table, p.id())
		}
	}
}

func (c *lateCase) compare(t *testing.T, what string, got, want map[windowID]pane, hasTimings bool) {
	t.Helper()
	agree := func(got, want pane) bool {
		isEither := want.Timing == justEnded && (got.Timing == "on_time" || got.Timing == "corrected")
		return got.V == want.V && (!hasTimings || got.Timing == want.Timing || isEither)
	}
	if maps.EqualFunc(got, want, agree) {
		return
	}
	for _, id := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(want))) {
		if !agree(got[id], want[id]) {
			t.Fatalf("%s %v for %v, but the model has %v", what, got[id], id, want[id])
		}
	}
}

// plan returns a pipeline with the sink changes, which gets the changes of the results. Go and YAML also have the sink
// panes, which gets each result.
func (c *lateCase) plan(t *testing.T) *plan.Plan {
	p := c.inGo()
	if c.language != "go" {
		text := map[string]func() string{"yaml": c.inYAML, "sql": c.inSQL}[c.language]()
		parsed, err := spec.Parse("late."+c.language, []byte(text), spec.Options{})
		if err != nil {
			t.Fatal(err, "\n", text)
		}
		p = engine.FromSpec(parsed)
	}
	return must(p.Plan())
}

func (c *lateCase) inGo() *engine.Pipeline {
	shape := window.Sliding(seconds(c.Size), seconds(c.Slide))
	switch c.Slide {
	case 0:
		shape = window.Session(seconds(c.Size))
	case c.Size:
		shape = window.Tumbling(seconds(c.Size))
	}
	options := []engine.WindowOption{engine.AllowedLateness(seconds(c.Lateness))}
	if c.HasEarly {
		options = append(options, engine.EarlyResults(seconds(c.Interval)))
	}
	p := engine.New("late")
	records := engine.From(p, "a", file.Paths("a"), codec.StdJSON[record]())
	records = records.EventTime(record.time, 0)
	grouped := engine.GroupByWindow(engine.Map(records, record.event), shape, keyOf, "k", options...)
	sums := engine.Aggregate(grouped, "sums", agg.SumOf("v", valueOf))
	engine.To(engine.Map(engine.Panes[int64](sums), func(p engine.Pane[int64, int64]) sentPane {
		return sentPane{K: p.Key, V: p.Value, Since: p.Window.Start.Unix(), Until: p.Window.End.Unix(), Timing: p.Timing.String()}
	}), "panes", paneTarget{})
	changes := engine.Changes(engine.FromState[int64](sums), "log")
	engine.To(engine.Map(changes, func(change engine.Change[engine.Result[int64, int64]]) sentPane {
		r := change.Row
		return sentPane{Op: string(change.Op), K: r.Key, V: r.Value, Since: r.Window.Start.Unix(), Until: r.Window.End.Unix()}
	}), "changes", paneTarget{})
	return p
}

// paneTarget encodes results like the sinks of YAML and SQL. Scripted runs open none of them.
type paneTarget struct{}

func (paneTarget) Describe() string { return "panes" }

func (paneTarget) Encode(p sentPane, r *sink.Record) (err error) {
	r.Value, err = json.Marshal(p)
	return err
}

func (paneTarget) Open(string, string, emitter.Env) (sink.Sink, error) {
	return nil, errors.ErrUnsupported
}

func (c *lateCase) inYAML() string {
	settings := fmt.Sprintf("sliding: %ds, every: %ds", c.Size, c.Slide)
	switch c.Slide {
	case 0:
		settings = fmt.Sprintf("session: %ds", c.Size)
	case c.Size:
		settings = fmt.Sprintf("tumbling: %ds", c.Size)
	}
	settings += fmt.Sprintf(", allowed_lateness: %ds", c.Lateness)
	if c.HasEarly {
		settings += fmt.Sprintf(", early_results: %ds", c.Interval)
	}
	from, states := "a", ""
	if c.Changing {
		from, states = "table", "states: {table: {latest: {from: a, key: lane, fields: [k, v, at]}}}\n"
	}
	call := "sum(v)"
	if c.Distinct {
		call = "count_distinct(v)"
	}
	return fmt.Sprintf(`pipeline: late
sources:
  a: {file: {paths: [a]}, decode: json, types: {lane: int, k: int, v: int, at: timestamp_s}, time: {field: at, lateness: 0s}}
%sstreams:
  sums: {from: %s, steps: [{window: {%s}}, {group_by: [k]}, {aggregate: {v: %s}, timing: timing}]}
  rows: {from: sums, steps: [{set: {since: unix_s(window_start), until: unix_s(window_end)}}, {keep: [k, v, since, until, timing]}]}
  values: {from: rows, steps: [{to_events: new_values}]}
sinks:
  panes: {from: values, file: {dir: panes}}
  changes: {from: rows, file: {dir: changes}, changes: {op: op}}
`, states, from, settings, call)
}

func (c *lateCase) inSQL() string {
	from := fmt.Sprintf("a, hop(at, interval '%d s', interval '%d s')", c.Slide, c.Size)
	end := "window_start"
	switch c.Slide {
	case 0:
		from = fmt.Sprintf("(SELECT *, session_start(at, interval '%d s') OVER (PARTITION BY k) window_start FROM a) s", c.Size)
		end = "max(at)"
	case c.Size:
		from = fmt.Sprintf("a, tumble(at, interval '%d s')", c.Size)
	}
	options := fmt.Sprintf("allowed_lateness = '%ds'", c.Lateness)
	if c.HasEarly {
		options += fmt.Sprintf(", early_results = '%ds'", c.Interval)
	}
	call := "sum(v)"
	if c.Distinct {
		call = "count(DISTINCT v)"
	}
	return fmt.Sprintf(`CREATE TABLE a (k bigint, v bigint, at timestamptz)
	WITH (connector = 'file', paths = 'a', format = 'json', types.at = 'timestamp_s', event_time = 'at', lateness = '0s');
CREATE MATERIALIZED VIEW sums WITH (%s) AS
	SELECT k, %s::bigint AS v, window_timing() AS timing, extract(epoch FROM window_start)::bigint AS since,
		extract(epoch FROM %s)::bigint + %d AS until
	FROM %s GROUP BY k, window_start;
CREATE TABLE changes WITH (connector = 'file', dir = 'changes', changes.op = 'op') AS SELECT * FROM sums;
`, options, call, end, c.Size, from)
}
