package pebblestate

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Migration describes how a change to a pipeline alters its store. It takes effect in one synced write. It is not a
// batch, but has its own ledger entry and txid. No two states or sources may end up with the same name, but one may
// take a name that another gives up.
type Migration struct {
	Entry txstate.Entry
	// Beneath changes the states beneath the recorded batches. Entry is not written, and no txid is used.
	Beneath bool
	Plan    Plan
	// Drop lists the states to delete, with all their rows.
	Drop []string
	// Rename renames states, and Sources renames the sources whose positions are kept. Both are keyed by the old name.
	Rename, Sources map[string]string
	// Schemas are the schemas of the states that change, by their new names.
	Schemas []state.Schema
	// Positions replace the stored positions of their partitions, by the new names of their sources.
	Positions []txstate.SavedPosition
	// Filled lists, by their new names, the states whose rows are replaced by those that Fill writes. Fill may read the
	// old rows from a snapshot. It is fastest if it writes rows in the order of Snapshot.ScanShard.
	Filled []state.Schema
	Fill   func(PutWrite) error
	// Complete, if set, finishes Entry after the rows are written, so that its digests can be computed meanwhile.
	Complete func(*txstate.Entry) error
	// Writes change a few rows of states that exist and are not filled, by their new names.
	Writes map[string][]state.Write
}

// Migrate applies m. Anything to drop or rename that does not exist is skipped. It panics if the txid of m.Entry does
// not follow the last committed one, and must not be called while batches are in flight. Batches may be recorded only
// if m.Beneath is set.
//
// The rows of Fill are written first, in pieces that no reader sees. After an error or a crash, the migration is either
// complete, or has left only those invisible rows, which DiscardStaged removes.
func (db *DB) Migrate(ctx context.Context, m Migration) error { return MigrateStaged(ctx, db, m, nil) }

// MigrateStaged is like DB.Migrate, but also moves the given states from their staged stores into db, replacing any
// states with the same names. Those stores must not be written afterwards.
func MigrateStaged(ctx context.Context, db *DB, m Migration, staged []StagedState) error {
	if p := db.Placement(); p.Seeded {
		return p.refuse("migrate", "it cannot be migrated")
	}
	return applyMigration(ctx, db, m, staged, nil)
}

// MigratePlaced is MigrateStaged for the store of a cluster's master. The slots must have prepared their part of the
// migration under the txid and attempt of m.Entry. inSlots lists the states whose new rows they hold. m must give those
// no rows, and must rename no state.
func MigratePlaced(ctx context.Context, db *DB, m Migration, staged []StagedState, inSlots []string) error {
	p := db.Placement()
	p.States = slices.DeleteFunc(p.States, func(name string) bool { return slices.Contains(m.Drop, name) })
	p.States = slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.States, inSlots))))
	return applyMigration(ctx, db, m, staged, &p)
}

// applyMigration also replaces the placement, unless placed is nil.
func applyMigration(ctx context.Context, db *DB, m Migration, staged []StagedState, placed *Placement) error {
	s := &staging{staged: map[string]*table{}}
	if len(m.Filled) > 0 {
		var err error
		if s, err = stage(ctx, db, m.Filled, m.Fill); err != nil {
			return err
		}
		if err := s.flush(); err != nil {
			return err
		}
	}
	for i := range staged {
		t, err := hostedTable(&staged[i])
		if err != nil {
			return err
		}
		s.staged[t.schema.Name] = t
	}
	if m.Complete != nil {
		if err := m.Complete(&m.Entry); err != nil {
			return err
		}
	}
	db.writing.Lock()
	defer db.writing.Unlock()
	if want := db.rec.committed.txid + 1; m.Entry.Txid != want || len(db.rec.recorded) > 0 && !m.Beneath {
		panic(fmt.Sprintf("pebblestate: migration as txid %d, expected %d; %d batches are recorded", m.Entry.Txid, want, len(db.rec.recorded)))
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	current := db.current.Load()
	if current == nil {
		return ErrClosed
	}
	w := newWriter(db, m.Entry.Txid, 0)
	states, err := w.migrateStates(&m, current.states)
	if err != nil {
		return err
	}
	if err := s.name(w.b, states); err != nil {
		return err
	}
	if err := w.migrateRows(m.Writes, states); err != nil {
		return err
	}
	if err := w.migratePositions(ctx, m.Sources, current); err != nil {
		return err
	}
	for i := range m.Positions {
		if err := w.set(positionKey(m.Positions[i].Partition), appendPosition(nil, &m.Positions[i])); err != nil {
			return err
		}
	}
	last := db.rec.committed
	if !m.Beneath {
		last = committed{txid: m.Entry.Txid, chain: m.Entry.Chain, time: m.Entry.Time}
		if err := w.set(keyCommitted, last.append(nil)); err != nil {
			return err
		}
		if err := w.set(txidKey(kindLedger, m.Entry.Txid), appendEntry(nil, &m.Entry)); err != nil {
			return err
		}
	}
	if err := w.putPlan(&m.Plan); err != nil {
		return err
	}
	placedBefore := db.rec.placement
	if placed != nil {
		if err := w.putPlacement(*placed); err != nil {
			return err
		}
		db.rec.placement = *placed // the write publishes it together with the states
	}
	if err := commitWrite(db, &write{b: w.b, committed: last, states: states}); err != nil {
		db.rec.placement = placedBefore
		return err
	}
	releaseCaches(current.states, states)
	return nil
}

// migrateRows applies Migration.Writes. Their states get new caches, which is simpler than updating the old caches.
func (w *writer) migrateRows(writes map[string][]state.Write, states map[string]*table) error {
	for _, name := range slices.Sorted(maps.Keys(writes)) {
		t := states[name]
		t.cache = cache.New(w.db.rec.budget, w.shards)
		for _, write := range writes[name] {
			w.key = t.appendKey(w.key[:0], write.Key, w.shards)
			if err := addWrite(w.b, w.key, write); err != nil {
				return err
			}
		}
	}
	return nil
}

// releaseCaches returns the memory of the caches that are no longer used to their budget.
func releaseCaches(before, after map[string]*table) {
	for _, c := range unusedCaches(before, after) {
		c.Release()
	}
}

// unusedCaches returns the caches that only the earlier states have, in any order.
func unusedCaches(before, after map[string]*table) (unused []*cache.Cache) {
	used := map[*cache.Cache]bool{}
	for _, t := range after { // order: a set
		used[t.cache] = true
	}
	for _, t := range before { // order: each by itself
		if !used[t.cache] {
			unused = append(unused, t.cache)
		}
	}
	return unused
}

// migrateStates drops and renames states and changes their schemas. It returns the resulting states.
func (w *writer) migrateStates(m *Migration, states map[string]*table) (map[string]*table, error) {
	kept := map[string]*table{}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		t := states[name]
		if slices.Contains(m.Drop, name) {
			if err := w.dropState(t, states); err != nil {
				return nil, err
			}
			continue
		}
		to, renamed := m.Rename[name]
		if !renamed {
			to = name
		} else if err := w.delete(stateKey(name)); err != nil {
			return nil, err
		}
		if kept[to] != nil {
			panic("pebblestate: a migration gives two states the name " + to)
		}
		c := *t
		c.schema.Name = to
		kept[to] = &c
	}
	for i := range m.Schemas {
		if t := kept[m.Schemas[i].Name]; t != nil {
			t.schema = m.Schemas[i]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		if t := kept[name]; states[name] == nil || states[name].id != t.id || slices.ContainsFunc(m.Schemas, func(s state.Schema) bool { return s.Name == name }) {
			if err := w.set(stateKey(name), appendState(nil, t.id, &t.schema)); err != nil {
				return nil, err
			}
		}
	}
	return kept, nil
}

// dropState removes a state's rows and its name, and makes sure that its ID is never reused.
func (w *writer) dropState(t *table, states map[string]*table) error {
	next, err := w.nextStateID(states)
	if err != nil {
		return err
	}
	if err := w.set(keyStates, enc.AppendUvarint(nil, next-1)); err != nil {
		return err
	}
	if err := w.b.DeleteRange(t.prefix, enc.PrefixEnd(t.prefix), nil); err != nil {
		return err
	}
	return w.delete(stateKey(t.schema.Name))
}

// migratePositions moves the positions of renamed sources to their new names. It deletes any positions that an earlier
// source has left under one of the new names.
func (w *writer) migratePositions(ctx context.Context, sources map[string]string, v *version) error {
	if len(sources) == 0 {
		return nil
	}
	it, err := snapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: []byte{kindPosition}, UpperBound: []byte{kindPosition + 1}})
	if err != nil {
		return w.db.failedRead(err)
	}
	taken := map[string]bool{}
	for _, to := range sources { // order: a set
		taken[to] = true
	}
	var moved []txstate.SavedPosition
	for it.First(); it.Valid() && err == nil; it.Next() {
		if bytes.Equal(it.Key(), keyHasArchive) {
			continue
		}
		var p txstate.SavedPosition
		if p, err = decodePosition(it.Key(), it.Value()); err != nil {
			err = w.db.undecodable(fmt.Sprintf("the position with key %x", it.Key()), err)
			break
		}
		to, ok := sources[p.Source]
		if !ok && !taken[p.Source] {
			continue
		}
		if err = w.delete(it.Key()); err != nil {
			break
		}
		if ok {
			p.Source = to
			moved = append(moved, p)
		}
	}
	if err := w.db.closed(it, err); err != nil {
		return err
	}
	for i := range moved { // after all deletions, because two sources may swap their names
		if err := w.set(positionKey(moved[i].Partition), appendPosition(nil, &moved[i])); err != nil {
			return err
		}
	}
	return w.migrateArchive(ctx, sources, v)
}

// Load creates a state with rows, or replaces its contents with them. Each key must occur once, in any order. Load uses
// as many writes as needed and no txid, so it is only for a store that is not used until it is complete. An
// error leaves a partial result.
func (db *DB) Load(ctx context.Context, schema state.Schema, rows iter.Seq2[Row, error]) (n int64, err error) {
	db.writing.Lock()
	defer db.writing.Unlock()
	current := db.current.Load()
	if current == nil {
		return 0, ErrClosed
	}
	w := newWriter(db, current.txid, 0)
	states := current.states
	if t := states[schema.Name]; t != nil {
		states = maps.Clone(states)
		delete(states, schema.Name)
		if err := w.dropState(t, current.states); err != nil {
			return 0, err
		}
	}
	states, err = w.putSchemas(&Commit{Schemas: []state.Schema{schema}}, states)
	if err != nil {
		return 0, err
	}
	t := states[schema.Name]
	flush := func() error {
		if err := syncBatch(db, w.b, current.txid); err != nil {
			return err
		}
		w = newWriter(db, current.txid, 0)
		return nil
	}
	for row, err := range rows {
		if err != nil {
			return n, err
		}
		w.key = append(appendShard(append(w.key[:0], t.prefix...), state.ShardOf(row.Key, w.shards)), row.Key...)
		if int64(w.b.Len()+len(w.key)+len(row.Value))+opBytes > min(w.limit, loadBytes) {
			if err := flush(); err != nil {
				return n, err
			}
			if err := ctx.Err(); err != nil {
				return n, context.Cause(ctx)
			}
			w.key = append(appendShard(append(w.key[:0], t.prefix...), state.ShardOf(row.Key, w.shards)), row.Key...)
		}
		if err := w.set(w.key, row.Value); err != nil {
			return n, err
		}
		n++
	}
	if err := flush(); err != nil {
		return n, err
	}
	return n, db.publish(db.rec.committed.txid, states)
}

// loadBytes bounds one write of Load.
const loadBytes = 8 << 20

// newStateID returns the id for a new state. It reads the store only for the first new state in a write: the key shares
// its block with the stored plan, which can be too large for the cache.
func (w *writer) newStateID(states map[string]*table) (_ uint64, err error) {
	if h := w.db.hosting; h != nil {
		return h.reserveID()
	}
	if w.lastID == 0 {
		w.lastID, err = w.nextStateID(states)
	} else {
		w.lastID++
	}
	return w.lastID, err
}

// nextStateID returns an ID that no state has ever had. keyStates covers the IDs of dropped and staged states.
func (w *writer) nextStateID(states map[string]*table) (uint64, error) {
	b, err := w.db.value(keyStates)
	if err != nil {
		return 0, err
	}
	var highest uint64
	if b != nil {
		r := enc.NewReader(b)
		highest = r.Uvarint()
		if err := r.Done(); err != nil {
			return 0, w.db.undecodable("the highest id of a state", err)
		}
	}
	for _, t := range states { // order: a maximum
		highest = max(highest, t.id)
	}
	return highest + 1, nil
}
