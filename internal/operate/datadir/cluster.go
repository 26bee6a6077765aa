package datadir

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

// gather copies the rows of a cluster's slots into db, unless db already has all rows. It takes the number of slots
// from the store, because the pipeline's setting may have changed.
func (t *Target) gather(ctx context.Context, db *pebblestate.DB) error {
	placed := db.Placement()
	if !placed.Seeded {
		return share.Gather(ctx, db, nil)
	}
	if t.Plan == nil || t.Plan.Cluster == nil {
		return cmdline.UsageErrorf("%s belongs to a cluster, whose %d slots keep the rows in Kafka: "+
			"name a pipeline file that has the setting cluster", t.Dir, placed.Slots)
	}
	f, err := t.Plan.Cluster.Open(fabric.Options{Pipeline: t.Plan.Name, Slots: placed.Slots, Logger: quiet().Logger})
	if err != nil {
		return cmdline.UsageError(err)
	}
	defer f.Close()
	return share.Gather(ctx, db, f)
}

// gatherToChange is like gather, for a command that then changes the store. It first checks that the slots have
// delivered their output, because they are seeded again after the change.
func (t *Target) gatherToChange(ctx context.Context, db *pebblestate.DB) error {
	if err := deliver.CheckSettled(ctx, t.Plan, quiet().Logger); err != nil {
		return err
	}
	return t.gather(ctx, db)
}

// withRows calls f with a store that has all rows. Usually that is db, the read-only store in t.Dir. If the rows are in
// a cluster's slots, f gets a temporary, writable copy of db into which they have been gathered.
func (t *Target) withRows(ctx context.Context, db *pebblestate.DB, f func(*pebblestate.DB) error) (err error) {
	if !db.Placement().Seeded {
		return f(db)
	}
	tmp, remove, err := savepoint.MakeCopies(t.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	dir := filepath.Join(tmp, "store")
	if err := pebblestate.LinkStore(ctx, db, dir); err != nil {
		return err
	}
	if err := pebblestate.LinkBases(ctx, t.Dir, dir); err != nil {
		return err
	}
	whole, err := pebblestate.Open(ctx, t.bounded(pebblestate.Options{Dir: dir, Pipeline: db.Pipeline()}))
	if err != nil {
		return err
	}
	if err = t.gather(ctx, whole); err == nil {
		err = f(whole)
	}
	return errors.Join(err, whole.Close())
}

// withWritable calls f with the store of a stopped pipeline, for work that needs write access but changes nothing. f
// may get a copy, as from withRows. lock is that of t.Dir, if the caller holds it.
func (t *Target) withWritable(ctx context.Context, lock *pebblestate.Lock, f func(*pebblestate.DB) error) error {
	o := t.bounded(pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name, Lock: lock})
	db, err := pebblestate.Open(ctx, o)
	if err != nil {
		return err
	}
	if db.Placement().Seeded {
		if err := db.Close(); err != nil {
			return err
		}
		o.ReadOnly = true
		if db, err = pebblestate.Open(ctx, o); err != nil {
			return err
		}
	}
	return errors.Join(t.withRows(ctx, db, f), db.Close())
}
