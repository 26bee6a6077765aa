package datadir

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/pebblestate"
)

// discardedSuffix follows the name of a data directory that StartOver has moved aside. A timestamp follows it.
const discardedSuffix = ".discarded-"

// StartOver moves the store of a stopped pipeline aside, so that a run with engine.Options.Fresh begins with nothing. It
// deletes no rows, but drops the pipeline's replication slot. With a journal it leaves an empty store, and
// must be called inside Target.Restoring. It refuses to discard posted records, unless discardsPosted is true.
func StartOver(ctx context.Context, t *Target, discardsPosted bool) (err error) {
	if t.Plan.Cluster != nil {
		return cmdline.UsageErrorf("--start-over is not for a cluster, whose workers all have rows: give the pipeline a new name instead")
	}
	if err := t.refuseRunning(ctx); err != nil {
		return err
	}
	if !discardsPosted {
		if err := checkStartOver(ctx, t); err != nil {
			return err
		}
	}
	t = new(*t) // the run that follows must not begin with this import
	t.takeStoredImport(ctx)
	if len(t.Plan.Connections()) > 0 && pebblestate.Exists(t.Dir) { // only the store knows the name of its slot
		if err := Detach(ctx, t); err != nil {
			return err
		}
	}
	swap, err := dirswap.New(t.Dir, t.notef)
	if err != nil {
		return err
	}
	dir := swap.Dir()
	// The stores that migrations and restores have replaced go too, because a run refuses to begin next to them.
	stores, err := pebblestate.Aside(dir)
	if err != nil {
		return err
	}
	if pebblestate.Present(dir) {
		unlock, err := t.Lock(ctx) // a command may be reading it
		if err != nil {
			return err
		}
		if err := unlock(); err != nil {
			return err
		}
		stores = append(stores, dir)
	}
	if len(stores) == 0 {
		return nil
	}
	aside := dir + discardedSuffix + time.Now().UTC().Format("20060102T150405.000") // clock: only the name depends on it
	if err := os.Mkdir(aside, 0o750); err != nil {
		return err
	}
	for _, store := range stores {
		if err := platform.RenameDurably(store, filepath.Join(aside, filepath.Base(store))); err != nil {
			return err
		}
	}
	t.notef("starting over: the earlier results are in %s, which you can delete", aside)
	if t.Plan.Journal == nil {
		return os.MkdirAll(dir, 0o750) // t.Dir may be a link to it
	}
	empty, err := pebblestate.Open(ctx, pebblestate.Options{Dir: dir, Pipeline: t.Plan.Name, Shards: plan.DefaultShards, CreateIfMissing: true})
	if err != nil {
		return err
	}
	return empty.Close()
}
