package deliver

import (
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
)

// Asked is the progress that a target reports, and whether it fits a store.
type Asked struct {
	Sink     string
	State    string // the name of the external state; empty for a sink
	Progress sink.Progress
	Err      error // why a run of the store would be refused, or why the target could not be asked
}

// Refused reports whether a run of the store would be refused because of what the target holds.
func (a *Asked) Refused() bool {
	switch batch.CodeOf(a.Err) {
	case batch.CodeSinkAhead, batch.CodeSinkBehind, batch.CodeSinkDiffers:
		return true
	}
	return false
}

// AskSinks compares the progress of a pipeline's sinks and external state tables with the store of the stopped
// pipeline. It claims nothing and changes nothing.
func AskSinks(ctx context.Context, p *plan.Plan, db *pebblestate.DB, log hclog.Logger) ([]Asked, error) {
	all, err := compute.LoadGiven(ctx, p, db)
	if err != nil {
		return nil, err
	}
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return nil, err
	}
	histories, err := definition.SinkHistories(ctx, db)
	if err != nil {
		return nil, err
	}
	asked := make([]Asked, len(all))
	for i, s := range p.Sinks {
		asked[i].Sink = s.Name
		t := target{name: s.Name, divisible: s.Division != nil}
		if t.Sink, err = s.Open(plan.Env{Logger: log.With("sink", s.Name)}); err != nil {
			asked[i].Err = sinkError(s.Name, err)
			continue
		}
		t.recall(all[i], snap.Epoch)
		t.inherit(all[i], histories[s.Name])
		reached, err := t.Progress(ctx)
		if err = errors.Join(err, t.Close(ctx)); err != nil {
			asked[i].Err = sinkError(s.Name, err)
			continue
		}
		t.found(reached)
		asked[i].Progress, asked[i].Err = reached, t.agrees(all[i], &snap, generationOf(db))
	}
	for _, o := range p.ExternalStates {
		a := Asked{Sink: compute.OutsideName(o.Schema.Name), State: o.Schema.Name}
		a.Progress, a.Err = askTable(ctx, o, db, &snap, log)
		asked = append(asked, a)
	}
	return asked, nil
}
