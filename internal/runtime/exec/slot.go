package exec

import (
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Worker is what the slots of one process share: sources, static tables, buffers and the limit on parallelism.
type Worker struct {
	stages   *stages // the template for those of the slots
	homes    map[string]func(key []byte) int
	askTable func(ctx context.Context, request []byte) ([]byte, error)
	received pool[*plan.Deltas]
	buffers  bufferUse

	opening slots // held while readers is read or filled
	readers []emitter.Emitter

	loading slots      // held while tables is read or filled
	tables  []*content // the latest version of each that a batch has used
}

// WorkerConfig configures a Worker.
type WorkerConfig struct {
	Config // only Plan, Shards, Logger, Now, Procs, Notices, Fetched and Sources are used
	// AskTable passes a request to the master's Executor.ServeTable.
	AskTable func(ctx context.Context, request []byte) ([]byte, error)
}

// NewWorker returns a worker. It opens a source when the first range of it is read.
func NewWorker(cfg WorkerConfig) *Worker {
	if cfg.Procs <= 0 {
		cfg.Procs = runtime.GOMAXPROCS(0)
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	w := &Worker{
		homes: Homes(cfg.Plan, cfg.Shards), askTable: cfg.AskTable,
		opening: make(slots, 1), readers: make([]emitter.Emitter, len(cfg.Plan.Sources)),
		loading: make(slots, 1), tables: make([]*content, len(cfg.Plan.Statics)),
	}
	w.stages = newStages(&env{program: newProgram(cfg.Plan, cfg.Shards), cfg: cfg.Config, log: cfg.Logger}, w, nil, cfg.Procs)
	return w
}

// read implements rangeReader.
func (w *Worker) read(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error {
	em, err := w.reader(ctx, source)
	if err != nil {
		return err
	}
	return em.Read(ctx, r, yield)
}

func (w *Worker) reader(ctx context.Context, source int) (emitter.Emitter, error) {
	if err := w.opening.acquire(ctx); err != nil {
		return nil, err
	}
	defer w.opening.release()
	if em := w.readers[source]; em != nil {
		return em, nil
	}
	em, err := w.stages.newEmitter(w.stages.plan.Sources[source])
	if err != nil {
		return nil, err
	}
	d, err := distributed(em)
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
	*stages
	worker *Worker
	number int
	runs   map[protocol.Run]*slotRun
	wakes  map[string]int64 // the timer hints of the store
}

// Slot returns the executor of a slot whose rows are in db.
func (w *Worker) Slot(number int, db *pebblestate.DB) *Slot {
	s := *w.stages
	s.env = &env{program: s.program, cfg: s.cfg, log: s.log}
	s.current.Store(db)
	return &Slot{stages: &s, worker: w, number: number, runs: map[protocol.Run]*slotRun{}}
}

// StepFunc executes a call. It returns the body of the reply, and a frame or nil for each slot.
type StepFunc func(ctx context.Context) (reply []byte, frames [][]byte, err error)

// Step returns the function that executes a call.
func (s *Slot) Step(x protocol.Execute) StepFunc {
	r := s.runs[x.Call.Run]
	if r == nil {
		r = newSlotRun(s)
		s.runs[x.Call.Run] = r
	}
	prior := past{carry: carry{wakes: s.wakes}}
	for _, before := range x.Over {
		out := &s.runs[before].out
		prior.wakes, prior.overlays = out.wakes, append(prior.overlays, out.overlays)
	}
	slices.Reverse(prior.overlays)
	if x.Call.Kind != protocol.Read && r.out.wakes == nil { // exchanges without work leave their hints as they are
		r.out.wakes = map[string]int64{}
		maps.Copy(r.out.wakes, prior.wakes)
	}
	return func(ctx context.Context) (reply []byte, frames [][]byte, err error) {
		whole(func() { reply, frames, err = r.execute(ctx, x, prior) })
		return reply, frames, err
	}
}

// Sets returns the write sets of a run that has executed its Prepare. They are valid until Release.
func (s *Slot) Sets(run protocol.Run) []*state.WriteSet { return s.runs[run].out.sets }

// Applied notes that the store holds a run's write sets. run is zero if they came from the journal.
func (s *Slot) Applied(run protocol.Run) {
	if s.wakes = nil; run != (protocol.Run{}) {
		s.wakes = s.runs[run].out.wakes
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
}
