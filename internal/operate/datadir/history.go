package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

// history rebuilds a store as of earlier txids. It begins at the nearest base snapshot or savepoint, and then applies the
// ledger's kept changes or replays its batches.
type history struct {
	*Target
	place savepoint.Place
	db    *pebblestate.DB // the current store
	gate  *query.ReadGate // for db and for the rebuilt stores
	last  batch.Txid      // its last committed txid
	tmp   string          // holds the rebuilt stores

	scopes map[batch.Txid]*scope // of the stores that were rebuilt in part
	kept   *keptStore            // the store that is being read, if it was rebuilt from kept changes
}

// withHistory calls f with the history of the target's store, and then removes what was rebuilt.
func (t *Target) withHistory(ctx context.Context, f func(*history) error) error {
	return t.withStore(ctx, func(db *pebblestate.DB) (err error) {
		snap, err := db.Store().Load(ctx)
		if err != nil {
			return err
		}
		place, perr := t.Savepoints(ctx, "")
		if perr != nil { // a replay can start earlier instead
			t.notef("savepoints can't be used: %v", perr)
			place = savepoint.At(t.localSavepoints(), t.Plan.Name)
		}
		defer place.Close() //nolint:errcheck // it was only read
		tmp, remove, err := scratch.Make("", "tridentd-past-")
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, remove()) }()
		h := &history{Target: t, place: place, db: db, last: snap.Txid, tmp: tmp, scopes: map[batch.Txid]*scope{}}
		h.gate = query.NewReadGate(t.Plan, query.ReadGateOptions{Refusal: t.refusal(ctx, db), Check: h.checkRebuilt})
		return f(h)
	})
}

// at calls f with a snapshot of the store as of txid. state is the one that f reads, or anyState. f may call at again, for
// the same state and a later txid.
func (h *history) at(ctx context.Context, txid batch.Txid, state string, f func(*pebblestate.Snapshot) error) error {
	switch {
	case txid > h.last:
		return cmdline.UsageErrorf("txid %d isn't committed: the last is %d", txid, h.last)
	case txid == h.last:
		return withSnapshot(h.db, f)
	}
	switch err := h.continueKept(ctx, txid, state); {
	case err == nil:
		return withSnapshot(h.kept.db, f)
	case !errors.Is(err, errNotKept):
		return err
	}
	db, err := h.rebuild(ctx, txid, state)
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // it is thrown away
	defer func() { h.kept = nil }()
	return withSnapshot(db, func(snap *pebblestate.Snapshot) error {
		if err := h.checkExisted(ctx, snap, state); err != nil {
			return err
		}
		return f(snap)
	})
}

// continueKept brings h.kept up to a later txid, which is quicker than to begin at a copy again.
func (h *history) continueKept(ctx context.Context, txid batch.Txid, state string) error {
	if h.kept == nil || state == anyState {
		return errNotKept
	}
	s, err := h.scopeOf(ctx, state, h.kept.at, txid)
	if err != nil {
		return err
	}
	if err := h.kept.advance(ctx, txid, s.crosses()); err != nil {
		return err
	}
	h.scopes[txid] = s
	return nil
}

// refusedAt rewords the gate's refusal of an earlier txid, which no wait or repair will make readable. It returns other
// errors as they are.
func (h *history) refusedAt(txid batch.Txid, err error) error {
	e, coded := errors.AsType[*batch.Error](err)
	if !coded || txid == h.last || e.Code != batch.CodeLoading && e.Code != batch.CodeSuspended {
		return err
	}
	return phrase.NewError(batch.Permanent, e.Code, e.Op, phrase.Errorf("at txid %d, %w", txid, e.Err),
		phrase.Plain("choose an earlier or a later txid"))
}

// rebuild builds and opens the store as of txid.
func (h *history) rebuild(ctx context.Context, txid batch.Txid, state string) (*pebblestate.DB, error) {
	dir := filepath.Join(h.tmp, txid.String())
	if txid == 0 { // a replay would take 0 to mean the last txid
		o := pebblestate.Options{Dir: dir, Pipeline: h.Plan.Name, Shards: h.db.Shards(), CreateIfMissing: true}
		return pebblestate.Open(ctx, o)
	}
	db, err := h.build(ctx, txid, state, dir)
	if err != nil && h.trimmed(ctx, txid, dir) {
		return openOffline(ctx, dir)
	}
	return db, cmdline.UsageIfConfiguration(err)
}

// build creates the store as of txid in dir. If a copy of exactly that txid exists, build needs neither the input nor
// the pipeline that produced it.
func (h *history) build(ctx context.Context, txid batch.Txid, state, dir string) (*pebblestate.DB, error) {
	base, err := h.base(ctx, txid, dir)
	if err != nil {
		return nil, err
	}
	if base == txid {
		return openOffline(ctx, dir)
	}
	s, err := h.scopeOf(ctx, state, base, txid)
	if err != nil {
		return nil, err
	}
	if h.Plan.Ledger.Changes {
		h.kept, err = h.fromKept(ctx, dir, base, txid, s)
		if err == nil {
			h.scopes[txid] = s
			return h.kept.db, nil
		}
		if !errors.Is(err, errNotKept) {
			return nil, err
		}
		if err := os.RemoveAll(dir); err != nil {
			return nil, err
		}
		if base, err = h.base(ctx, base, dir); err != nil {
			return nil, err
		}
	}
	if s.isAffected {
		return nil, h.tooEarly(ctx, state, txid)
	}
	return h.replay(ctx, dir, base, txid, s)
}

// replay brings the copy in dir from the txid base up to a later one, and opens it.
func (h *history) replay(ctx context.Context, dir string, base, txid batch.Txid, s *scope) (*pebblestate.DB, error) {
	o := replay.Options{
		Store: h.db, Dir: dir, Scratch: true, Base: base > 0, To: txid, MemoryLimit: h.MemoryLimit,
		SkipStates: h.db.Placement().Seeded, // see rollForward
	}
	if err := replay.Rebuild(ctx, h.Plan, o, s.edits, s.states); err != nil {
		return nil, err
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: dir, Pipeline: h.Plan.Name, CacheBytes: offlineCache})
	if err != nil {
		return nil, err
	}
	if err := h.markChecked(ctx, db, base, txid, s.states); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	if s.edits.Any() {
		h.scopes[txid] = s
	}
	return db, nil
}

// trimmed restores the store's newest savepoint of exactly txid to dir, if the ledger no longer reaches back to txid.
// It reports whether it did.
func (h *history) trimmed(ctx context.Context, txid batch.Txid, dir string) bool {
	id, err := h.db.Identity(ctx)
	if first, _ := h.db.Ledger(); err != nil || txid >= first || os.RemoveAll(dir) != nil {
		return false
	}
	all, _ := h.place.List(ctx)
	for _, info := range slices.Backward(all) {
		if info.Txid != txid || info.Identity != id {
			continue
		}
		if _, err := h.place.Restore(ctx, info.Name, dir); err == nil {
			h.notef("txid %d was read from savepoint %s: the ledger has been trimmed, "+
				"so it is unknown whether a restore has undone it since", txid, info.Name)
			return true
		}
	}
	return false
}

// base restores the newest base snapshot or savepoint of this store's history up to txid to dir, and returns its txid,
// or 0 if there is none. It skips unusable ones, because a replay can start earlier.
func (h *history) base(ctx context.Context, txid batch.Txid, dir string) (batch.Txid, error) {
	all, err := h.copies(ctx)
	if err != nil {
		return 0, err
	}
	all = slices.DeleteFunc(all, func(i savepoint.Info) bool { return i.Txid > txid })
	sorting.Stable(all, func(a, b savepoint.Info) int { return cmp.Compare(b.Txid, a.Txid) })
	for _, info := range all {
		if info.Name != "" {
			if ok, err := restoreOurs(ctx, h.db, h.place, &info, dir); ok || err != nil {
				return info.Txid, err
			}
		} else if _, err := h.db.RestoreBase(ctx, info.Txid, dir); err == nil || ctx.Err() != nil {
			return info.Txid, err
		}
		if err := os.RemoveAll(dir); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// copies lists the base snapshots, which have no name, followed by the savepoints. Bases come first because they are
// local.
func (h *history) copies(ctx context.Context) (all []savepoint.Info, _ error) {
	bases, err := h.db.Bases()
	for _, b := range bases {
		all = append(all, savepoint.Info{Txid: b.Txid})
	}
	saved, _ := h.place.List(ctx) // a replay can start elsewhere
	return append(all, saved...), err
}

// storedName returns the name under which the store has the rows that a reader has named, or else anyState.
func (h *history) storedName(name string) (stored string) {
	_ = withSnapshot(h.db, func(snap *pebblestate.Snapshot) error { // the read that follows reports an error
		table, err := h.gate.Table(snap, name)
		if err == nil && table.Stream == nil {
			stored = table.Schema.Name
		}
		return err
	})
	return stored
}

// txidAt returns the last txid that had committed at the given time.
func (h *history) txidAt(ctx context.Context, at time.Time) (batch.Txid, error) {
	var found, first batch.Txid
	for e, err := range h.db.Store().Entries(ctx, 1, 0) {
		if err != nil {
			return 0, err
		}
		if first == 0 {
			first = e.Txid
		}
		if e.Committed.After(at) {
			break
		}
		found = e.Txid
	}
	if found == 0 && first > 1 {
		return 0, fmt.Errorf("the ledger begins at txid %d, which committed after %s: earlier entries have been trimmed", first, at.Format(time.RFC3339))
	}
	return found, nil
}

// restoreOurs restores a savepoint to dir if it belongs to the history of db and is intact. It reports whether it did.
func restoreOurs(ctx context.Context, db ledgerReader, place savepoint.Place, info *savepoint.Info, dir string) (bool, error) {
	if ours, err := replay.InHistory(ctx, db, info); !ours {
		return false, err
	}
	if _, err := place.Restore(ctx, info.Name, dir); err != nil {
		return false, ctx.Err()
	}
	return true, nil
}
