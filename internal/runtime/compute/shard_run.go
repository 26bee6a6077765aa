package compute

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/plan"
)

// shardRun divides the shards of one exchange in one batch among goroutines.
type shardRun struct {
	stages *Stages
	pools  *pools
	in     *shardInput
	shards []shardOutput
	at     func(int) int // see Stages.schedule
	next   atomic.Int64  // the next unclaimed position in the schedule
	claim  int           // see Stages.claimSize
	failed *firstFailure

	// Only the calling goroutine uses these.
	stint   stint
	reserve int // how many further goroutines may still start
	helpers sync.WaitGroup
	helping []*shardWorker // the workers of those goroutines
}

// runShards runs the given shards, in parallel unless they are small, and fills in their outputs. If several fail, it
// reports the first.
func (s *Stages) runShards(ctx context.Context, in *shardInput, shards []shardOutput) error {
	r := &shardRun{stages: s, pools: s.pools(), in: in, shards: shards, at: s.schedule(len(shards)), failed: newFirstFailure()}
	r.claim = s.claimSize(in, len(shards))
	r.reserve = min(s.cfg.Procs, len(shards), cmp.Or(in.exchange.Parallel, s.cfg.Procs)) - 1
	own, bytes := &r.pools.exchanges[in.Number], deltaBytes(in.deltas)
	if r.reserve > 0 {
		r.stint = own.pace.begin(s.cfg.Now, bytes <= aloneBytes && len(in.Closing) == 0 && in.closed == nil)
		defer r.stint.end()
	}
	w := r.takeWorker(&own.workers)
	r.work(ctx, w, true)
	r.helpers.Wait()
	if err := r.failed.Err(); err != nil || in.job.Space.Written() > 0 {
		return err
	}
	if !r.reserveIdle(w, bytes+w.load, s.keptLoad(in.job.Space)) {
		return nil
	}
	own.workers.Put(w)
	// One idle worker serves most small batches, and one for each goroutine would multiply their memory.
	if len(r.helping) == 0 || own.helped.Add(1) < oftenHelped {
		return nil
	}
	for _, helper := range r.helping {
		if r.reserveIdle(helper, max(bytes+helper.load, minHelperLoad), 0) {
			own.helpers.Put(helper)
		}
	}
	return nil
}

// takeWorker returns an idle worker, or a new one.
func (r *shardRun) takeWorker(idle *pool.List[*shardWorker]) *shardWorker {
	w, ok := idle.Get()
	if !ok {
		return new(shardWorker)
	}
	r.pools.borrowed.Add(-int64(w.borrowed))
	return w
}

// reserveIdle reports whether a worker may be kept after a load. A few stages of a large plan do most of its work, and
// take longest to build. They borrow what exceeds their own share from a common reserve.
func (r *shardRun) reserveIdle(w *shardWorker, load, share int) bool {
	if load > maxKeptLoad {
		return false
	}
	space := r.in.job.Space
	w.borrowed = max(w.borrowed, load-share) // buffers do not shrink
	if w.borrowed == 0 || r.pools.borrowed.Add(int64(w.borrowed)) <= int64(reserveLoad(space)) {
		return true
	}
	r.pools.borrowed.Add(-int64(w.borrowed))
	return false
}

// deltaBytes returns the size of deltas, of which any may be nil.
func deltaBytes(all []*plan.Deltas) (n int) {
	for _, d := range all {
		if d != nil {
			n += int(d.Bytes())
		}
	}
	return n
}

// startHelpers starts the further goroutines, unless the work is still small or runs before its turn.
func (r *shardRun) startHelpers(ctx context.Context) {
	if r.reserve <= 0 || r.stint.staysAlone() || r.in.job.early.awaitsTurn() {
		return
	}
	for range min(r.reserve, len(r.shards)-int(r.next.Load())) {
		w := r.takeWorker(&r.pools.exchanges[r.in.Number].helpers)
		r.helping = append(r.helping, w)
		r.helpers.Go(func() { RefuseGoexit(func() { r.work(ctx, w, false) }) })
	}
	r.reserve = 0
}

// work runs shards until none is left. leads is true in the goroutine that called runShards.
func (r *shardRun) work(ctx context.Context, w *shardWorker, leads bool) {
	s := r.stages
	if err := s.shardSlots.Acquire(ctx); err != nil {
		r.failed.Note(len(r.shards), err)
		return
	}
	defer s.shardSlots.Release()
	w.begin(ctx, s, r.pools, r.in)
	defer w.close()
	err := w.meter.Run(ctx, len(s.plan.Sources)+r.in.Number, r.in.job.Space, func() error {
		r.runClaims(ctx, w, leads)
		return nil
	})
	if err != nil {
		r.failed.Note(len(r.shards), err)
	}
}

// runClaims claims shards and runs them, and notes their failures.
func (r *shardRun) runClaims(ctx context.Context, w *shardWorker, leads bool) {
	s := r.stages
	var began time.Time
	if !leads {
		began = s.cfg.Now()
	}
	// Shards are taken in order, so when one fails, all before it have been taken and run to their end.
	for k, end := r.take(); k < end; {
		i := r.at(k)
		if !r.failed.Matters(i) {
			return
		}
		if leads {
			r.startHelpers(ctx)
		}
		err := r.runShard(ctx, w, &r.shards[i])
		following := k + 1
		k = following
		if k == end && err == nil {
			k, end = r.take()
		}
		continues := k == following && k < end
		if err == nil && w.inTask && !continues {
			err = w.endTask(&r.shards[i])
			err = cmp.Or(r.in.job.Space.Err(), err)
		}
		if err != nil {
			r.failed.Note(i, err)
			return
		}
		if !leads && k >= end {
			r.shards[i].helped = s.cfg.Now().Sub(began)
		}
	}
	w.finish(r.pools)
}

// take claims the next positions in the schedule. There are none if from is not less than to.
func (r *shardRun) take() (from, to int) {
	to = int(r.next.Add(int64(r.claim)))
	return to - r.claim, min(to, len(r.shards))
}

func (r *shardRun) runShard(ctx context.Context, w *shardWorker, out *shardOutput) error {
	err := w.runShard(ctx, out)
	if err = cmp.Or(r.in.job.Space.Err(), err); err != nil {
		return err
	}
	r.stages.assertHomes(r.in.exchange, out)
	return context.Cause(ctx)
}
