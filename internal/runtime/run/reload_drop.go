package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

// A reload waits for the batches in flight, but one of them may take hours for the very reason that the edit fixes. So
// a reload drops an unrecorded batch that spends its time in a step that the edit changes. The running version then
// begins no further batch, because it would read the same rows again. The new version reads them after the switch.

const (
	// dropAfter is how long a step must have run before its batch is dropped at the switch. During a fill, a batch is
	// dropped only once it is reported as slow, because dropping it stops all other views until the fill ends.
	dropAfter = time.Second
	dropPoll  = 100 * time.Millisecond
)

var (
	errDropped = batch.NewError(batch.Transient, batch.CodePlanChanged, "reload",
		fmt.Errorf("%w by a reload", coordinator.ErrInterrupted), "")
	// errBatchesDropped ends a fill whose copies wait for batches that will not run.
	errBatchesDropped = errors.New("the batches of the running version are dropped")
)

// dropSlowBatches drops the batches that keep a reload to the plan p waiting, until stop is called. If the reload has not
// switched by then, they run again. ctx is that of the reload.
func (s *Supervisor) dropSlowBatches(ctx context.Context, p *plan.Plan) (stop func()) {
	stopped := newEvent()
	var dropping sync.WaitGroup
	dropping.Go(func() {
		for expires(dropPoll, stopped.c) {
			x := s.health.get().term.get().exec
			slow := s.obstacleTo(ctx, p)
			if x == nil || slow == nil || slow.Plan != x.RunningPlan() {
				continue
			}
			if s.reloads.dropped.Swap(x) != x {
				s.log.Warn("the reload drops a slow batch; its input is read again afterwards", "txid", uint64(slow.Txid),
					"busiest_step", monitor.Describe(slow.Plan, slow.Plan.Outline, slow.Usage().Busiest()))
				defer x.Wake()
				defer s.reloads.dropped.CompareAndSwap(x, nil)
			}
			slow.Cancel(errDropped)
			s.store.filling.Load().stopCopying()
		}
	})
	return func() {
		stopped.fire()
		dropping.Wait()
	}
}

// obstacleTo returns the batch that a reload to the plan p should drop now, or nil.
func (s *Supervisor) obstacleTo(ctx context.Context, p *plan.Plan) *monitor.Work {
	switching, slow := isClosed(s.reloads.signal()), s.slowBatch()
	// A reload that has been cancelled keeps the next one waiting until the term has taken its request.
	cancelled := switching && ctx.Err() != nil
	for _, w := range s.monitor.Running() {
		progress := w.Usage()
		if w.Fill || w.Recorded || len(progress) == 0 {
			continue
		}
		isLong := switching && progress.Busiest().Worked >= dropAfter || slow != nil && slow.working == w.Txid
		if isLong && (cancelled || editShortens(w.Plan, p, progress)) {
			return w
		}
	}
	return nil
}

// editShortens reports whether an edit reaches the busiest step of a batch, or a long one that is running. In a first load,
// a step that runs away can take minutes to become the busiest.
func editShortens(was, is *plan.Plan, progress monitor.Progress) bool {
	if current := progress.Current(); current.Worked >= dropAfter && editReaches(was, is, current.Stage) {
		return true
	}
	return editReaches(was, is, progress.Busiest().Stage)
}
