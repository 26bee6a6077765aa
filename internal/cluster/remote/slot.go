package remote

import (
	"cmp"
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/state"
)

// Worker is what the slots of one process share: sources, static tables, buffers and the limit on parallelism.
type Worker struct {
	cfg      WorkerConfig
	variants variants
	received pool.List[*plan.Deltas]
	buffers  pool.Usage
	memory   *spill.Pool  // nil without a limit
	moving   pool.Permits // see slotRun.move

	opening pool.Permits // held while readers is read or filled
	readers []emitter.Emitter

	loading pool.Permits            // held while tables is read or filled
	tables  []*compute.TableVersion // the latest version of each static table that a batch has used
}

// WorkerConfig configures a Worker.
type WorkerConfig struct {
	Plan   *plan.Plan
	Stages compute.Config // without a store, which each slot has for itself
	Logger hclog.Logger
	// Monitor lists the steps while they execute. It may be nil.
	Monitor *monitor.Monitor
	// Spill limits what the batches in flight hold on this worker, and NewSpillFile creates the files for the rest.
	Spill        spill.Limits
	NewSpillFile func() (spill.File, error)
	// NewEmitter returns an emitter of a source that is not open yet.
	NewEmitter func(*plan.Source) (emitter.Emitter, error)
	// AskTable passes a request to the master's Dispatcher.ServeTable.
	AskTable func(ctx context.Context, request []byte) ([]byte, error)
}

// NewWorker returns a worker. It opens a source when the first range of it is read.
func NewWorker(cfg WorkerConfig) *Worker {
	return &Worker{
		cfg: cfg, memory: spill.NewPool(cfg.Spill, cfg.Stages.Procs, cfg.NewSpillFile), moving: make(pool.Permits, cfg.Stages.Procs),
		opening: make(pool.Permits, 1), readers: make([]emitter.Emitter, len(cfg.Plan.Sources)),
		loading: make(pool.Permits, 1), tables: make([]*compute.TableVersion, len(cfg.Plan.Statics)),
	}
}

// read is a compute.RangeReader.
func (w *Worker) read(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error {
	em, err := w.reader(ctx, source)
	if err != nil {
		return err
	}
	return em.Read(ctx, r, yield)
}

func (w *Worker) reader(ctx context.Context, source int) (emitter.Emitter, error) {
	if err := w.opening.Acquire(ctx); err != nil {
		return nil, err
	}
	defer w.opening.Release()
	if em := w.readers[source]; em != nil {
		return em, nil
	}
	em, err := w.cfg.NewEmitter(w.cfg.Plan.Sources[source])
	if err != nil {
		return nil, err
	}
	d, err := Distributed(em)
	if err == nil {
		err = d.OpenReader(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, em.Close(ctx))
	}
	w.readers[source] = em
	return em, nil
}

// Close closes the sources. No step may be executing.
func (w *Worker) Close(ctx context.Context) error {
	var errs []error
	for _, em := range w.readers {
		if em != nil {
			errs = append(errs, em.Close(ctx))
		}
	}
	return errors.Join(errs...)
}

// Slot executes the master's calls on one slot's store. Its methods follow the actions of a protocol.Slot and are for
// one goroutine. The functions that Step returns may run concurrently with them.
type Slot struct {
	// Targets must be set before a step of the kind protocol.Offer.
	Targets *deliver.Slot

	db      compute.Store
	current variant // the plan variant in use, whose stages read db
	worker  *Worker
	number  int
	runs    map[protocol.Run]*slotRun
	wakes   compute.Wakes // the timer hints of the store
}

// Slot returns the executor of a slot whose rows are in db.
func (w *Worker) Slot(number int, db compute.Store) *Slot {
	return &Slot{db: db, worker: w, number: number, runs: map[protocol.Run]*slotRun{}}
}

// StepFunc executes a call. It returns the body of the reply, and a frame or nil for each slot. These can be read
// until the run is released.
type StepFunc func(ctx context.Context) (reply *spill.Blocks, frames []*spill.Blocks, err error)

// Step returns the function that executes a call.
func (s *Slot) Step(x protocol.Execute) StepFunc {
	r := s.runs[x.Call.Run]
	if r == nil {
		if err := s.follow(x.Call.Body); err != nil {
			return func(context.Context) (*spill.Blocks, []*spill.Blocks, error) { return nil, nil, err }
		}
		r = newSlotRun(s, x.Call.Run)
		s.runs[x.Call.Run] = r
	}
	if x.Call.Kind != protocol.Read {
		var earlier []*compute.Share
		for _, run := range x.Over {
			invariant.Check(!s.Spilled(run), "a step reads through write sets that are on disk")
			earlier = append(earlier, s.runs[run].share)
		}
		r.share.Follow(s.wakes, earlier)
	}
	return func(ctx context.Context) (reply *spill.Blocks, frames []*spill.Blocks, err error) {
		work := &monitor.Work{Plan: r.plan, Txid: x.Call.Ref.Txid, Slot: s.number}
		ctx = s.worker.cfg.Monitor.Begin(ctx, work)
		defer s.worker.cfg.Monitor.End(work)
		// Sorts and merges on disk have no meter. They end at their next block once the space has failed.
		stop := context.AfterFunc(ctx, func() { r.space.Cancel(context.Cause(ctx)) })
		compute.RefuseGoexit(func() { reply, frames, err = r.execute(ctx, x) })
		if !stop() {
			return nil, nil, context.Cause(ctx)
		}
		if err = cmp.Or(r.space.Err(), err); err != nil { // the space's error may have caused err
			return nil, nil, err
		}
		return reply, frames, nil
	}
}

// Sets returns the write sets of a run that has executed its Prepare. They are valid until Release.
func (s *Slot) Sets(run protocol.Run) []*state.WriteSet { return s.runs[run].sets }

// Applied notes that the store holds a run's write sets. run is zero if they came from the journal.
func (s *Slot) Applied(run protocol.Run) {
	s.wakes = nil
	if run != (protocol.Run{}) {
		s.wakes = s.runs[run].leaves
	}
}

// Release recycles the buffers of a run.
func (s *Slot) Release(run protocol.Run) {
	r := s.runs[run]
	if r == nil {
		return
	}
	delete(s.runs, run)
	s.worker.recycle(r)
	r.space.Close()
}

// Close gives up the runs that have not been released. No step may be executing. s may be nil.
func (s *Slot) Close() {
	if s == nil {
		return
	}
	for _, r := range s.runs { // order: each run by itself
		r.space.Close()
	}
	clear(s.runs)
}
