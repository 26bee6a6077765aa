package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// DefaultPending is the default number of batches in flight.
const DefaultPending = 4

// batchesPerWrite is the number of batches that share a write. Nothing waits for a replay's commits, and a key that
// several batches change is written once. With more, reads would pass through too many overlays.
const batchesPerWrite = 16

// Options are the settings of a replay. The public type replay.Options documents the fields.
type Options struct {
	Store          *pebblestate.DB
	To             batch.Txid
	From           batch.Txid
	Dir            string
	Scratch        bool
	Base           bool
	Savepoint      func(ctx context.Context, from, to batch.Txid, dir string) (ok bool, err error)
	AnyPlan        bool
	SkipStates     bool
	Procs, Pending int
	MemoryLimit    int64
	Begins         func(batches int64)
	Committed      func(e *txstate.Entry)
	Logger         hclog.Logger
}

// Progress is called before a replay and sets the callbacks of its options. stop is called when the replay has ended.
type Progress func(o *Options) (stop func())

// Watch calls p, which may be nil.
func (p Progress) Watch(o *Options) (stop func()) {
	if p == nil {
		return func() {}
	}
	return p(o)
}

// Report is the result of a replay. The public type replay.Report documents the fields.
type Report struct {
	From, To       batch.Txid
	Batches        int64
	Records        int64
	Took           time.Duration
	States         bool
	Kept           int64
	Adopted        int64
	KeptOutputs    int64
	LastKeptOutput batch.Txid
	PrivateDiffers bool
	TextDiffers    bool
	Before         *Different
	Skipped        batch.Txid
	Since, Behind  *PlanChange
}

// Verify reruns the batches up to o.To and compares them with the ledger. It returns a *Different for the first batch
// that differs, or another error if it cannot compare.
func Verify(ctx context.Context, p *plan.Plan, o Options) (Report, error) {
	r := newRun(p, o)
	if err := r.followStore(ctx); err != nil {
		return Report{}, err
	}
	if err := r.chooseRange(ctx); err != nil {
		return Report{}, err
	}
	if r.o.Dir == "" || r.o.Scratch {
		r.plan.Ledger.Changes = false // they will never be read
	}
	if r.o.Dir == "" {
		dir, remove, err := scratch.Make("", "tridentd-replay-")
		if err != nil {
			return Report{}, err
		}
		defer remove() //nolint:errcheck // nothing in it is of use; the next replay removes it
		r.o.Dir = filepath.Join(dir, "store")
	}
	if err := r.start(ctx, o.To != 0); err != nil {
		return Report{}, err
	}
	rep, err := r.verifyPastLostInput(ctx, o.Base)
	return rep, r.inBase(err)
}

func newRun(p *plan.Plan, o Options) *run {
	if o.Pending <= 0 {
		o.Pending = DefaultPending
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	own := *p // the caller's may be shared
	memory := exec.NewBudget(cmp.Or(p.Memory, o.MemoryLimit, exec.DefaultMemoryLimit()), 0, p.Batch.MaxBytes)
	return &run{o: o, plan: &own, memory: memory, sum: own.Sum(), same: map[uint64]bool{}}
}

// followStore switches to the plan that continues the store, which may keep the meaning of an earlier release.
func (r *run) followStore(ctx context.Context) (err error) {
	if r.plan, err = definition.PlanOn(ctx, r.o.Store, r.plan, hclog.NewNullLogger()); err == nil {
		r.sum = r.plan.Sum()
	}
	return err
}

// run is one replay.
type run struct {
	o       Options
	plan    *plan.Plan
	memory  exec.Budget
	last    batch.Txid                         // the last committed txid of o.Store
	base    batch.Txid                         // the txid after which the replay begins
	begun   batch.Txid                         // the txid of the restored base snapshot; 0 if there is none
	first   batch.Txid                         // the first txid that the plan can replay; 0 or 1 for all
	tables  map[string]pebblestate.StaticTable // a fill's new static tables and imported rows
	since   *PlanChange
	until   *PlanChange
	sum     uint64          // the plan's hash
	same    map[uint64]bool // caches whether the plan with a hash has the same results
	outline outline
	// allCopies makes every operator keep a copy, so that a migration can combine the new states with kept ones.
	allCopies bool
	focus     *focus           // nil if the run computes and compares everything
	pace      *pace            // caps the watermarks of a fill; may be nil
	clocks    map[string]int64 // a fill's exec.Overrides.Clocks; may be nil
	input     *input           // nil unless Filling.FromInput is set
	// sourceName returns the present name of a source in the entry of a txid. Only a fill has it.
	sourceName func(txid batch.Txid, source string) string
	// hasBatchesOfOtherPlan says that another version of the pipeline, or an earlier release, has planned batches of a fill.
	hasBatchesOfOtherPlan bool
	// skippedSources get no records in a fill.
	skippedSources []string
	// stopsAtLate is set for a fill that late rows can stop. A replay goes on, and reports a batch whose counts differ.
	stopsAtLate bool
	// translate adapts an entry to the names in the run's plan. If it is nil, entries are run as they were recorded.
	translate func(e *txstate.Entry)
	// wrote, if set, is called with the write sets of each batch that has been run.
	wrote     func(batch.Txid, []*state.WriteSet)
	epoch     batch.Epoch      // the epoch of o.Store
	storeHead txstate.Snapshot // the committed position of o.Store
	before    *Different       // the first difference before o.From
	kept      atomic.Int64     // batches whose kept changes were compared
	adopted   int64            // see Report.Adopted
}

// chooseRange reads the store's committed position, and then fills in and validates the range of txids to replay.
func (r *run) chooseRange(ctx context.Context) error {
	snap, err := archive.LoadAll(ctx, r.o.Store.Store())
	if err != nil {
		return err
	}
	r.last = snap.Txid
	r.epoch = snap.Epoch
	r.storeHead = snap
	if r.o.To == 0 {
		r.o.To = snap.Txid
	}
	r.o.From = max(r.o.From, 1)
	switch {
	case r.o.To > snap.Txid:
		return usage("txid %d isn't committed: the last is %d", r.o.To, snap.Txid)
	case r.o.From > r.o.To && r.o.To > 0:
		return usage("txid %d is after txid %d", r.o.From, r.o.To)
	}
	return nil
}

// begin makes the last txid of db the replay's starting point. It checks that the ledger continues from there without a
// gap, and collects r.outline.
func (r *run) begin(ctx context.Context, db *pebblestate.DB) error {
	snap, err := db.Store().Load(ctx)
	switch {
	case err != nil:
		return err
	case !r.o.Base && snap.Txid > 0:
		return usage("%s holds a store already", r.o.Dir)
	case snap.Txid > r.o.To:
		return usage("%s is at txid %d, which is after txid %d", r.o.Dir, snap.Txid, r.o.To)
	}
	r.base = snap.Txid
	if r.base+1 < r.first {
		return r.noBeginning()
	}
	r.o.From = max(r.o.From, r.base+1)
	next := r.base + 1
	for e, err := range r.o.Store.Store().Entries(ctx, max(r.base, 1), r.o.To) {
		if err != nil {
			return err
		}
		if e.Txid == r.base {
			if e.Chain != snap.Chain {
				return &Different{
					Txid: e.Txid, What: "chain", Want: fmt.Sprintf("%016x", e.Chain), Got: fmt.Sprintf("%016x", snap.Chain),
					Causes: []string{r.o.Dir + " is a store of another history"},
				}
			}
			continue
		}
		if e.Txid != next {
			return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, "replay",
				fmt.Errorf("the ledger begins at txid %d, and the replay would begin at txid %d: the entries between them have been trimmed", e.Txid, next), remedyTrimmed)
		}
		next++
		if r.translate != nil {
			r.translate(&e)
		}
		r.outline.take(&e, r.o.From)
	}
	if next <= r.o.To {
		return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, "replay",
			fmt.Errorf("the ledger doesn't hold txids %d to %d any more: they have been trimmed", r.base+1, r.o.To), remedyTrimmed)
	}
	return nil
}

var remedyTrimmed = phrase.Of("keep the ledger longer (%s), or schedule savepoints (%s)",
	phrase.Global("ledger.retention").InGo("engine.WithLedger"),
	phrase.Global("savepoints.every").InGo("engine.WithSavepoints"))

func usage(format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "replay", fmt.Errorf(format, args...), "choose among the txids that the ledger lists")
}

// verify replays the batches and compares their results with the recording.
func (r *run) verify(ctx context.Context) (rep Report, err error) {
	began := time.Now() // clock: for the report only
	rep = Report{From: r.o.From, To: r.o.To, Since: r.since, Behind: r.until}
	db, err := r.openStore(ctx)
	if err != nil {
		return rep, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := r.begin(ctx, db); err != nil {
		return rep, err
	}
	rep.From = r.o.From
	var want func() (uint64, error)
	if r.o.To == r.last && !r.o.SkipStates {
		reading, stop := context.WithCancel(ctx)
		want = sync.OnceValues(func() (uint64, error) { return r.o.Store.Fingerprint(reading) })
		go want()    //nolint:errcheck // compareStates gets the result
		defer want() //nolint:errcheck // waits, so that the store is not read after the return
		defer stop()
	}
	before, err := r.drive(ctx, db, r.base+1, r.o.To, r.o.From)
	rep.Took = time.Since(began) // clock: for the report only
	rep.Kept = r.kept.Load()
	rep.Adopted = r.adopted
	rep.KeptOutputs = r.outline.keptOutputs
	rep.LastKeptOutput = r.outline.lastKeptOutput
	if before != nil {
		r.before = r.describe(ctx, before)
		rep.Before = r.before
	}
	if d, ok := errors.AsType[*verify.Difference](err); ok {
		return rep, r.explain(ctx, db, d)
	}
	if err != nil {
		err = r.failed(ctx, err)
		if d, ok := errors.AsType[*Different](err); ok {
			r.findFunction(ctx, db, d)
		}
		return rep, err
	}
	if err := r.compareHead(ctx, db); err != nil {
		return rep, err
	}
	if err := r.settle(ctx, db); err != nil {
		return rep, err
	}
	if r.o.To >= r.o.From {
		rep.Batches, rep.Records = int64(r.o.To-r.o.From+1), r.outline.records
	}
	if want != nil {
		rep.States = true
		var skipped tolerated
		skipped, err = r.compareStates(ctx, db, want)
		rep.TextDiffers, rep.PrivateDiffers = skipped.text, skipped.private
	}
	return rep, err
}

// settle prepares the store for a run to resume from. If the replay reached the end of the ledger, it sets the start
// offsets of partitions that no batch has read yet. It also sets an epoch at least as high as that of every replayed
// attempt and every mirror.
func (r *run) settle(ctx context.Context, db *pebblestate.DB) error {
	snap, err := archive.LoadAll(ctx, db.Store())
	if err != nil {
		return err
	}
	if r.o.To == r.last {
		compare := func(at txstate.SavedPosition, p batch.Partition) int { return at.Compare(p) }
		var missing []batch.Position
		for i := range r.storeHead.Positions {
			p := r.storeHead.Positions[i].Position
			if _, found := slices.BinarySearchFunc(snap.Positions, p.Partition, compare); !found {
				missing = append(missing, p)
			}
		}
		if len(missing) > 0 {
			if err := db.Store().Admit(ctx, missing); err != nil {
				return err
			}
		}
	}
	if r.epoch > snap.Epoch {
		return db.Store().Claim(ctx, r.epoch)
	}
	return nil
}

// failed converts the error of a batch that committed originally, but fails now, into a *Different. It returns other
// errors, such as unreadable input, unchanged.
func (r *run) failed(ctx context.Context, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Txid <= r.base || e.Txid > r.o.To {
		return err
	}
	switch e.Code {
	case batch.CodeBadRecord, batch.CodeUserError, batch.CodeOverflow:
		return &Different{Txid: e.Txid, What: "the batch", Want: "that it commits", Got: e.Error(), Causes: r.causes(ctx, &verify.Difference{Txid: e.Txid})}
	}
	return err
}

// drive runs the batches from first to last into db, whose last txid must be the one before first. A batch that differs
// from its recording is an error if its txid is at least from. The first difference below that txid is returned as
// before.
func (r *run) drive(ctx context.Context, db *pebblestate.DB, first, last, from batch.Txid) (before *verify.Difference, err error) {
	x := exec.New(r.config(db))
	defer func() { err = errors.Join(err, closeExecutor(ctx, x)) }()
	if _, err := x.Open(ctx); err != nil {
		return nil, err
	}
	entries, n := r.entries(ctx, first, last), int64(last+1-first)
	o := exec.DriveOptions{Pending: r.o.Pending, Together: batchesPerWrite, From: from, Kept: r.changes}
	o.AcceptsLate = !r.stopsAtLate
	o.ChecksLateVersions = r.stopsAtLate
	o.Adopted = func(txid batch.Txid) {
		if txid >= from {
			r.adopted++
		}
	}
	if r.focus != nil {
		o.Compares = r.focus.compares
		o.Kept = nil
	}
	if r.input != nil {
		entries, n = r.input.withSynthetic(entries), n+r.input.batches()
		o.AnyInput, o.Kept = true, nil
	}
	if r.pace != nil && r.pace.finishes {
		_, done := db.Ledger()
		r.pace.last = done + batch.Txid(n)
		entries, n = r.pace.withEmptyBatches(entries), n+paceBatches
	}
	if r.o.Begins != nil {
		r.o.Begins(n)
	}
	return x.DriveWith(ctx, entries, o)
}

// config returns the configuration of an executor that computes the recorded batches in db.
func (r *run) config(db *pebblestate.DB) exec.Config {
	cfg := exec.Config{
		Plan: r.plan, DB: db, Shards: db.Shards(), Logger: r.o.Logger, Procs: cmp.Or(r.o.Procs, 2*runtime.GOMAXPROCS(0)),
		Build: exec.Build(), PlanSum: r.sum, Now: time.Now, // clock: no result depends on it
		Hooks:     exec.Hooks{OnWrites: r.wrote, OnCommit: r.o.Committed},
		Overrides: exec.Overrides{Sources: r.open, Mark: r.hasJoined, Tables: r.table, Clocks: r.clocks},
	}
	if r.pace != nil {
		cfg.Overrides.Watermark = r.pace.watermark
	}
	if r.input == nil { // other batches need other answers
		cfg.Overrides.Answers = r.o.Store
	}
	r.memory.Bound(&cfg)
	return cfg
}

func closeExecutor(ctx context.Context, x *exec.Executor) error {
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	return x.Close(closing)
}

// changes returns the write sets that the store has kept for a batch, and counts them for the report.
func (r *run) changes(ctx context.Context, txid batch.Txid) ([]*state.WriteSet, bool, error) {
	sets, ok, err := r.o.Store.Changes(ctx, txid)
	if ok && txid >= r.o.From {
		r.kept.Add(1)
	}
	return sets, ok, err
}

const closeTimeout = 10 * time.Second
