package datadir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// errNotKept means that the ledger lacks some batch's changes, or that another plan made them.
var errNotKept = errors.New("the changes were not kept")

// keptWrites limits the writes of one commit. A batch also counts one for each shard, for its bookkeeping.
const keptWrites = 100_000

// keptState rebuilds one state from the ledger's kept changes, which needs neither the input nor the pipeline's code.
type keptState struct {
	from    *pebblestate.DB
	plan    uint64          // the hash of from's current plan
	schemas []state.Schema  // of the state, and of those that say whether it is complete
	db      *pebblestate.DB // its other states are not valid
	at      batch.Txid      // of db
}

// withKept calls f with snapshots in which one state is as of two txids, from <= to. It returns errNotKept without
// calling f if that needs a replay.
func (h *history) withKept(
	ctx context.Context, name string, from, to batch.Txid, f func(was, now *pebblestate.Snapshot) error,
) (err error) {
	current, ok, err := h.db.Plan(ctx)
	if err != nil {
		return err
	}
	k := &keptState{from: h.db, plan: current.Sum}
	err = withSnapshot(h.db, func(snap *pebblestate.Snapshot) (err error) {
		k.schemas, err = h.withEvidence(snap, name)
		return err
	})
	if query.MayFail(h.Plan, name) { // whether it could be read at those txids depends on other states
		return errNotKept
	}
	if err != nil || !ok || !h.Plan.Ledger.Changes || from >= h.last || to > h.last {
		return errNotKept
	}
	dir := filepath.Join(h.tmp, "kept")
	defer func() { _ = os.RemoveAll(dir) }() // it only frees space early; h.tmp is removed later
	if k.at, err = h.base(ctx, from, dir); err != nil {
		return err
	}
	k.db, err = pebblestate.Open(ctx, pebblestate.Options{
		Dir: dir, Pipeline: h.Plan.Name, Shards: h.db.Shards(), CreateIfMissing: true,
	})
	if err != nil {
		return err
	}
	defer k.db.Close() //nolint:errcheck // it is thrown away
	if k.at == 0 {     // a base has its own
		if err := k.db.SetPlan(ctx, current); err != nil {
			return err
		}
	}
	if tables, err := h.unchecked(ctx, k.db, name); err != nil || len(tables) > 0 { // no kept change shows the check
		return errNotKept
	}
	if err := k.advance(ctx, from); err != nil {
		return err
	}
	return withSnapshot(k.db, func(was *pebblestate.Snapshot) error {
		later := h.db
		if to < h.last {
			if err := k.advance(ctx, to); err != nil {
				return err
			}
			later = k.db
		}
		return withSnapshot(later, func(now *pebblestate.Snapshot) error { return f(was, now) })
	})
}

// withEvidence returns the schema of a state, followed by those of its query.Evidence.
func (h *history) withEvidence(snap *pebblestate.Snapshot, name string) ([]state.Schema, error) {
	answers, err := h.gate.At(snap)
	if err != nil {
		return nil, err
	}
	own, err := query.Schema(snap, name)
	all := []state.Schema{own}
	for _, e := range answers.Evidence(snap, name) {
		if s, exists := snap.Schema(e.State); exists {
			all = append(all, s)
		}
	}
	return all, err
}

// advance applies the kept changes up to a txid.
func (k *keptState) advance(ctx context.Context, to batch.Txid) error {
	if k.at == to {
		return nil
	}
	var commits []pebblestate.Commit
	var writes int64
	for e, err := range k.from.Store().Entries(ctx, k.at+1, to) {
		if err != nil {
			return err
		}
		sets, kept, err := k.from.Changes(ctx, e.Txid)
		if err != nil {
			return err
		}
		reset := replay.NoBatch(&e) != "" && len(e.Migrated) == 0
		if e.Txid != k.at+1 || !reset && (!kept || e.Plan != k.plan) {
			return errNotKept
		}
		c := pebblestate.Commit{Entry: txstate.Entry{Txid: e.Txid, Attempt: e.Attempt, Time: e.Time}}
		c.Sets = slices.DeleteFunc(sets, func(s *state.WriteSet) bool {
			return !slices.ContainsFunc(k.schemas, func(own state.Schema) bool { return own.Name == s.State })
		})
		if len(commits) == 0 {
			c.Schemas = k.schemas
		}
		for _, s := range e.States { // the sets share their memory with those of the other states
			writes += s.Writes
		}
		commits = append(commits, c)
		writes += int64(k.from.Shards())
		k.at = e.Txid
		if writes >= keptWrites || k.at == to {
			if err := k.db.Commit(ctx, commits); err != nil {
				return err
			}
			commits, writes = nil, 0
		}
	}
	if k.at != to {
		return errNotKept
	}
	return nil
}
