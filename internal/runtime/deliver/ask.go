package deliver

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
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
	expected, err := LoadExpected(ctx, p, db)
	if err != nil {
		return nil, err
	}
	var asked []Asked
	for i := range p.Sinks {
		asked = append(asked, expected.Ask(ctx, i, log))
	}
	for _, o := range p.ExternalStates {
		a := Asked{Sink: compute.OutsideName(o.Schema.Name), State: o.Schema.Name}
		a.Progress, a.Err = askTable(ctx, o, db, &expected.snap, log)
		asked = append(asked, a)
	}
	return asked, nil
}
