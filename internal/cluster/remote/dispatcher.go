package remote

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// Cluster is the master's access to the slots. With one, the executor plans, assembles and commits batches as usual,
// but the slots read the ranges, run the exchanges and hold their states.
type Cluster interface {
	// Owners names the worker of each slot, as far as it is known. It only guides the distribution of work.
	Owners() []string
	// Begin starts a run of a batch, on top of the latest run of the previous batch.
	Begin(ref protocol.Ref) Run
	// Memory returns Worker.Memory of the master's process, whose budget the master shares.
	Memory() *spill.Pool
}

// Colocated is a Cluster whose master may own slots, which it reaches without a round trip.
type Colocated interface {
	// LocalSlot returns a slot in the master's process, if there is one. It only guides the distribution of work.
	LocalSlot() (slot int, ok bool)
}

// Run is one computation of a batch on the slots. protocol.Master documents its methods.
type Run interface {
	Call(ctx context.Context, kind protocol.Kind, requests [][]byte) ([]protocol.Reply, error)
	Commit()
	End()
}

// Dispatcher has the slots compute the batches in flight. A single process has a nil Dispatcher, which does nothing.
type Dispatcher struct {
	cluster  Cluster
	plan     *plan.Plan
	program  *compute.Program
	limits   Limits
	heavy    atomic.Bool // the result of isHeavy for the batch that was read last
	sizer    sizer
	byMaster atomic.Uint64 // see LeaveToMaster

	mu   sync.Mutex // guards jobs; a leaf
	jobs map[*batch.Batch]*compute.Job
}

// Limits are the limits on all batches in flight. A batch that may have reached its part of them is not small.
type Limits struct {
	Bytes   int64
	Records int64 // 0 for no limit
	Batches int64 // the most parts that the limits are divided into
}

// NewDispatcher returns the dispatcher for an executor that leads a cluster.
func NewDispatcher(c Cluster, pl *plan.Plan, p *compute.Program, limits Limits) *Dispatcher {
	return &Dispatcher{cluster: c, plan: pl, program: p, limits: limits, jobs: map[*batch.Batch]*compute.Job{}}
}

// Begin starts the run of a planned batch. rangeBytes is the limit under which each of its ranges was planned, or 0 if
// they cannot change.
func (r *Dispatcher) Begin(j *compute.Job, rangeBytes int64) {
	if r == nil {
		return
	}
	run := r.newRun(j, true)
	run.rangeBytes = rangeBytes
	j.Runner = run
	r.mu.Lock()
	defer r.mu.Unlock()
	r.jobs[j.Batch] = j
}

// Again gives the copy of a job a run of its own, which will not commit. The caller calls end afterwards.
func (r *Dispatcher) Again(j *compute.Job) (end func()) {
	if r == nil {
		return func() {}
	}
	run := r.newRun(j, false)
	j.Runner = run
	return run.End
}

// Finish calls Run.Commit or Run.End for a batch, if it has a run.
func (r *Dispatcher) Finish(b *batch.Batch, how func(Run)) {
	if r == nil {
		return
	}
	r.mu.Lock()
	j := r.jobs[b]
	delete(r.jobs, b)
	r.mu.Unlock()
	if j != nil {
		how(j.Runner.(*jobRun))
	}
}

// Spread is the number of processes that each hold a part of a batch, within their own limits. It is 1 if the master or
// one slot may have to hold all of it.
func (r *Dispatcher) Spread() int64 {
	if r == nil || r.plan.Cluster.Uneven || len(r.plan.Sinks)+len(r.plan.ExternalStates) > 0 || r.plan.Ledger.Changes {
		return 1
	}
	return int64(r.workers())
}

// CanUseMoreWorkers reports whether a worker has several slots.
func (r *Dispatcher) CanUseMoreWorkers() bool { return r != nil && r.workers() < r.plan.Cluster.Slots }

func (r *Dispatcher) workers() int {
	return len(slices.Compact(slices.Sorted(slices.Values(r.cluster.Owners()))))
}

// Distributed returns the emitter of a cluster's source.
func Distributed(em emitter.Emitter) (emitter.Distributed, error) {
	d, ok := em.(emitter.Distributed)
	if !ok {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "source "+em.ID(),
			errors.New("only the process that opened it can read it, so it cannot be a source of a cluster"),
			"read from Kafka, or run the pipeline without cluster")
	}
	return d, nil
}

// call runs one step on the slots and returns the bodies of their replies, by slot.
//
// Of several failures it reports a permanent one if there is one, and among those the first by source partition, then
// by slot.
func (r *jobRun) call(ctx context.Context, kind protocol.Kind, requests [][]byte) ([]*spill.Blocks, error) {
	replies, err := r.Call(ctx, kind, requests)
	if err != nil {
		return nil, err
	}
	bodies := make([]*spill.Blocks, len(requests))
	var failures []*batch.Error
	for _, reply := range replies {
		bodies[reply.Slot] = reply.Body
		if reply.Failed {
			body, err := reply.Body.Bytes()
			if err != nil {
				return nil, err
			}
			failures = append(failures, DecodeError(body))
		}
	}
	if failures == nil {
		return bodies, nil
	}
	transient := func(e *batch.Error) int {
		if e.Kind == batch.Permanent {
			return 0
		}
		return 1
	}
	return nil, slices.MinFunc(failures, func(a, b *batch.Error) int {
		return cmp.Or(cmp.Compare(transient(a), transient(b)), a.Partition.Compare(b.Partition))
	})
}

// callAll is call with the same request for every slot.
func (r *jobRun) callAll(ctx context.Context, kind protocol.Kind, request []byte) ([]*spill.Blocks, error) {
	return r.call(ctx, kind, slices.Repeat([][]byte{request}, r.master.plan.Cluster.Slots))
}

// Prepare has the slots make the write sets of a processed batch durable.
func (r *Dispatcher) Prepare(ctx context.Context, res *compute.Result) error {
	if r == nil || res.Job.Runner.(*jobRun).prepared {
		return nil
	}
	run := res.Job.Runner.(*jobRun)
	kind, err := run.lastKind(ctx, res.Tasks)
	if err != nil {
		return err
	}
	replies, err := run.callAll(ctx, kind, appendDrops([]byte{opPrepare}, res.Sets))
	if err != nil || kind != protocol.Offer {
		return err
	}
	return run.takeRefusals(res.Job, replies)
}
