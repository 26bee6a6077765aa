package engine

import (
	"context"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/run"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Keeper is a server outside that is told what the master does, and may say who is the master: ZooKeeper. One that can be checked
// implements doctor.Checker.
type Keeper interface {
	// Describe says in one line what is kept where, without secrets.
	Describe(pipeline string) string
	// NewRecord makes the mirror that keeps the record. It contacts nobody. If what it returns is a txstate.Gate, no batch
	// commits while that doesn't let it pass.
	NewRecord(pipeline string, env emitter.Env) (txstate.Mirror, error)
	// Locks tells whether there is a lock; NewLock makes it, and contacts nobody.
	Locks() bool
	NewLock(pipeline string, env emitter.Env) (txstate.Lock, error)
}

// KeptBy shows the master's record elsewhere, too, or has the pipeline run under a lock.
func KeptBy(k Keeper) PipelineOption {
	return func(p *Pipeline) {
		if p.keeper != nil {
			p.errorf("KeptBy is given twice")
		}
		p.keeper = k
	}
}

// PlanKeeper binds a coordination service to a pipeline.
//
// Deprecated: its signature has a type that only this module can use. Use [KeptBy].
func PlanKeeper(pipeline string, k Keeper) *plan.Keeper { return plan.NewKeeper(pipeline, k) }

// ExportRecord overwrites the record in ZooKeeper with the position of a stopped pipeline, even if that moves the record
// backwards. It returns the name of the record and the position. If the pipeline has a lock, ExportRecord holds it, and
// writes nothing while another process does: that process would take the write for its successor's.
func ExportRecord(
	ctx context.Context, p *Pipeline, db *pebblestate.DB, env emitter.Env,
) (name string, at txstate.Point, err error) {
	pl, err := p.Plan()
	if err != nil {
		return "", txstate.Point{}, err
	}
	return run.ExportRecord(ctx, pl, db, env)
}
