// Package enginetest runs a pipeline inside go test, on given records in given batches, without servers, a real clock
// or sleeps.
//
//	r := enginetest.Run(t, Words(), enginetest.Input{"lines": {"a b"}}, enginetest.Input{"lines": {"A"}})
//	got := enginetest.State[string, int64](r, "counts")
//
// The pipeline runs on the real engine, with an in-memory store. Batch T is the T-th input. Batch timestamps start at
// [Clock] and advance by a second per batch. [Input.At] and [AdvanceTo] let more time pass.
//
// A record whose event time is more than an hour after its batch's timestamp does not raise the watermark (see
// [engine.FutureBound]). So for records with today's date, set the clock with [Input.At]. A test fails if all records of
// a source are that far ahead, and are rejected or left waiting. Other rejections are only logged.
//
// A result shows the states after the last batch, and [Result.At] shows them after any earlier one.
package enginetest

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/retest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/sinktap"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// Input is one batch: the record values for each source. "lines" is partition 0 of the source lines, and "lines/2" is
// its partition 2. The first value in partition 0 of a CSV source is its header line. Use [Record] for a record that
// has more than a value.
type Input map[string][]string

// Clock is the time of the first batch, unless [Input.At] sets another. Assigning to it does not move the batches.
var Clock = scripted.Clock

// Keys of an Input that hold settings instead of records. No source can have such a name.
const (
	clockKey     = "\x00clock"
	watermarkKey = "\x00watermark"
	idleKey      = "\x00idle"
	recordMark   = "\x00record"
)

// AdvanceTo returns a batch before which event time advances to t in all partitions of all sources with event time, as
// if later records had arrived. Windows that end by t close in this batch. Records may be added to it, and their
// lateness is judged against t. In Result.Entries the advance appears in the previous batch as a partition of the topic
// "watermark" without records. In that batch all other partitions count as idle.
func AdvanceTo(t time.Time) Input {
	return Input{watermarkKey: {t.UTC().Format(time.RFC3339Nano)}}
}

// At returns the batch with another timestamp, from which later batches continue. Timestamps are in whole milliseconds
// and never decrease.
func (in Input) At(clock time.Time) Input {
	return in.with(clockKey, clock.UTC().Format(time.RFC3339Nano))
}

// Idle returns the batch with sources ("lines") or single partitions ("lines/2") marked idle, as if they had had no
// data for the idle limit. They do not hold back the watermark that this batch leaves for the next.
func (in Input) Idle(names ...string) Input {
	return in.with(idleKey, slices.Concat(in[idleKey], names)...)
}

func (in Input) with(key string, values ...string) Input {
	other := maps.Clone(in)
	if other == nil {
		other = Input{}
	}
	other[key] = values
	return other
}

// Record encodes a record with a key, a timestamp, headers or a null value for an Input. Its offset is ignored.
func Record(r batch.Record) string {
	b, err := json.Marshal(r)
	if err != nil {
		panic("enginetest: a record can't be written: " + err.Error())
	}
	return recordMark + string(b)
}

func recordOf(text string) (r batch.Record, err error) {
	doc, ok := strings.CutPrefix(text, recordMark)
	if !ok {
		return batch.Record{Value: []byte(text)}, nil
	}
	err = json.Unmarshal([]byte(doc), &r)
	return r, err
}

// Result is the outcome of a run.
type Result struct {
	t  testing.TB
	db *pebblestate.DB
	// Entries are the ledger's entries, in txid order.
	Entries []txstate.Entry
	// snaps holds a snapshot after each batch, by txid. snaps[0] is the empty store.
	snaps    []*pebblestate.Snapshot
	outputs  scripted.Outputs
	sent     *sinktap.Log
	plan     *plan.Plan
	pipeline internals
	script   *scripted.Script
	// readRejected is set once the test has read rejected rows or dead letters, at any txid.
	readRejected *atomic.Bool
}

// Run runs p on the batches. A failure fails the test. So does a stored or sent value that its own marshaler and
// unmarshaler change. Parallel tests of pipelines with such methods take turns.
//
// Run logs a summary of the rejected rows. If all records of a source are rejected because the clock is too early, the
// test fails when it ends, unless it has read the rejected rows, as with [Result.Rejected].
func Run(t testing.TB, p *engine.Pipeline, in ...Input) *Result {
	t.Helper()
	r, err := Try(t, p, in...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Try is Run for a pipeline that is expected to stop: the result holds what had committed before.
func Try(t testing.TB, p *engine.Pipeline, in ...Input) (*Result, error) {
	t.Helper()
	w, err := newWorld(p, in)
	if err != nil {
		t.Fatal(err)
	}
	if err := retest.BeforeRun(w.script.Input(), w.script.Plan(w.plan)); err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), w.plan)
	if err != nil {
		t.Fatal(err)
	}
	r := &Result{
		t: t, db: db, outputs: scripted.Outputs{}, plan: w.plan,
		pipeline: internalsOf(p), script: w.script, readRejected: new(atomic.Bool),
	}
	t.Cleanup(func() {
		for _, s := range r.snaps {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	var snapErr error
	keep := func() {
		snap, err := db.Snapshot()
		if err != nil {
			snapErr = err
			return
		}
		r.snaps = append(r.snaps, snap)
	}
	keep()
	circumstances := scripted.Circumstances{Pending: 2, OnOutput: r.outputs.Add, OnCommit: func(e *txstate.Entry) {
		keep()
		if len(r.snaps) != int(e.Txid)+1 && snapErr == nil {
			panic(fmt.Sprintf("enginetest: txid %d committed as number %d", e.Txid, len(r.snaps)-1))
		}
	}}
	runErr := checkingValues(w.plan, func() (err error) {
		r.sent = r.pipeline.Tap().Record(func() {
			err = w.script.Input().Run(t.Context(), w.script.Plan(w.plan), db, circumstances)
		})
		return err
	})
	if snapErr != nil {
		t.Fatal(snapErr)
	}
	if r.Entries, err = scripted.Entries(t.Context(), db); err != nil {
		t.Fatal(err)
	}
	if runErr == nil {
		r.checkInput()
	}
	return r, runErr
}

// Txid returns the batch that the result shows: the last committed one, or the one passed to At.
func (r *Result) Txid() batch.Txid { return r.snap().Txid() }

// At returns the result as of batch txid; 0 is before the first batch. The test fails if that batch has not committed.
func (r *Result) At(txid batch.Txid) *Result {
	r.t.Helper()
	if int64(txid) >= int64(len(r.snaps)) {
		r.t.Fatalf("At(%d): txid %d was the last that committed", txid, r.Txid())
	}
	earlier := *r
	earlier.Entries = r.Entries[:txid]
	earlier.snaps = r.snaps[:txid+1]
	return &earlier
}

func (r *Result) snap() *pebblestate.Snapshot { return r.snaps[len(r.snaps)-1] }

// has reports whether a state has been written yet.
func (r *Result) has(name string) bool {
	r.t.Helper()
	schemas, err := r.snap().Schemas()
	if err != nil {
		r.t.Fatal(err)
	}
	for _, s := range schemas {
		if s.Name == name {
			return true
		}
	}
	return false
}

// Output returns the records that batch txid would send to a sink, in order. The target is not contacted and need not
// exist. [Sent] returns them as Go values.
func (r *Result) Output(name string, txid batch.Txid) []sink.Record {
	r.t.Helper()
	r.At(txid)
	r.requireSink(name)
	if name == plan.DeadLettersSink {
		r.readRejected.Store(true)
	}
	return r.outputs[name][txid]
}

func (r *Result) requireSink(name string) {
	r.t.Helper()
	if !slices.ContainsFunc(r.plan.Sinks, func(s *plan.Sink) bool { return s.Name == name }) {
		r.t.Fatalf("the pipeline has no sink %q", name)
	}
}

// State returns the rows of a state, as engine.ReadState does.
func State[K comparable, V any](r *Result, name string) map[K]V {
	r.t.Helper()
	if name == compute.RejectedState {
		r.readRejected.Store(true)
	}
	rows, err := engine.ReadSnapshot[K, V](context.Background(), r.snap(), name)
	if err != nil {
		r.t.Fatal(err)
	}
	return rows
}

// Change is a batch's change to a row. Was is nil if the batch created the row, and Now is nil if it deleted the row.
type Change[V any] struct{ Was, Now *V }

// Changes returns the changes that batch r.Txid() made to a state. Use [Result.At] to select another batch.
func Changes[K comparable, V any](r *Result, name string) map[K]Change[V] {
	r.t.Helper()
	now, was := State[K, V](r, name), map[K]V{}
	if before := r.At(max(r.Txid(), 1) - 1); before.has(name) {
		was = State[K, V](before, name)
	}
	all := map[K]Change[V]{}
	for k, v := range now { // order: the result is a map
		w, ok := was[k]
		switch {
		case !ok:
			all[k] = Change[V]{Now: &v}
		case !reflect.DeepEqual(v, w):
			all[k] = Change[V]{&w, &v}
		}
	}
	for k, w := range was { // order: the result is a map
		if _, ok := now[k]; !ok {
			all[k] = Change[V]{Was: &w}
		}
	}
	return all
}

// world is a pipeline with its input.
type world struct {
	plan   *plan.Plan
	script *scripted.Script
}

func newWorld(p *engine.Pipeline, in []Input) (*world, error) {
	pl, err := p.Plan()
	if err != nil {
		return nil, err
	}
	w := &world{plan: pl}
	isCSV := map[string]bool{}
	for _, s := range pl.Sources {
		isCSV[s.ID] = s.Framing == emitter.CSV
	}
	fields := map[string][]string{}
	var steps []scripted.Step
	for i, values := range in {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if err := readInput(&step, pl, key, values[key], isCSV, fields); err != nil {
				return nil, fmt.Errorf("input %d: %w", i, err)
			}
		}
		steps = append(steps, step)
	}
	w.script, err = scripted.NewScript(pl, "enginetest", fields, steps)
	return w, err
}

// planner returns a function that builds the pipeline again, for another run on the same input.
func (w *world) planner(build func() *engine.Pipeline) scripted.Build {
	return func() (*plan.Plan, error) {
		pl, err := build().Plan()
		if err != nil {
			return nil, err
		}
		return w.script.Plan(pl), nil
	}
}

// readInput adds one key of an Input to a step.
func readInput(step *scripted.Step, pl *plan.Plan, key string, values []string, isCSV map[string]bool, fields map[string][]string) (err error) {
	switch key {
	case clockKey:
		step.Clock, err = time.Parse(time.RFC3339Nano, values[0])
		return err
	case idleKey:
		step.Idle = values
		return nil
	case watermarkKey:
		step.Watermark, err = time.Parse(time.RFC3339Nano, values[0])
		return err
	}
	p, err := scripted.ParsePartition(pl, key)
	if err != nil {
		return err
	}
	if isCSV[p.Source] && fields[p.Source] == nil && p.Number == 0 && len(values) > 0 {
		if fields[p.Source], err = csv.NewReader(strings.NewReader(values[0])).Read(); err != nil {
			return fmt.Errorf("header of %s: %w", p.Source, err)
		}
		values = values[1:]
	}
	var records []batch.Record
	for _, v := range values {
		r, err := recordOf(v)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		records = append(records, r)
	}
	step.Records[p] = records
	return nil
}
