package migrate

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Batches is what a reload needs of the running version.
type Batches interface {
	// Block prevents new batches from beginning if blocked is true, and allows them again if it is false.
	Block(blocked bool)
	// HoldSinks keeps the batches from writing to some sinks, as far as those can be held.
	HoldSinks(names []string) (release func())
	// Age returns the age of the oldest batch in flight, or 0 if there is none.
	Age() time.Duration
	// Computes reports whether that batch is being computed.
	Computes() bool
	// Copy begins to copy the tables of p that are new or whose columns have changed, and the outdated sources.
	Copy(ctx context.Context, p *plan.Plan, outdated []string) ([]Copy, error)
}

// Reload changes the store of a run, so that the run's new plan continues it. It makes the automatic changes and the
// declared migration. Any change of what the pipeline computes gets one ledger entry.
//
// Fill does most of the work while batches run, and Switch the rest while they wait. It is not safe for concurrent use.
type Reload struct {
	Run
	// Healing is nil for an edit.
	Healing *Healing

	filling  *filling // nil unless Fill has prepared the switch
	copies   []Copy
	switched bool // the store has taken the rows of filling
	replays  atomic.Bool
	// decided is the result of deciding the migration for the fill. layout is the store's pebblestate.LayoutOf just
	// before that decision.
	decided Result
	layout  uint64
	checked *decide.Decision // the result of Check, until the next Fill or Switch

	// These are what earlier attempts have found out.
	needsLoad bool
	outdated  []string // see resolution.outdated
	uncopied  *uncopiedError
	skipped   []txstate.Suspension

	survey decide.Survey
}

// ErrFillAgain means that a Switch has changed nothing, and needs another Fill.
var ErrFillAgain = errors.New("the new rows must be computed in another way")

// ReadsLedger reports whether the fill reruns the ledger, which must then not be trimmed. Any goroutine may call it.
func (c *Reload) ReadsLedger() bool { return c.replays.Load() }

// Close frees what Fill has computed, unless the store has switched to it. It must be called before the store is
// closed. Deleting files can take long, so a successful Switch does not call Close; its caller does once batches run
// again.
func (c *Reload) Close() {
	for _, copied := range c.copies {
		copied.Close()
	}
	if c.filling != nil {
		c.filling.close()
	}
	if c.switched {
		c.filling.removeOldBases()
	}
	c.filling, c.copies = nil, nil
	c.switched = false
}

// Fill computes the new rows, and returns when it has caught up with the batches.
func (c *Reload) Fill(ctx context.Context, batches Batches) error {
	if _, last := c.DB.Ledger(); last == 0 {
		return nil
	}
	err := c.fill(ctx, batches)
	for c.learn(err) {
		c.Close()
		err = c.fill(ctx, batches)
	}
	return decide.Misfit(c.Plan, err)
}

// learn reports whether another way to fill can avoid an error, and chooses that way.
func (c *Reload) learn(err error) bool {
	if uncopied, ok := errors.AsType[*uncopiedError](err); ok && c.uncopied == nil {
		c.uncopied = uncopied
		return true
	}
	if outdated, ok := errors.AsType[*outdatedError](err); ok && !slices.Contains(c.outdated, outdated.source) {
		c.outdated = append(c.outdated, outdated.source)
		return true
	}
	if errors.Is(err, errNeedsLoad) && !c.needsLoad {
		c.Logger.Info("the first batch of the new version loads the new and changed tables, and other batches wait for that")
		c.needsLoad = true
		return true
	}
	return learnToSkip(&c.skipped, err)
}

func (c *Reload) request() decide.Request {
	q := reloading
	if c.Healing != nil {
		q.Heals = c.Healing.Operator
	}
	return q
}

// attempt returns the migration for one attempt at the fill or the switch.
func (c *Reload) attempt() *migration {
	m := c.migration(c.request())
	m.survey = &c.survey
	m.o.skipped = c.skipped
	if c.Healing != nil {
		m.o.patience = c.Healing.Patience
	}
	return m
}

func (c *Reload) fill(ctx context.Context, batches Batches) error {
	m := c.attempt()
	m.running = true
	layout := layoutOf(c.DB)
	if layout == c.layout {
		m.decided = c.checked
	}
	c.layout = layout
	c.checked = nil
	result, r, e, err := m.decideInPlace(ctx)
	if err != nil || len(e.Did) == 0 {
		return err
	}
	f := m.newFilling(c.DB, r, e)
	if !f.followsBatches() {
		return nil
	}
	if unsent, err := f.unsentWindows(ctx); err != nil || len(unsent) > 0 { // a batch could close one of them
		return err
	}
	f.env.Yielder = &fill.Yielder{BatchAge: batches.Age, BatchComputes: batches.Computes}
	c.filling, c.decided = f, result
	if _, err := definition.Decode(e.Plan.Definition); err != nil { // so that the new version finds it decoded
		return err
	}
	c.replays.Store(len(r.Fill.Replayed) > 0)
	if _, err := c.DB.DiscardStaged(); err != nil {
		return err
	}
	if err := c.addTables(ctx, batches); err != nil {
		return err
	}
	if err := f.addSteps(ctx); err != nil {
		return err
	}
	for _, copied := range c.copies {
		f.steps = append(f.steps, preparing(copied))
	}
	round := func() error {
		err := f.round(ctx, false)
		if f.rounds == 1 { // the base snapshot at the switch flushes the memtables, and batches need not wait for most of that
			_ = c.DB.Flush(ctx) // the store logs its failure
		}
		return err
	}
	if err := fill.CatchUp(&f.env, round, batches.Block); err != nil || len(f.r.Resends) == 0 || c.Healing != nil {
		return err
	}
	// A refusal may be due to rows that other sinks have changed since the round, so the switch tries again.
	release := batches.HoldSinks(f.r.replacedSinks())
	f.rehearsed = f.rehearse(ctx, c.DB, &f.edits, f.r) == nil
	release()
	return fill.CatchUp(&f.env, round, batches.Block)
}

// addTables adds the steps that copy tables from a database.
func (c *Reload) addTables(ctx context.Context, batches Batches) error {
	f := c.filling
	switch {
	case c.uncopied != nil:
		return f.addSnapshot(ctx, c.uncopied)
	case c.needsLoad || !f.Plan.InSQL || c.Healing != nil:
		return nil
	}
	suspended, err := f.suspendedBeneath(ctx)
	if err != nil {
		return err
	}
	f.r.outdated = slices.Concat(c.outdated, suspended)
	f.steps = append(f.steps, f.checkSuspensions)
	if c.copies, err = batches.Copy(ctx, f.Plan, f.r.outdated); err != nil || len(c.copies) == 0 {
		return err
	}
	return f.addLiveCopies(ctx, c.copies)
}

// Switch changes the store. No batch may run. Without a Fill before it, it does all the work.
func (c *Reload) Switch(ctx context.Context) (Result, error) {
	c.checked = nil
	if _, last := c.DB.Ledger(); last == 0 {
		stored, _, err := c.DB.Plan(ctx)
		if err != nil || stored.Sum == c.Plan.Sum() {
			return Result{}, err
		}
		if err := checkSettledForReload(ctx, c.DB); err != nil {
			return Result{}, err
		}
		return Result{}, checkFirstImport(ctx, c.Plan)
	}
	result, err := c.switchStore(ctx)
	if err != nil {
		c.Close()
	}
	if c.learn(err) {
		return result, ErrFillAgain
	}
	return result, decide.Misfit(c.Plan, err)
}

func (c *Reload) switchStore(ctx context.Context) (Result, error) {
	m, f := c.attempt(), c.filling
	if f == nil {
		return m.inPlace(ctx, m.apply)
	}
	if c.decisionHolds(ctx) {
		return f.applyInPlace(ctx, c.decided, f.r, f.edits, func(ctx context.Context, _ *pebblestate.DB, _ Edits, _ *resolution) error {
			return c.finish(ctx)
		})
	}
	m.filled = true
	return m.inPlace(ctx, func(ctx context.Context, db *pebblestate.DB, e Edits, r *resolution) error {
		if err := c.update(m.newFilling(db, r, e)); err != nil {
			c.Close()
			return err
		}
		return c.finish(ctx)
	})
}

// decisionHolds reports whether the batches during the fill cannot have affected its edits. Deciding again takes longer
// than all the rest of a switch.
func (c *Reload) decisionHolds(ctx context.Context) bool {
	r := c.filling.r
	if len(r.Resends) > 0 || len(r.editedSinks(c.Reconnected)) > 0 || layoutOf(c.DB) != c.layout {
		return false
	}
	if r.Change.CheckWaitingOutput(ctx, c.DB) != nil {
		return false
	}
	now, err := decide.Read(ctx, c.DB, nil)
	return err == nil && !r.HasNewFailures(now)
}

// layoutOf returns the current pebblestate.LayoutOf, or 0 if the store is closed.
func layoutOf(db *pebblestate.DB) uint64 {
	snap, err := db.Snapshot()
	if err != nil {
		return 0
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return pebblestate.LayoutOf(snap)
}

// update replaces the edits of the running fill with those of now, which was decided after the last batch. It returns
// ErrFillAgain if the two do not fill the same states.
func (c *Reload) update(now *filling) error {
	f := c.filling
	now.r.outdated = f.r.outdated
	if f.r.copied != nil && !now.fillReaders(f.r.copied, f.r.loaded) {
		return ErrFillAgain
	}
	if !now.followsBatches() || !slices.Equal(now.r.Filled, f.r.Filled) || !slices.Equal(now.r.Reindex, f.r.Reindex) {
		return ErrFillAgain
	}
	if !slices.Equal(now.r.Fill.Replayed, f.r.Fill.Replayed) {
		return ErrFillAgain
	}
	now.edits.Staged, now.edits.Replayed = f.edits.Staged, f.edits.Replayed
	f.r, f.edits = now.r, now.edits
	return nil
}

// finish completes the fill, and closes it if that fails.
func (c *Reload) finish(ctx context.Context) error {
	if err := c.filling.finish(ctx); err != nil {
		c.Close()
		return err
	}
	c.switched = true
	for _, copied := range c.copies {
		if err := copied.Finish(context.WithoutCancel(ctx)); err != nil {
			c.Logger.Warn("the tables are copied once more", "tables", copied.Sources(), "error", err)
		}
	}
	return nil
}
