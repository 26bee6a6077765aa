package fill

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Operators computes the states of a plan from a plan.RowFiller or a plan.FillPlanner.
type Operators struct {
	feeder    *feeder
	plan      *plan.Plan
	subject   string
	clocks    map[string]int64
	followers []*follower             // one for each store
	scans     atomic.Pointer[[]*scan] // set during a load
	inPieces  bool                    // the first round cannot be a load
	started   bool                    // a round has begun
	at        time.Time               // of the last round
}

// NewOperators returns the step for a plan. inputOf locates the state of each of its sources. subject names what is
// filled in progress messages. The step modifies the plan.
func NewOperators(ctx context.Context, env *Env, p *plan.Plan, subject string, inputOf func(state string) Input) (_ *Operators, err error) {
	o := &Operators{plan: p, subject: subject, clocks: map[string]int64{}}
	readScansInStages(p, &o.scans)
	if o.feeder, err = newFeeder(ctx, env, p, o.clocks); err != nil {
		return nil, err
	}
	o.follow(inputOf)
	return o, nil
}

// follow adds an input for each source of the plan. They are read after those that have been added before.
func (o *Operators) follow(inputOf func(state string) Input) {
	var followers []*follower
	for _, s := range o.plan.Sources {
		if o.plan.Skipped[s.Results.Name] { // its rows are out of date, and all that read them are skipped too
			continue
		}
		in := inputOf(s.Results.Rows().Schema.Name)
		in.results = s.Results
		o.inPieces = o.inPieces || in.Windows != nil || in.Omitted != nil || in.retracts
		if i := slices.IndexFunc(followers, func(f *follower) bool { return f.inputs[0].Store == in.Store }); i >= 0 {
			followers[i].inputs = append(followers[i].inputs, in)
		} else {
			followers = append(followers, newFollower(in))
		}
	}
	o.followers = append(o.followers, followers...)
}

// CloseWindows closes the windows that the given watermarks have passed, by the names of their states.
func (o *Operators) CloseWindows(ctx context.Context, watermarks map[string]int64) error {
	maps.Copy(o.clocks, watermarks)
	return o.feeder.run(ctx, o.at, true, func(func() error) error { return nil })
}

// Store returns the staged store that has the results.
func (o *Operators) Store() *pebblestate.DB { return o.feeder.db }

// HasRejected reports whether a policy has left out a failing row.
func (o *Operators) HasRejected() bool { return o.feeder.rejected > 0 }

// Close closes the staged store.
func (o *Operators) Close() error {
	for _, f := range o.followers {
		f.close()
	}
	return o.feeder.close()
}

// Round brings the results up to date. at is the timestamp of its batches, and clocks has the time of each operator that
// follows the clock, by the name of its state. Neither may go back.
func (o *Operators) Round(ctx context.Context, at time.Time, clocks map[string]int64) error {
	maps.Copy(o.clocks, clocks)
	for _, f := range o.followers {
		defer f.end()
		if err := f.begin(); err != nil {
			return err
		}
	}
	first := !o.started
	o.started = true
	o.at = at
	o.feeder.meter = nil
	if first {
		m, err := o.newMeter(ctx)
		if err != nil {
			return err
		}
		if gainsFromLoad(o.plan) && !o.inPieces && !o.feeder.env.Cautious {
			if err := o.load(ctx, at, *m); !errors.Is(err, errNeedsPieces) {
				return err
			}
			o.feeder.env.warnOfPieces("filling " + o.subject + " starts again")
		}
		o.feeder.meter = m
	}
	// A batch without records still creates the rows of totals, and fires timers.
	return o.feeder.run(ctx, at, first || len(clocks) > 0, func(mayCut func() error) error {
		for _, f := range o.followers {
			for i := range f.inputs {
				if first {
					o.feeder.probe()
				}
				if err := f.read(ctx, i, o.adder(&f.inputs[i], mayCut)); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (o *Operators) newMeter(ctx context.Context) (*meter, error) {
	m := &meter{report: o.feeder.env.Progress, subject: o.subject}
	for _, f := range o.followers {
		for _, in := range f.inputs {
			if err := m.expect(ctx, f.is, in.State); err != nil {
				return nil, err
			}
		}
	}
	m.show()
	return m, nil
}

// sourceOf returns the index of an input among the plan's sources.
func (o *Operators) sourceOf(in *Input) int {
	return slices.IndexFunc(o.plan.Sources, func(s *plan.Source) bool { return s.Results == in.results })
}

// adder returns the function that adds the changes of an input to the current piece.
func (o *Operators) adder(in *Input, mayCut func() error) takeChange {
	source := o.sourceOf(in)
	retracted, inserted := []byte{plan.ResultRetracted}, []byte{plan.ResultInserted}
	return func(key, was, is []byte) error {
		if in.retracts {
			was, is = is, was
		}
		if was != nil {
			o.feeder.add(source, key, retracted, was)
		}
		if is != nil {
			o.feeder.add(source, key, inserted, is)
		}
		if in.NotesClosed && !in.closedAt(key).IsZero() {
			o.feeder.add(source, key, []byte{plan.ResultClosed}, binary.AppendVarint(nil, in.closedAt(key).UnixNano()))
		}
		return mayCut()
	}
}
