package migrate

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/fill"
	"github.com/tridentd/tridentd/pebblestate"
)

// Batches is what a reload needs of the running version.
type Batches interface {
	// Hold keeps new batches from beginning, or lets them again.
	Hold(held bool)
	// Copy begins to copy those of a plan's tables that are new or have other columns.
	Copy(ctx context.Context, p *plan.Plan) ([]Copy, error)
}

// Reload changes the store of a run, so that the run's new plan continues it. It makes the automatic changes and the
// declared migration. Any change of what the pipeline computes gets one ledger entry.
//
// Fill does most of the work while batches run, and Switch the rest while they wait. It is not safe for concurrent use.
type Reload struct {
	Run

	filling *filling // nil unless Fill has prepared the switch
	copies  []Copy
	replays atomic.Bool

	// These are what earlier attempts have found out.
	needsLoad bool
	uncopied  *uncopiedError
}

// ErrFillAgain means that a Switch has changed nothing, and needs another Fill.
var ErrFillAgain = errors.New("the new rows must be computed in another way")

// ReadsLedger reports whether the fill reruns the ledger, which must then not be trimmed. Any goroutine may call it.
func (c *Reload) ReadsLedger() bool { return c.replays.Load() }

// Close frees what Fill has computed, unless the store has switched to it. It must be called before the store is closed.
func (c *Reload) Close() {
	for _, copied := range c.copies {
		copied.Close()
	}
	if c.filling != nil {
		c.filling.close()
	}
	c.filling, c.copies = nil, nil
}

// Fill computes the new rows, and returns when it has caught up with the batches.
func (c *Reload) Fill(ctx context.Context, batches Batches) error {
	if _, last := c.DB.Ledger(); last == 0 {
		return nil
	}
	err := c.fill(ctx, batches)
	if c.learn(err) {
		c.Close()
		err = c.fill(ctx, batches)
	}
	return misfit(c.Plan, err)
}

// learn reports whether another way to get the database's tables can avoid an error, and chooses that way.
func (c *Reload) learn(err error) bool {
	if uncopied, ok := errors.AsType[*uncopiedError](err); ok && c.uncopied == nil {
		c.uncopied = uncopied
		return true
	}
	if errors.Is(err, errNeedsLoad) && !c.needsLoad {
		c.Logger.Info("the first batch of the new version loads the new and changed tables, and other batches wait for that")
		c.needsLoad = true
		return true
	}
	return false
}

func (c *Reload) fill(ctx context.Context, batches Batches) error {
	m := c.migration(reloading)
	m.running = true
	_, r, e, err := m.decideInPlace(ctx)
	if err != nil || len(e.Did) == 0 {
		return err
	}
	f := m.newFilling(c.DB, r, e)
	if !f.followsBatches() {
		return nil
	}
	c.filling = f
	c.replays.Store(len(r.refilledFromInput()) > 0)
	if _, err := c.DB.DiscardStaged(); err != nil {
		return err
	}
	if err := c.addTables(ctx, batches); err != nil {
		return err
	}
	if err := f.addSteps(ctx); err != nil {
		return err
	}
	return fill.CatchUp(&f.env, func() error {
		err := f.round(ctx, false)
		if f.rounds == 1 { // the base snapshot at the switch flushes the memtables, and batches need not wait for most of that
			_ = c.DB.Flush(ctx) // the store logs its failure
		}
		return err
	}, batches.Hold)
}

// addTables adds the steps that copy tables from a database.
func (c *Reload) addTables(ctx context.Context, batches Batches) (err error) {
	f := c.filling
	switch {
	case c.uncopied != nil:
		return f.addSnapshot(ctx, c.uncopied)
	case c.needsLoad || !f.Plan.IsSQL():
		return nil
	}
	if c.copies, err = batches.Copy(ctx, f.Plan); err != nil || len(c.copies) == 0 {
		return err
	}
	return f.addLiveCopies(ctx, c.copies)
}

// Switch changes the store. No batch may run. Without a Fill before it, it does all the work.
func (c *Reload) Switch(ctx context.Context) (Result, error) {
	defer c.Close()
	if _, last := c.DB.Ledger(); last == 0 {
		stored, _, err := c.DB.Plan(ctx)
		if err != nil || stored.Sum == c.Plan.Sum() {
			return Result{}, err
		}
		return Result{}, checkSettledForReload(ctx, c.DB)
	}
	m := c.migration(reloading)
	m.filled = c.filling != nil
	result, err := m.inPlace(ctx, func(ctx context.Context, db *pebblestate.DB, e Edits, r *resolution) error {
		if c.filling == nil {
			return m.apply(ctx, db, e, r)
		}
		return c.finish(ctx, m.newFilling(db, r, e))
	})
	if c.learn(err) {
		return result, ErrFillAgain
	}
	return result, misfit(c.Plan, err)
}

// finish completes the fill. Some edits depend on the last batch, so they are taken from now, which has been decided
// after it.
func (c *Reload) finish(ctx context.Context, now *filling) error {
	defer c.Close()
	f := c.filling
	if f.r.copied != nil && !now.fillReaders(f.r.copied, f.r.loaded) {
		return ErrFillAgain
	}
	if !now.followsBatches() || !slices.Equal(now.r.Refill, f.r.Refill) || !slices.Equal(now.r.Reindex, f.r.Reindex) {
		return ErrFillAgain
	}
	now.edits.Staged, now.edits.Replayed = f.edits.Staged, f.edits.Replayed
	f.r, f.edits = now.r, now.edits
	if err := f.finish(ctx); err != nil {
		return err
	}
	for _, copied := range c.copies {
		if err := copied.Finish(context.WithoutCancel(ctx)); err != nil {
			c.Logger.Warn("the tables are copied once more", "tables", copied.Sources(), "error", err)
		}
	}
	return nil
}
