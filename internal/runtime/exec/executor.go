package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/pace"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Executor runs the batches of one pipeline. It implements runner.Executor and runner.Timer.
type Executor struct {
	*env
	line      *timeline
	sources   *sources
	planner   *planner
	stages    *compute.Stages
	check     *recordCheck
	committer *committer
	profiler  *profiler
	keys      hotkey.Tally
	guard     *runaway.Guard // nil unless the executor may suspend views

	planning sync.Mutex // held by Plan, and by Settle while it reopens the store; taken before planner.mu

	closed     context.Context // ends with Close
	markClosed context.CancelFunc

	Aligner Aligner // reports the source transactions that batches wait for
}

// env is what all parts of an executor need. Only the database changes, when Reopen replaces it.
type env struct {
	plan    *plan.Plan
	program *compute.Program
	cfg     Config
	log     hclog.Logger
	remote  *remote.Dispatcher // nil unless the executor is the master of a cluster
	memory  *spill.Pool        // nil without a limit
	clients calls.Clients      // nil without calls, and in a replay
	sizer   *deliver.Sizer
	current atomic.Pointer[pebblestate.DB]

	awaited     []int         // see timing.Awaited
	inEventTime []*plan.State // see timing.Waits
}

func (e *env) db() *pebblestate.DB { return e.current.Load() }

func (e *env) hasEventTime(source string) bool {
	i, listed := e.program.SourceAt[source]
	return listed && e.plan.Sources[i].Time != nil
}

func (e *env) newSpillFile() (spill.File, error) {
	f, err := e.db().NewSpillFile()
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (e *env) located(err error, txid batch.Txid) error { return e.program.Located(err, txid) }

// staticWith finds the version of a static table that a ledger entry names.
func (e *env) staticWith(ctx context.Context, name string, digest uint64) (pebblestate.StaticTable, bool, error) {
	if e.cfg.replaying() {
		return e.cfg.Overrides.Tables(ctx, name, digest)
	}
	return e.db().StaticWith(ctx, name, digest)
}

// New returns an executor. Open must succeed before it runs batches.
func New(cfg Config) *Executor {
	if cfg.Check > 0 {
		cfg.Plan.Probes.Install()
	}
	computing := cfg.prepare()
	e := &env{plan: cfg.Plan, program: computing.Program, log: cfg.Logger, clients: cfg.newClients()}
	e.current.Store(cfg.DB)
	cfg.DB = nil // read it through db, which follows Reopen
	e.cfg, computing.Store = cfg, func() compute.Store { return e.db() }
	if cfg.Cluster != nil {
		e.remote = remote.NewDispatcher(cfg.Cluster, cfg.Plan, e.program, remote.Limits{
			Bytes: e.maxBytes(), Records: cfg.Limits.MaxRecords, Batches: pressedShare * e.maxPending(),
		})
		e.memory = cfg.Cluster.Memory().Sharing(e.newSpillFile)
	} else {
		e.memory = spill.NewPool(cfg.Limits.Spill, cfg.Procs, e.newSpillFile)
	}
	e.awaited = timing.Awaited(cfg.Plan)
	e.inEventTime = statesInEventTime(e.program)
	machine := timing.New(timing.Config{Plan: cfg.Plan, Bounded: cfg.Bounded, Drains: cfg.OnDrained != nil, Period: cfg.Period})
	line := newTimeline(machine, e.archivedOffset)
	sources := newSources(len(cfg.Plan.Sources), cmp.Or(cfg.Pacer, new(pace.Pacer)))
	all := deliver.New(deliver.Config{
		Options: cfg.Delivery, Plan: cfg.Plan, Program: e.program, Logger: e.log,
		DB:          e.db,
		HoldsBroken: trialsOf(&cfg) == lifecycle.EveryBatch,
		Room:        cfg.Limits.Spill.Ceiling / 2, // batches continue beside a release
		Now:         cfg.Now,
	})
	e.sizer = all.Sizer()
	planner := newPlanner(e, line, sources)
	closed, markClosed := context.WithCancel(context.Background())
	return &Executor{
		env: e, line: line, sources: sources, closed: closed, markClosed: markClosed,
		planner:   planner,
		Aligner:   planner.aligner(),
		stages:    compute.NewStages(computing, sources.read),
		check:     &recordCheck{env: e, targets: all},
		committer: &committer{env: e, line: line, sources: sources, targets: all},
		profiler:  newProfiler(cfg.Plan),
		guard:     e.newGuard(),
	}
}

// Open claims the next epoch, loads the static tables and opens the sources at their committed positions. The start
// offsets of new partitions are durable when it returns. After a transient failure, call Close and open a new executor.
func (x *Executor) Open(ctx context.Context) (txstate.Snapshot, error) {
	snap, err := x.takeOver(ctx)
	if err == nil {
		err = x.watchForLoss()
	}
	if err == nil {
		err = x.planner.openHolds(ctx, x.committer.targets)
	}
	if err == nil {
		err = x.planner.open(ctx, snap.Positions)
	}
	if err == nil {
		leaveRoutesToMaster(x)
	}
	return snap, x.located(err, 0)
}

// Close closes the sources, sinks and external states.
func (x *Executor) Close(ctx context.Context) error {
	x.markClosed()
	defer x.memory.Close()
	return errors.Join(x.sources.close(ctx), x.committer.targets.Close(ctx))
}

// Plan fills b with the next range of every partition that has data or, if recorded is set, adopts the ranges in b.
// It is called for one batch at a time, in txid order. ok is false if there is nothing to do.
func (x *Executor) Plan(ctx context.Context, b *batch.Batch, recorded bool) (ok bool, err error) {
	x.planning.Lock()
	defer x.planning.Unlock()
	if err := x.committer.targets.Loss(); err != nil {
		return false, x.located(err, 0)
	}
	if err = x.revive(ctx); err == nil {
		ok, err = x.planner.planBatch(ctx, b, recorded)
	}
	return ok, x.located(err, b.Txid)
}

// Process computes what batch b changes. It may be called for several batches at once: each waits for what it needs
// from its predecessor.
func (x *Executor) Process(ctx context.Context, b *batch.Batch) (err error) {
	f := x.line.flight(b)
	compute.RefuseGoexit(func() { err = x.processMonitored(ctx, f) })
	if err != nil {
		return x.processFailed(ctx, f, err)
	}
	return nil
}

func (x *Executor) process(ctx context.Context, f *flight) error {
	previous, before := x.line.predecessor(f)
	if x.program.Timed && previous != nil { // a row is late relative to the watermark that the previous batch leaves
		if err := wait(ctx, previous.read); err != nil {
			return err
		}
		before.Times = previous.times
	}
	began := x.cfg.Now()
	read, err := x.stages.SourceStage(ctx, f.job, before.Times)
	if err != nil {
		return err
	}
	produced := compute.DeltaBytes(read.Tasks)
	x.planner.backlog.deltaBytes.Store(produced / x.remote.Spread())
	f.times, f.took.Read = read.Times, x.cfg.Now().Sub(began)
	close(f.read)
	if len(x.clients) > 0 {
		for _, t := range read.Tasks {
			f.job.Answers.Records += t.Input.Records
		}
		began = x.cfg.Now()
		if err := x.stages.AskAhead(ctx, f.job, read); err != nil {
			return err
		}
		f.took.Process = x.cfg.Now().Sub(began)
	}

	if previous != nil {
		if err := previous.await(ctx); err != nil {
			return err
		}
		before = previous.carry
	}
	began = x.cfg.Now()
	prior := compute.Past{Carry: before, Overlays: x.line.overlaysBefore(f)}
	res, err := x.stages.StateStage(ctx, f.job, prior, read)
	if err == nil && x.cfg.Delivery.Deliver {
		res.Changes, err = deliver.Changes(x.plan, res)
	}
	if err != nil {
		return err
	}
	if err := x.check.compare(res); err != nil {
		return err
	}
	if err := x.carryFailures(res); err != nil {
		return err
	}
	if err := x.checkLookups(res); err != nil {
		return err
	}
	if err := x.checkWatermarks(f, &before, &res.Carry); err != nil {
		return err
	}
	if err := x.checkFailingSinks(res); err != nil {
		return err
	}
	if err := x.checkLate(f, before.Times, res); err != nil {
		return err
	}
	if err := x.checkRejected(f, res); err != nil {
		return err
	}
	if err := x.checkRoutes(ctx, res); err != nil {
		return err
	}
	if err := x.checkOutputFits(f, res); err != nil {
		return err
	}
	if previous != nil && previous.trial.OnTrial() && x.committer.targets.Any() { // it may still be withdrawn
		if err := wait(ctx, previous.committed); err != nil {
			return err
		}
	}
	f.took.Process += x.cfg.Now().Sub(began)
	f.job.Answers.Seal()
	x.planner.observe(res, produced)
	f.finish(res)
	if err := x.prepareSlots(ctx, res); err != nil || !compute.IsChecked(f.job.Batch, x.cfg.Check) {
		return err
	}
	again := *f.job
	again.Lookups = res.Lookups()
	again.Peeks, again.Space = nil, x.memory.NewSpace()
	defer again.Space.Close()
	defer x.remote.Again(&again)()
	if err = verify.Twice(ctx, x.plan, x.stages, &again, prior, res); err == nil && x.cfg.Hooks.OnChecked != nil {
		x.cfg.Hooks.OnChecked(again.Txid)
	}
	return err
}

func wait(ctx context.Context, c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Record makes a processed batch's ranges durable. It precedes any delivery outside the local store.
func (x *Executor) Record(ctx context.Context, b *batch.Batch) error {
	f := x.line.flight(b)
	return x.located(x.committer.record(ctx, f.result, f.took), b.Txid)
}

// Commit makes consecutive batches durable in one synced write.
func (x *Executor) Commit(ctx context.Context, bs []*batch.Batch) error {
	flights := make([]*flight, len(bs))
	for i, b := range bs {
		flights[i] = x.line.flight(b)
		flights[i].assertCarryUnchanged()
	}
	if !x.committer.targets.Any() {
		return x.located(x.commit(ctx, flights), bs[0].Txid)
	}
	invariant.Check(len(bs) == 1, "%d batches with external targets share a commit", len(bs))
	return x.located(x.commitDelivered(ctx, flights[0]), bs[0].Txid)
}

func (x *Executor) commit(ctx context.Context, flights []*flight) error {
	all := make([]pending, len(flights))
	for i, f := range flights {
		all[i] = pending{f.result, f.took}
	}
	entries, err := x.committer.commit(ctx, all)
	for i, e := range entries {
		flights[i].entry = e
	}
	return err
}

// Success notifies sources, mirrors and observers that b has committed, and frees its memory.
func (x *Executor) Success(b *batch.Batch) {
	f := x.line.flight(b)
	x.remote.Finish(b, remote.Run.Commit)
	x.planner.overflows.noteCommit(b)
	if x.planner.retire(f) {
		defer x.sources.signalInput()
	}
	x.stages.Notify(f.result) // while the sources still hold the records, so that Locate need not read them again
	x.sources.ack(b, x.program.SourceAt)
	if len(x.cfg.Mirrors) > 0 {
		at := x.Point()
		for _, m := range x.cfg.Mirrors {
			Tell(m, at)
		}
	}
	for i, out := range f.result.Outputs {
		if out != nil && x.cfg.Hooks.OnOutput != nil {
			x.cfg.Hooks.OnOutput(x.plan.Sinks[i].Name, out)
		}
	}
	x.countKeys(f.result)
	x.profiler.Add(x.program, f.result, f.entry)
	if x.cfg.Hooks.OnWrites != nil {
		x.cfg.Hooks.OnWrites(b.Txid, f.result.Sets)
	}
	if x.cfg.Hooks.OnCommit != nil {
		x.cfg.Hooks.OnCommit(f.entry)
	}
	if n := f.result.Job.Space.Written(); n > 0 {
		x.log.Debug("the batch has spilled to disk", "txid", uint64(b.Txid), "bytes", n)
	}
	x.release(f)
	close(f.committed)
}

// Abort drops the batches, newest first, and rewinds their partitions.
func (x *Executor) Abort(bs []*batch.Batch) {
	for _, b := range bs {
		x.remote.Finish(b, remote.Run.End)
	}
	for _, f := range x.planner.abort(bs) {
		x.release(f)
	}
}

// release recycles a batch's buffers. Its carry and overlays stay valid for later batches that still read them.
func (x *Executor) release(f *flight) {
	if f.result != nil {
		x.stages.Recycle(f.job.Txid, f.result.Tasks)
		f.closeRecomputed()
		f.result = nil
	}
	f.job.Space.Close()
}

// Reopen reopens the database after a commit of unknown outcome and returns the last txid that it holds.
func (x *Executor) Reopen(ctx context.Context) (batch.Txid, error) {
	db, err := x.cfg.Reopened(ctx)
	if err != nil {
		return 0, err
	}
	x.current.Store(db)
	snap, err := x.load(ctx)
	if err != nil {
		return 0, err
	}
	if snap.Epoch != x.Epoch() {
		return 0, x.located(batch.NewError(batch.Permanent, batch.CodeStoreInUse, "reopen",
			fmt.Errorf("the store is held by epoch %d, this run has epoch %d", snap.Epoch, x.Epoch()),
			"make sure that one process runs the pipeline, and start again"), 0)
	}
	if err := x.restore(ctx, &snap); err != nil {
		return 0, x.located(err, 0)
	}
	x.committer.targets.WakeReleasers()
	return snap.Txid, nil
}

// revive reopens a store that has failed while no batch is in flight. Otherwise the next commit leads to Reopen.
func (x *Executor) revive(ctx context.Context) error {
	head, flying := x.line.state()
	if flying > 0 || x.db().Err() == nil || x.cfg.Reopened == nil {
		return nil
	}
	x.log.Warn("the store is no longer writable and is being reopened", "error", x.db().Err())
	now, err := x.Reopen(ctx)
	if err == nil && now != head.Txid {
		err = phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "reopen",
			fmt.Errorf("the store holds txid %d, the last to commit was %d", now, head.Txid), remedy.Restore)
	}
	return err
}

// Ready receives a value when Plan may find something.
func (x *Executor) Ready() <-chan struct{} { return x.sources.ready }

// Wake makes Ready receive a value.
func (x *Executor) Wake() { x.sources.signal() }

// NoteInput makes the runner plan again when its pacer admits new input.
func (x *Executor) NoteInput() { x.sources.signalInput() }

// Due returns the time at which the pipeline needs a batch even without data, or the zero time.
func (x *Executor) Due() time.Time { return x.Aligner.timeoutDue(x.planner.nextDue()) }

// Epoch is the epoch that Open claimed.
func (x *Executor) Epoch() batch.Epoch { return x.committer.epoch }

// Emitters returns the open sources.
func (x *Executor) Emitters() []emitter.Emitter { return x.sources.emitters }

// Ends queries every source for its current end offsets, the target of a bounded run.
func (x *Executor) Ends(ctx context.Context) (map[batch.Partition]int64, error) {
	return x.sources.ends(ctx, false)
}

// LiveEnds is Ends for a reader that waits while the run continues. See emitter.Growing.
func (x *Executor) LiveEnds(ctx context.Context) (map[batch.Partition]int64, error) {
	return x.sources.ends(ctx, true)
}

// Reached reports whether every partition has committed up to its offset in ends, and every window and timer that was
// due by the watermarks at that point has been processed.
func (x *Executor) Reached(ends map[batch.Partition]int64) bool { return x.planner.reached(ends) }

// CommittedThrough returns the last committed txid, and whether every partition has committed up to its offset in ends.
// Unlike Reached it has no effect on the run.
func (x *Executor) CommittedThrough(ends map[batch.Partition]int64) (batch.Txid, bool) {
	_, through := x.line.committedThrough(x.planner.aligner().reachable(ends))
	through = through && !x.planner.needsFirstBatch() // totals have no rows before it
	head, _ := x.line.state()
	return head.Txid, through
}

// CommittedAt returns the committed position of a partition, and whether it has one.
func (x *Executor) CommittedAt(p batch.Partition) (txstate.SavedPosition, bool) {
	return x.line.position(p)
}

// Point returns the last commit, with the positions that have not been archived.
func (x *Executor) Point() txstate.Point { return x.line.point(x.Epoch()) }

// Given is the output that one sink has received up to the last committed batch.
type Given struct {
	Sink    string
	Txid    batch.Txid // the last batch with output for the sink; 0 if there was none
	Records int64      // of all batches
	// Waiting is the part that a paced sink has yet to get.
	Waiting outbox.Status
}

// Given returns the totals of all sinks, by name.
func (x *Executor) Given() []Given {
	head, _ := x.line.state()
	var all []Given
	for i, g := range head.Given {
		waiting := x.committer.targets.Waiting(i)
		all = append(all, Given{Sink: x.plan.Sinks[i].Name, Txid: g.Txid, Records: g.Records, Waiting: waiting})
	}
	return all
}

// DeliverWaiting delivers the output that waits for the paced sinks that are selected by name.
func (x *Executor) DeliverWaiting(ctx context.Context, selects func(sink string) bool) error {
	return x.located(x.committer.targets.Release(ctx, selects), 0)
}

// FinishSinks delivers all output that waits, and completes the maintenance of the sinks' destinations.
func (x *Executor) FinishSinks(ctx context.Context) error {
	return x.located(x.committer.targets.Finish(ctx), 0)
}

// Watermarks returns the committed watermarks of the plan's sources, by name.
func (x *Executor) Watermarks() (all []txstate.Watermark) {
	head, _ := x.line.state()
	for i, s := range x.plan.Sources {
		if at := head.Times.Marks[i]; s.Time != nil && at != txstate.NoTime {
			all = append(all, txstate.Watermark{Source: s.ID, Time: at})
		}
	}
	return all
}

// InFlight returns the number of batches in flight.
func (x *Executor) InFlight() int {
	_, n := x.line.state()
	return n
}

// Tell passes a commit to a mirror.
func Tell(m txstate.Mirror, at txstate.Point) {
	if r, ok := m.(txstate.Recorder); ok {
		r.Advance(at)
		return
	}
	m.Committed(at.Txid, at.Epoch, at.Positions)
}

// Profile returns the totals of the batches that x has committed. The lists of its stages must not be modified.
func (x *Executor) Profile() Profile { return x.profiler.Totals() }
