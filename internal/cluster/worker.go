package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/cluster/slotdir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Config configures a Worker.
type Config struct {
	Plan *plan.Plan
	Name string // the name of the worker, for logs and status
	// Build and Revision are part of the pipeline's version.
	Build, Revision string
	Dir             string // the directory of the pipeline's store
	// CheckDisk returns an error if the slots' stores could not be written.
	CheckDisk func() error
	// Store returns the options of a slot's local store.
	Store   func(slot int) pebblestate.Options
	Procs   int
	Limits  exec.Limits      // see exec.WorkerConfig
	Notices compute.Notices  // gets the records that this worker reads
	Monitor *monitor.Monitor // lists the steps of its slots
	Logger  hclog.Logger
	// Failed is called with each failure of a slot. After a permanent one the worker must be closed. It must not block.
	Failed func(error)
	// Finished is called when the master announces the end of a bounded run. It must not block.
	Finished func()
	// Stopping reports whether the process is shutting down.
	Stopping func() bool
	// Pause describes the master's pause, and returns nil if there is none.
	Pause func() *Pause
	// Report describes the master's run to another worker, as JSON. The empty subject is a summary, which is broadcast
	// whenever it changes.
	Report func(ctx context.Context, about string) ([]byte, error)
}

// Worker is one process of a cluster. It runs the slots that the group assigns to it, and carries the messages of its
// Master while the process holds the journal's lock. Its methods are safe for concurrent use.
type Worker struct {
	cfg    Config
	log    hclog.Logger
	slots  int
	fabric fabric.Fabric
	exec   *remote.Worker
	post   *post
	room   *semaphore.Weighted // see deliver.SlotConfig.Room

	version   string
	bulletin  bulletin
	fitness   fitness
	reads     readSwitch
	stores    localStores
	regrouped chan struct{}
	fetching  pool.Permits // held by FetchBases

	fileAccesses atomic.Int64 // see watchedFile

	// Join sets these.
	stop    context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex // guards owners; a leaf
	owners map[int]*owner
}

// version covers everything on which the workers must agree to compute a batch together.
func version(cfg *Config) string {
	p := cfg.Plan
	var outside []string // the slots send the master the rows of these states
	for _, o := range p.ExternalStates {
		outside = append(outside, o.Schema.Name)
	}
	var migration string // its name may be the only sign that a function has changed
	if p.Migration != nil {
		migration = p.Migration.Name
	}
	code, _, _ := strings.Cut(cfg.Build, " ") // workers may differ in their architecture
	code += p.Types().Exchanged               // a build need not have a name of its own
	return fmt.Sprintf("%016x", xxhash.Sum64String(fmt.Sprintln(
		p.Sum(), txstate.CurrentSemantics, p.Ledger.Changes, outside, p.SlotSinks(), migration, code, cfg.Revision,
		p.Revision.Number)))
}

// New returns a worker that has not joined yet. It does no I/O.
func New(cfg Config) (*Worker, error) {
	p := cfg.Plan
	options := fabric.Options{
		Pipeline: p.Name, Slots: p.Cluster.Slots, Logger: cfg.Logger,
		Fingerprint: fmt.Sprint("v", remote.WireVersion), Version: version(&cfg),
	}
	f, err := p.Cluster.Open(options)
	if err != nil {
		return nil, err
	}
	w := &Worker{
		cfg: cfg, log: cfg.Logger, slots: options.Slots, fabric: f,
		owners: map[int]*owner{}, version: options.Version, regrouped: make(chan struct{}, 1), fetching: make(pool.Permits, 1),
		bulletin: bulletin{doubted: make(chan struct{}, 1), urgent: make(chan struct{}, 1), news: make(chan struct{}, 1)},
		fitness:  fitness{changed: make(chan struct{}, 1), streaks: map[string]streak{}},
		room:     semaphore.NewWeighted(cfg.Limits.Spill.Ceiling),
		stores:   localStores{dir: slotdir.Of(cfg.Dir), log: cfg.Logger, publish: f.SetStored, inUse: map[int]bool{}},
	}
	w.post = newPost(options, w.hear)
	w.exec = exec.NewWorker(exec.WorkerConfig{
		Config: exec.Config{
			Plan: p, Shards: plan.DefaultShards, Logger: cfg.Logger, Now: time.Now, Procs: cfg.Procs,
			Notices: cfg.Notices, Limits: cfg.Limits, Monitor: cfg.Monitor,
		},
		AskTable: w.askMaster(askTable), NewSpillFile: w.newSpillFile,
	})
	return w, nil
}

// Ledger returns the master's journal, whose lock elects the master. The caller closes it.
func (w *Worker) Ledger() (txstate.Journal, error) { return w.fabric.Ledger() }

// Gather moves the rows of the slots into the master's store, whose journal's lock the caller holds. Master.Place
// distributes them again.
func (w *Worker) Gather(ctx context.Context, db *pebblestate.DB) error {
	if err := deliver.CheckSettled(ctx, w.cfg.Plan, w.log); err != nil {
		return err
	}
	return share.Gather(ctx, db, w.fabric)
}

// Standing returns the status of the worker's version of the pipeline in its cluster. It does no I/O.
func (w *Worker) Standing() fabric.Standing { return w.fabric.Standing() }

// Regrouped receives a value when Standing may have changed. It is for one goroutine.
func (w *Worker) Regrouped() <-chan struct{} { return w.regrouped }

// Yield lets the next version take over, if there is one. The master calls it when no batch is in flight.
func (w *Worker) Yield() {
	w.sendOffer() // first, because the election ignores a master that is about to lose the lock for a fault
	w.fabric.Yield()
}

// Join joins the group and starts to run the assigned slots. It may be repeated after a failure, but not concurrently
// with Close.
func (w *Worker) Join(ctx context.Context) error {
	w.stores.load()
	w.forgive()
	w.sendOffer() // first, so that a worker with a broken disk never gets a slot
	member, err := w.fabric.Join(ctx)
	if err != nil {
		return err
	}
	if err := w.post.open(ctx, member); err != nil {
		member.Leave(ctx)
		return err
	}
	ctx, w.stop = context.WithCancel(context.WithoutCancel(ctx))
	w.running.Go(func() { w.followAssignment(ctx, member) })
	w.running.Go(func() { w.followMaster(ctx) })
	w.running.Go(func() { w.keepOffering(ctx) })
	w.running.Go(func() { w.expireStores(ctx) })
	w.log.Info("joined the cluster", "worker", w.cfg.Name, "slots", w.slots, "version", w.version)
	return nil
}

// followAssignment starts and stops the owners of slots, and restarts them when messages may have been lost.
func (w *Worker) followAssignment(ctx context.Context, member fabric.Member) {
	for waiting := false; ; {
		assigned, _ := member.Assigned() // Unready reports the error
		w.assign(ctx, member, assigned)
		if was := waiting; w.waits() != was {
			waiting = !was
			if waiting {
				w.log.Info(waitingNote)
			} else {
				w.log.Info("the cluster runs this worker's version of the pipeline", "version", w.version)
			}
		}
		select {
		case <-member.Changed():
			w.bulletin.doubt()
			signal(w.regrouped)
		case err := <-member.Broken():
			w.bulletin.doubt()
			w.cfg.Failed(err)
			if batch.KindOf(err) != batch.Permanent {
				w.log.Warn("messages between workers may have been lost; the batches in flight are repeated", "error", err)
				w.post.broken(err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (w *Worker) assign(ctx context.Context, member fabric.Member, assigned []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for slot, o := range w.owners { // order: each slot by itself
		if !slices.Contains(assigned, slot) {
			o.revoke()
		}
	}
	for _, slot := range assigned {
		previous := w.owners[slot]
		if previous != nil && previous.assigned() {
			continue
		}
		o := newOwner(ctx, w, member, slot)
		w.owners[slot] = o
		w.running.Go(func() { o.run(previous) })
	}
}

func (w *Worker) hasSlots() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(w.owners)), (*owner).assigned) // order: any one will do
}

// Close stops the slots and leaves the group. When ctx ends, it stops waiting for steps that do not return.
func (w *Worker) Close(ctx context.Context) error {
	defer w.fabric.Close()
	if w.stop == nil {
		return nil
	}
	w.stop()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		w.running.Wait()
	}()
	var err error
	select {
	case <-stopped:
		err = w.exec.Close(ctx)
	case <-ctx.Done():
		err = errors.New("not all slots have stopped in time")
	}
	w.post.close(ctx)
	return err
}

// tick receives at the next multiple of d. Periodic work that waits for it shares one wake-up of the process.
func tick(d time.Duration) <-chan time.Time {
	now := time.Now()
	return time.After(now.Truncate(d).Add(d).Sub(now))
}

// nextTick waits for the next multiple of d. It returns false if ctx ends first.
func nextTick(ctx context.Context, d time.Duration) bool {
	select {
	case <-tick(d):
		return true
	case <-ctx.Done():
		return false
	}
}
