package datadir

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

// Savepoints opens the directory or bucket at where. If where is empty, it opens the location that the pipeline
// configures, or else a directory in Root. The caller closes it.
func (t *Target) Savepoints(ctx context.Context, where string) (savepoint.Place, error) {
	return savepoint.Open(ctx, cmp.Or(where, t.Plan.Savepoints.To, t.localSavepoints()), t.Plan.Name)
}

func (t *Target) localSavepoints() string { return filepath.Join(t.Root, names.Savepoints) }

// CreateSavepoint copies the store to place, whether or not the pipeline is running. An empty name means txid-<txid>.
func CreateSavepoint(ctx context.Context, t *Target, place savepoint.Place, name string) (savepoint.Info, error) {
	abs, err := filepath.Abs(t.Dir)
	if err != nil {
		return savepoint.Info{}, err
	}
	if err := requireStore(ctx, t.Dir); err != nil {
		return savepoint.Info{}, err
	}
	info, err := place.Create(ctx, name, abs, time.Now(), t.checkpoint)
	return info, cmdline.UsageIfConfiguration(err)
}

// checkpoint copies the store to a new directory, through the running process if there is one.
func (t *Target) checkpoint(ctx context.Context, to string) error {
	live, release, err := t.live()
	if err == nil {
		defer release()
		if _, err = live.Checkpoint(ctx, to); !holdsNoStore(err) {
			return err
		}
	} else if !errors.Is(err, server.ErrNotRunning) {
		return err
	}
	offline := t.withWritable(ctx, nil, func(db *pebblestate.DB) error { // a checkpoint flushes the write-ahead log
		_, err := db.Checkpoint(ctx, to)
		return err
	})
	if batch.CodeOf(offline) == batch.CodeStoreInUse && !errors.Is(err, server.ErrNotRunning) {
		return err // the process holds the store after all
	}
	return offline
}

// OnlyCopy returns the named savepoint if its results would be lost with it: neither the store nor another savepoint in
// place has reached its txid in the same history. Otherwise it returns nil.
func OnlyCopy(ctx context.Context, t *Target, place savepoint.Place, name string) *savepoint.Info {
	all, _ := place.List(ctx) // one that cannot be read is no copy
	i := slices.IndexFunc(all, func(s savepoint.Info) bool { return s.Name == name })
	if i < 0 || all[i].Txid == 0 {
		return nil
	}
	it := &all[i]
	inStore := map[string]bool{}
	var last batch.Txid
	_ = t.withLedger(ctx, func(db *pebblestate.DB) error { // a store that cannot be read is no copy either
		snap, err := db.Store().Load(ctx)
		if err != nil {
			return err
		}
		last = snap.Txid
		for j := range all {
			inStore[all[j].Name] = all[j].Txid <= last && hasPassed(ctx, db, &all[j])
		}
		return nil
	})
	if inStore[name] || last == 0 && t.Plan.Journal != nil { // the journal rebuilds a missing store
		return nil
	}
	if slices.ContainsFunc(all, func(s savepoint.Info) bool {
		twin := s.Txid == it.Txid && s.Chain == it.Chain
		// The named savepoint is not in the store's history, so no savepoint in that history can descend from it.
		later := s.Txid > it.Txid && s.Identity == it.Identity && !inStore[s.Name]
		return s.Name != name && (twin || later)
	}) {
		return nil
	}
	return it
}

// hasPassed reports whether a savepoint is in the history of db. If the ledger has been trimmed beyond the savepoint's
// txid, the store's identity decides.
func hasPassed(ctx context.Context, db ledgerReader, info *savepoint.Info) bool {
	if first, _ := db.Ledger(); info.Txid < first {
		id, err := db.Identity(ctx)
		return err == nil && id == info.Identity
	}
	ours, _ := replay.InHistory(ctx, db, info) // false on an error
	return ours
}
