package userfuncs

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

type event struct {
	Key    string `json:"key"`
	N      int64  `json:"n"`
	Second int64  `json:"second"`
	// Partition and Offset repeat the location of the record.
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

type stream = engine.Stream[event]

// poison is the N on which the functions of the tests panic.
const poison = 13

var start = scripted.Clock.Add(-time.Hour)

func keyOf(e event) string     { return e.Key }
func timeOf(e event) time.Time { return start.Add(time.Duration(e.Second) * time.Second) }
func isGood(e event) bool      { return e.N != poison }

func (e event) location() string { return fmt.Sprintf("in/%d@%d", e.Partition, e.Offset) }

func check(e event) event {
	if e.N == poison {
		panic("unlucky")
	}
	return e
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// source stands in for the input that a script supplies.
func source() emitter.Source { return gen.New(gen.Config{Count: 1, Partitions: 1}) }

func events(p *engine.Pipeline) stream {
	return engine.From(p, "in", source(), codec.JSON[event]()).EventTime(timeOf, time.Minute)
}

// keep makes the values of a stream visible in a state.
func keep[T any](s engine.Stream[T]) { keepAs(s, "kept") }

func keepAs[T any](s engine.Stream[T], name string) {
	texts := engine.Map(s, func(v T) string { return string(must(json.Marshal(v))) })
	engine.Aggregate(engine.GroupBy(texts, func(s string) string { return s }), name, agg.Count[string]("n"))
}

func keepRows[T any](u engine.Updating[T]) { keep(engine.NewValues(u)) }

// target is a sink that is never opened.
type target func(event, *sink.Record) error

func (target) Describe() string                       { return "nowhere" }
func (f target) Encode(e event, r *sink.Record) error { return f(e, r) }

func (f target) DeleteEncoder() (func(event, *sink.Record) error, error) { return f, nil }

func (target) Open(string, string, emitter.Env) (sink.Sink, error) { panic("the target is opened") }

// outcome is a pipeline that has run.
type outcome struct {
	t     *testing.T
	plan  *plan.Plan
	input *scripted.Input
	db    *pebblestate.DB
	// rows has the output and the visible rows after each batch.
	rows []string
	err  error
}

// prepare sets the offsets of the events, and adds a last batch in which all windows close.
func prepare(t *testing.T, p *engine.Pipeline, batches [][]event) *outcome {
	t.Helper()
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	var steps []scripted.Step
	next := map[int32]int64{}
	for _, all := range batches {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		for i := range all {
			e := &all[i]
			e.Offset = next[e.Partition]
			next[e.Partition]++
			part := must(scripted.ParsePartition(pl, fmt.Sprint("in/", e.Partition)))
			step.Records[part] = append(step.Records[part], batch.Record{Value: must(json.Marshal(e))})
		}
		steps = append(steps, step)
	}
	if pl.Sources[0].Time != nil {
		steps = append(steps, scripted.Step{Watermark: start.Add(30 * time.Minute)})
	}
	script := must(scripted.NewScript(pl, "test", nil, steps))
	store := pebblestate.Options{Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: 4, CreateIfMissing: true}
	o := &outcome{t: t, plan: script.Plan(pl), input: script.Input(), db: must(pebblestate.Open(t.Context(), store))}
	t.Cleanup(func() {
		if err := o.db.Close(); err != nil {
			t.Error(err)
		}
	})
	return o
}

func (o *outcome) run(c scripted.Circumstances) *outcome {
	c.Pending = 1
	c.OnOutput = func(name string, out *sink.Output) {
		for _, r := range out.All() {
			o.rows = append(o.rows, fmt.Sprintf("sink %s: %s %s", name, r.Key, r.Value))
		}
	}
	c.OnCommit = o.noteRows
	o.err = o.input.Run(o.t.Context(), o.plan, o.db, c)
	return o
}

func run(t *testing.T, p *engine.Pipeline, batches [][]event) *outcome {
	t.Helper()
	return prepare(t, p, batches).run(scripted.Circumstances{})
}

func (o *outcome) noteRows(e *txstate.Entry) {
	for _, name := range []string{"kept", "changes", "x"} {
		for _, row := range o.state(name) {
			o.rows = append(o.rows, fmt.Sprintf("txid %d: %s: %s", e.Txid, name, row))
		}
	}
}

// state returns the rows of a state as text, or nothing if users cannot read such a state.
func (o *outcome) state(name string) (rows [][]string) {
	snap := must(o.db.Snapshot())
	defer snap.Close() //nolint:errcheck // it only reads
	for _, schema := range must(snap.Schemas()) {
		if schema.Name != name || schema.Kind == "opaque" {
			continue
		}
		err := query.Rows(o.t.Context(), snap, schema, nil, func(row []value.Value) error {
			var texts []string
			for _, v := range row {
				if v.Kind() == value.Bytes {
					v = value.StringOf(string(v.Bytes()))
				}
				texts = append(texts, string(value.AppendText(nil, v)))
			}
			rows = append(rows, texts)
			return nil
		})
		if err != nil {
			o.t.Error(err)
		}
	}
	return rows
}

type rejected struct{ location, step, cause, key, value string }

// bad returns the bad records.
func (o *outcome) bad() (all []rejected) {
	for _, r := range o.state(compute.RejectedState) {
		if r[5] == "bad" {
			all = append(all, rejected{r[0] + "/" + r[2] + "@" + r[3], r[6], r[7], r[10], r[11]})
		}
	}
	return all
}

func (o *outcome) mustEqual(want *outcome) {
	o.t.Helper()
	switch {
	case o.err != nil || want.err != nil:
		o.t.Fatalf("errors: %v, and for the expected rows %v", o.err, want.err)
	case len(want.rows) == 0:
		o.t.Fatal("the pipeline has no results")
	case !slices.Equal(o.rows, want.rows):
		o.t.Fatalf("unexpected rows:\n%s\nmissing rows:\n%s", without(o.rows, want.rows), without(want.rows, o.rows))
	}
}

func without(rows, others []string) string {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r string) bool { return slices.Contains(others, r) })
	return strings.Join(rows[:min(len(rows), 5)], "\n")
}

func mustMention(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("the error does not mention %q: %v", text, err)
		}
	}
}
