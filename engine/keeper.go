package engine

import (
	"context"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Keeper is a coordination service, such as ZooKeeper, that records the leader's progress and may elect the leader. It
// can also implement doctor.Checker.
type Keeper interface {
	// Describe returns a one-line description of what is stored where, without secrets.
	Describe(pipeline string) string
	// NewRecord returns the mirror that maintains the progress record. It does no I/O. If the mirror is a txstate.Gate,
	// batches commit only while the gate is open.
	NewRecord(pipeline string, env emitter.Env) (txstate.Mirror, error)
	// Locks reports whether there is a lock. NewLock returns that lock, and does no I/O.
	Locks() bool
	NewLock(pipeline string, env emitter.Env) (txstate.Lock, error)
}

// KeptBy records the pipeline's progress in a coordination service, and runs the pipeline under its lock if it has one.
func KeptBy(k Keeper) PipelineOption {
	return func(p *Pipeline) {
		if p.keeper != nil {
			p.errorf("KeptBy is given twice")
		}
		p.keeper = k
	}
}

// ExportRecord overwrites the record in ZooKeeper with the position of a stopped pipeline, even if that moves the
// record backwards. It returns the name of the record and the position. If the pipeline has a lock, ExportRecord
// acquires it first. It writes nothing while another process holds the lock, because that process would conclude from
// the write that a new leader has taken over.
func ExportRecord(
	ctx context.Context, p *Pipeline, db *pebblestate.DB, env emitter.Env,
) (name string, at txstate.Point, err error) {
	pl, err := p.Plan()
	if err != nil {
		return "", txstate.Point{}, err
	}
	return run.ExportRecord(ctx, pl, db, env)
}
