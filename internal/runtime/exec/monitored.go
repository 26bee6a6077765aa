package exec

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

// RunningPlan returns the plan as it was compiled for the store. The stages of a monitor.Work refer to it.
func (x *Executor) RunningPlan() *plan.Plan { return x.plan }

// processMonitored is process for a batch that the monitor can examine and cancel.
func (x *Executor) processMonitored(ctx context.Context, f *flight) error {
	if f.work == nil {
		f.work = &monitor.Work{Plan: x.plan, Txid: f.job.Txid, Recorded: f.fixed}
		ctx = x.cfg.Monitor.Begin(ctx, f.work)
		defer x.cfg.Monitor.End(f.work)
		defer x.watchViews(f)()
	}
	// Sorts and merges on disk have no meter. They end at their next block once the space has failed.
	space := f.job.Space
	stop := context.AfterFunc(ctx, func() { space.Cancel(context.Cause(ctx)) })
	err := x.process(ctx, f)
	if !stop() {
		return context.Cause(ctx)
	}
	return err
}
