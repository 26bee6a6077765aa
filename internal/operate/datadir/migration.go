package datadir

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/pebblestate"
)

// PlanMigration compares the pipeline with the one that wrote the store, and returns what Migrate would do.
func PlanMigration(ctx context.Context, t *Target, o migrate.Options) (m migrate.Result, err error) {
	o.Automatic = true
	o.Stopped = !t.isRunning(ctx)
	var placed bool
	preview := func(db *pebblestate.DB) (err error) {
		if err := t.reimport(ctx, db); err != nil {
			return err
		}
		placed = db.Placement().Seeded
		m, err = migrate.Preview(ctx, t.toMigrate(), db, o)
		return err
	}
	err = t.withPlaced(ctx, preview)
	lacksRows := m.DependsOnRows || batch.CodeOf(err) == batch.CodeConfiguration // the code of a read that is refused
	if placed && lacksRows {
		err = t.withStore(ctx, preview)
	}
	return m, err
}

// Migrate adapts the store of a stopped pipeline to the changed pipeline. If the pipeline declares a migration that the
// store has not applied, its decisions are added to o. If o has none, so are those that SQL implies, and if these are
// the only ones, it changes the store in place. Otherwise it creates a savepoint, migrates a copy of the store and then
// replaces the store with the copy. No other process can open the store meanwhile.
func Migrate(ctx context.Context, t *Target, o migrate.Options) (m migrate.Result, err error) {
	if t.isRunning(ctx) {
		return m, t.errMigratesRunning()
	}
	if err := requireStore(ctx, t.Dir); err != nil {
		return m, err
	}
	o.Automatic = true
	o.Stopped = true
	if t.Plan.Following.Views != nil {
		if err := t.withLedger(ctx, func(db *pebblestate.DB) error { return t.reimport(ctx, db) }); err != nil {
			return m, err
		}
	}
	if t.Plan.InSQL && t.Plan.Cluster == nil && !o.Decides() {
		if m, done, err := t.migrateInPlace(ctx, o); done || err != nil {
			return m, err
		}
	}
	swap, err := dirswap.New(t.Dir, t.notef)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, swap.Unlock()) }()
	if err := swap.Begin(ctx, true); err != nil {
		return m, err
	}
	resolved := *t
	resolved.Dir = swap.Dir()
	target := resolved.toMigrate()
	err = resolved.withWritable(ctx, swap.Held(), func(db *pebblestate.DB) (err error) {
		if err := deliver.CheckSettled(ctx, t.Plan, quiet().Logger); err != nil {
			return err
		}
		m, err = migrate.Stage(ctx, target, db, swap, o)
		return err
	})
	if err != nil || m.Txid == 0 {
		return m, err
	}
	return m, migrate.Install(target, swap)
}

// errMigratesRunning refuses to migrate the store of a running pipeline. One in Go cannot be reloaded.
func (t *Target) errMigratesRunning() error {
	if t.Plan.InGo {
		return t.errRunning()
	}
	return cmdline.UsageErrorf("a daemon is using %s: stop it first; or, to change the running pipeline, declare any decisions "+
		"in its file and %s", t.Dir, cmdline.Reload.Run())
}

// migrateInPlace changes the store itself, and its journal with it. done is false if the migration needs a copy.
func (t *Target) migrateInPlace(ctx context.Context, o migrate.Options) (m migrate.Result, done bool, err error) {
	db, err := pebblestate.Open(ctx, t.bounded(pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name, Journal: t.journal}))
	if err != nil {
		return m, false, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if fits, err := migrate.FitsInPlace(ctx, t.Plan, db, o); !fits || err != nil {
		return m, false, err
	}
	if err := deliver.CheckSettled(ctx, t.Plan, quiet().Logger); err != nil {
		return m, false, err
	}
	m, err = migrate.InPlace(ctx, t.toMigrate(), db, o)
	return m, true, err
}

// reimport gives an edited file the current definitions of the views that it follows.
func (t *Target) reimport(ctx context.Context, db *pebblestate.DB) error {
	p, err := migrate.Reimport(ctx, t.Plan, db)
	if err == nil {
		t.Plan = p
	}
	return err
}

func (t *Target) toMigrate() *migrate.Target {
	return &migrate.Target{Plan: t.Plan, Root: t.Root, Dir: t.Dir, MemoryLimit: t.MemoryLimit, Notify: t.Notify}
}
