// Package backlog checks that the results of a test depend neither on where its batches end nor on which source is read
// first. It runs the test's records again under other schedules, and compares what a user can see at the end of each
// run. It serves enginetest.Backlog and the command test.
package backlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// ErrUntimely is returned for a test whose own batches reject a row because of its event time.
var ErrUntimely = errors.New("the test has late or future rows, and which rows those are depends on the batches")

// Test is a pipeline with its input.
type Test struct {
	Script *scripted.Script
	Build  scripted.Build
	// Watched names the states of enginetest.Watch. They are compared as the streams that they record.
	Watched []string
	// SinkValue, if it is set, converts the value of a sink's record to JSON.
	SinkValue func(sink string, value []byte) ([]byte, error)
}

// Check describes the first schedule whose results differ from those of the test's own batches, with the first
// differing key of each state and sink. It returns "" if there is none.
func (t *Test) Check(ctx context.Context) (string, error) {
	written := t.Script.Steps()
	if len(written) == 0 {
		return "", errors.New("the test has no batches")
	}
	end := ending{clock: written[len(written)-1].Clock}
	want, err := t.run(ctx, written, end)
	switch {
	case err != nil:
		return "", err
	case want.stopped != nil:
		return "", want.stopped
	case want.untimely:
		return "", ErrUntimely
	}
	end.watermarks = want.watermarks
	for _, s := range schedulesOf(written) {
		got, err := t.run(ctx, s.steps, end)
		if err != nil {
			return "", fmt.Errorf("%s: %w", s.name, err)
		}
		if got.stopped != nil {
			return fmt.Sprintf("%s, the pipeline stops: %v", s.name, got.stopped), nil
		}
		if lines := want.results.diff(got.results); lines != nil {
			const format = "%s, the results differ from those of the test's batches:\n  %s"
			return fmt.Sprintf(format, s.name, strings.Join(lines, "\n  ")), nil
		}
	}
	return "", nil
}

// ending holds the clocks at which all runs are compared.
type ending struct {
	clock      time.Time
	watermarks []txstate.Watermark
}

// input returns the batches of some steps, and two more without records. The first of those raises the watermarks, and
// the second releases what has waited for them.
func (t *Test) input(pl *plan.Plan, steps []scripted.Step, end ending) (*scripted.Input, error) {
	empty := scripted.Step{Clock: end.clock}
	script, err := t.Script.WithSteps(pl, append(slices.Clip(steps), empty, empty))
	if err != nil {
		return nil, err
	}
	raising := &script.Input().Batches[len(steps)]
	for _, w := range end.watermarks {
		raising.Drain = append(raising.Drain, batch.Advance{Source: w.Source, Time: w.Time})
	}
	return script.Input(), nil
}

// outcome is the end of one run.
type outcome struct {
	stopped    error // why the pipeline has stopped early; nil if it has not
	untimely   bool  // a row was rejected because of its event time
	watermarks []txstate.Watermark
	results    results
}

func (o *outcome) committed(e *txstate.Entry) {
	o.untimely = o.untimely || e.Counts.Late+e.Counts.Future > 0
	o.watermarks = slices.Clone(e.Watermarks)
}

// run runs some steps on an empty store.
func (t *Test) run(ctx context.Context, steps []scripted.Step, end ending) (_ *outcome, err error) {
	pl, err := t.Build()
	if err != nil {
		return nil, err
	}
	in, err := t.input(pl, steps, end)
	if err != nil {
		return nil, err
	}
	db, err := scripted.OpenMemory(ctx, pl)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	o := &outcome{results: results{}}
	outputs := scripted.Outputs{}
	o.stopped = in.Run(ctx, pl, db, scripted.Circumstances{Pending: 2, OnOutput: outputs.Add, OnCommit: o.committed})
	if o.stopped != nil {
		return o, context.Cause(ctx)
	}
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	r := reader{test: t, plan: pl, snap: snap, outputs: outputs, results: o.results}
	return o, r.readAll(ctx)
}
