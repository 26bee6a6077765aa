package spectest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// run holds the state of one running test.
type run struct {
	p      *spec.Pipeline
	test   *spec.Test
	plan   *plan.Plan
	script *scripted.Script
	tables map[string]func(plan.Env) (emitter.Emitter, error)
	fails  bool // the last batch is expected to fail
	// outputs holds the records that each batch produced for each sink.
	outputs scripted.Outputs
	answers *query.Answers // reads the states and the streams
}

func newRun(p *spec.Pipeline, test *spec.Test) (*run, error) {
	r := &run{p: p, test: test, tables: map[string]func(plan.Env) (emitter.Emitter, error){}, outputs: scripted.Outputs{}}
	pl, err := p.Plan()
	if err != nil {
		return nil, err
	}
	r.plan = pl
	for name, rows := range test.Tables { // order: the tables are independent
		shape, ok := p.TableShape(name)
		if !ok {
			return nil, test.ProblemAt(nil, "", "tables: the pipeline has no static table %s", name)
		}
		w := &writer{test: test, what: "table " + name, shape: shape}
		w.addColumns(rows)
		var records []batch.Record
		for _, row := range rows {
			rec, err := w.record(row)
			if err != nil {
				return nil, err
			}
			records = append(records, rec)
		}
		r.tables[name] = scripted.OpenTable(name, w.columns(), records)
	}
	if r.script, err = r.newScript(); err != nil {
		return nil, err
	}
	if err := r.checkStates(); err != nil {
		return nil, err
	}
	return r, r.checkCalls()
}

// newScript converts the test's batches to a script of encoded records.
func (r *run) newScript() (*scripted.Script, error) {
	writers := map[string]*writer{}
	place := func(text string) (p batch.Partition, w *writer, err error) {
		if p, err = scripted.ParsePartition(r.plan, text); err != nil {
			return p, nil, r.test.ProblemAt(nil, "", "records: %v", err)
		}
		w = writers[p.Source]
		if w == nil {
			shape, _ := r.p.SourceShape(p.Source)
			w = &writer{test: r.test, what: "source " + p.Source, shape: shape}
			writers[p.Source] = w
		}
		return p, w, nil
	}
	for _, b := range r.test.Batches {
		for _, key := range b.RecordKeys {
			_, w, err := place(key)
			if err != nil {
				return nil, err
			}
			w.addColumns(b.Records[key])
		}
		r.fails = b.Expect.Error != nil
	}
	var steps []scripted.Step
	for _, b := range r.test.Batches {
		step := scripted.Step{Clock: b.Clock, Watermark: b.Watermark, Idle: b.Idle, Records: map[batch.Partition][]batch.Record{}}
		for _, key := range b.RecordKeys {
			p, w, err := place(key)
			if err != nil {
				return nil, err
			}
			for _, l := range b.Records[key] {
				rec, err := w.record(l)
				if err != nil {
					return nil, err
				}
				step.Records[p] = append(step.Records[p], rec)
			}
		}
		steps = append(steps, step)
	}
	fields := map[string][]string{}
	for id, w := range writers { // order: the sources are independent
		fields[id] = w.columns()
	}
	script, err := scripted.NewScript(r.plan, r.test.Name, fields, steps)
	if err != nil {
		return nil, r.test.ProblemAt(nil, "", "%v", err)
	}
	return script, nil
}

// build returns a new plan of the pipeline that uses the test's static tables and times.
func (r *run) build() (*plan.Plan, error) {
	pl, err := r.p.Plan()
	if err != nil {
		return nil, err
	}
	for i, s := range pl.Statics {
		if open := r.tables[s.Name]; open != nil {
			with := *s
			with.Open = open
			pl.Statics[i] = &with
		}
	}
	return r.script.Plan(pl), nil
}

func (r *run) verify(ctx context.Context) ([]string, error) {
	difference, err := r.script.Input().Verify(ctx, r.build, scripted.Options{})
	if difference == "" {
		return nil, err
	}
	return []string{difference}, err
}

// run runs the batches, and adds each unmet expectation to out.Failures.
func (r *run) run(ctx context.Context, out *Outcome) (err error) {
	pl, err := r.build()
	if err != nil {
		return err
	}
	db, err := scripted.OpenMemory(ctx, pl)
	if err != nil {
		return err
	}
	var snaps []*pebblestate.Snapshot
	var clocks []time.Time
	defer func() {
		for _, s := range snaps {
			cerr := s.Close()
			if err == nil {
				err = cerr
			}
		}
		cerr := db.Close()
		if err == nil {
			err = cerr
		}
	}()
	var snapErr error
	stopped := r.script.Input().Run(ctx, pl, db, scripted.Circumstances{Pending: 2, OnOutput: r.outputs.Add, OnCommit: func(e *txstate.Entry) {
		snap, err := db.Snapshot()
		if err != nil {
			snapErr = err
			return
		}
		snaps = append(snaps, snap)
		clocks = append(clocks, e.Time)
		out.Records += e.Counts.Read
	}})
	if snapErr != nil {
		return snapErr
	}
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	out.Batches = len(snaps)
	r.answers = query.NewAnswers(pl)
	for i, snap := range snaps {
		failures, err := r.compare(ctx, batch.Txid(i+1), snap)
		if err != nil {
			return err
		}
		out.Failures = append(out.Failures, failures...)
		if failures, err = r.ask(ctx, r.answers, snap, clocks[i]); err != nil {
			return err
		}
		out.Failures = append(out.Failures, failures...)
	}
	if f := r.compareStop(len(snaps), stopped); f != "" {
		out.Failures = append(out.Failures, f)
	}
	return nil
}

// compareStop checks that the pipeline stopped with an error if, and only if, the test expects that. committed is the
// number of committed batches, and err is the run's error. It returns a failure message, or "".
func (r *run) compareStop(committed int, err error) string {
	n := len(r.test.Batches)
	want := r.test.Batches[n-1].Expect.Error
	switch {
	case err == nil && want == nil:
		return ""
	case err == nil:
		return fmt.Sprintf("%s: batch %d has committed; it was expected to stop with %q", r.test.PlaceOf(want), n, want.Text)
	case want == nil || committed < n-1:
		return fmt.Sprintf("%s: batch %d stopped the pipeline: %v", r.test.Place, committed+1, err)
	case !strings.Contains(err.Error(), want.Text):
		return fmt.Sprintf("%s: batch %d stopped the pipeline, but not with %q: %v", r.test.PlaceOf(want), n, want.Text, err)
	}
	return ""
}

// states returns the names of the states and streams that a test can check.
func (r *run) states() []string {
	var all []string
	for _, e := range r.plan.Exchanges {
		for _, st := range []*plan.State{e.OwnState(), e.OutputState()} {
			if st != nil && !slices.Contains(all, st.Schema.Name) {
				all = append(all, st.Schema.Name)
			}
		}
	}
	for _, p := range r.plan.Persists {
		all = append(all, p.Schema.Name)
	}
	if r.plan.Streams == nil {
		return all
	}
	for _, s := range r.plan.Streams() {
		all = append(all, s.Schema.Name)
	}
	return all
}

// checkStates returns an error if the test expects rows of an unknown state or sink.
func (r *run) checkStates() error {
	have := r.states()
	for _, b := range r.test.Batches {
		for _, name := range b.Expect.Names {
			if !slices.Contains(have, name) {
				return r.test.ProblemAt(b.Expect.States[name], "it keeps "+strings.Join(have, ", "), "the pipeline keeps no state %s", name)
			}
		}
		for _, name := range b.Expect.Outputs {
			if !slices.ContainsFunc(r.plan.Sinks, func(s *plan.Sink) bool { return s.Name == name }) {
				return r.test.ProblemAt(b.Expect.Sinks[name], "", "the pipeline has no sink %s", name)
			}
		}
	}
	return nil
}
