package datadir

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// errNotKept means that the ledger lacks some batch's changes, or that they do not fit the store's present states.
var errNotKept = errors.New("the changes were not kept")

// keptWrites limits the writes of one commit. A batch also counts one for each shard, for its bookkeeping.
const keptWrites = 100_000

// keptStore rebuilds states from the ledger's kept changes, which needs neither the input nor the pipeline's code.
type keptStore struct {
	from       *pebblestate.DB
	plan       uint64                  // the hash of from's current plan
	schemas    map[string]state.Schema // of the states that it rebuilds
	db         *pebblestate.DB
	withTables bool       // the reader may need static tables
	at         batch.Txid // of db
}

// fromKept opens the copy in dir, which is as of the txid base, and brings the states in a scope up to a later txid. After
// errNotKept, dir is of no further use.
func (h *history) fromKept(ctx context.Context, dir string, base, txid batch.Txid, s *scope) (*keptStore, error) {
	current, ok, err := h.db.Plan(ctx)
	if err != nil || !ok {
		return nil, errors.Join(err, errNotKept)
	}
	k := &keptStore{from: h.db, plan: current.Sum, at: base, withTables: !s.isNamed}
	err = withSnapshot(h.db, func(snap *pebblestate.Snapshot) (err error) {
		k.schemas, err = h.withEvidence(snap, s)
		return err
	})
	if err != nil {
		return nil, err
	}
	k.db, err = pebblestate.Open(ctx, pebblestate.Options{
		Dir: dir, Pipeline: h.Plan.Name, Shards: h.db.Shards(), CreateIfMissing: true,
	})
	if err != nil {
		return nil, err
	}
	if err := h.beginKept(ctx, k, current); err != nil {
		return nil, errors.Join(err, k.db.Close())
	}
	if err := k.advance(ctx, txid, s.crosses()); err != nil {
		return nil, errors.Join(err, k.db.Close())
	}
	return k, nil
}

// beginKept gives a copy the store's current plan, and removes the states that would miss batches.
func (h *history) beginKept(ctx context.Context, k *keptStore, current pebblestate.Plan) error {
	if err := k.db.SetPlan(ctx, current); err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(k.schemas))
	if tables, err := h.unchecked(ctx, k.db, names...); err != nil || len(tables) > 0 { // no kept change shows the check
		return errNotKept
	}
	return replay.DropStates(ctx, k.db, func(name string) bool { return !k.rebuilds(name) })
}

// withEvidence returns the schemas of the states in a scope, and those of their query.Evidence.
func (h *history) withEvidence(snap *pebblestate.Snapshot, s *scope) (map[string]state.Schema, error) {
	answers, err := h.gate.At(snap)
	if err != nil {
		return nil, err
	}
	stored, err := snap.Schemas()
	all := map[string]state.Schema{}
	for _, own := range stored {
		if !s.has(own.Name) {
			continue
		}
		all[own.Name] = own
		for _, e := range answers.Evidence(snap, own.Name) {
			if schema, exists := snap.Schema(e.State); exists {
				all[e.State] = schema
			}
		}
	}
	return all, err
}

func (k *keptStore) rebuilds(name string) bool {
	_, ok := k.schemas[name]
	return ok
}

// advance applies the kept changes up to a txid. crosses says that the changes of the pipeline on the way have left
// the states alone.
func (k *keptStore) advance(ctx context.Context, to batch.Txid, crosses bool) error {
	var commits []pebblestate.Commit
	var writes int64
	for e, err := range k.from.Store().Entries(ctx, k.at+1, to) {
		if err != nil {
			return err
		}
		isOfOtherPlan := len(e.Migrated) > 0 || e.Plan != k.plan && replay.NoBatch(&e) == ""
		if e.Txid != k.at+1 || isOfOtherPlan && !crosses {
			return errNotKept
		}
		c, err := k.commitOf(ctx, &e)
		if err != nil {
			return err
		}
		if len(commits) == 0 {
			for _, name := range slices.Sorted(maps.Keys(k.schemas)) {
				c.Schemas = append(c.Schemas, k.schemas[name])
			}
		}
		for _, s := range e.States { // the sets share their memory with those of the other states
			writes += s.Writes
		}
		commits = append(commits, c)
		writes += int64(k.from.Shards())
		k.at = e.Txid
		if writes >= keptWrites || len(c.Statics) > 0 || k.at == to {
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

// commitOf returns what an entry has written to the states, with the static tables that it was the first to use.
func (k *keptStore) commitOf(ctx context.Context, e *txstate.Entry) (pebblestate.Commit, error) {
	c := pebblestate.Commit{Entry: txstate.Entry{Txid: e.Txid, Attempt: e.Attempt, Time: e.Time}}
	if replay.NoBatch(e) != "" {
		return c, nil
	}
	sets, kept, err := k.from.Changes(ctx, e.Txid)
	if err != nil {
		return c, err
	}
	if !kept {
		return c, errNotKept
	}
	c.Sets = slices.DeleteFunc(sets, func(s *state.WriteSet) bool { return !k.rebuilds(s.State) })
	if !k.withTables || e.Imported != "" { // the static tables of an import only hold the imported rows
		return c, nil
	}
	for _, v := range e.Statics {
		table, ok, err := k.from.StaticWith(ctx, v.Name, v.Digest)
		if err != nil {
			return c, err
		}
		if !ok {
			return c, errNotKept
		}
		c.Statics = append(c.Statics, table)
	}
	return c, nil
}
