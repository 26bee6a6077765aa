package pebblestate

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/state"
)

// PutWrite receives a write to a state. It must not retain the write.
type PutWrite func(name string, w state.Write) error

// staging writes the rows of states in pieces, under ids that no state has. Readers cannot see them until one last write
// gives them the states' names, so an error or a crash before that leaves the store as it was.
type staging struct {
	ctx     context.Context
	db      *DB
	earlier uint64 // the highest id that was assigned before
	staged  map[string]*table
	b       *pebble.Batch // the next write
	key     []byte
}

// stage reserves ids for some states, and writes the rows that fill puts.
func stage(ctx context.Context, db *DB, states []state.Schema, fill func(PutWrite) error) (*staging, error) {
	s := &staging{ctx: ctx, db: db, staged: map[string]*table{}}
	if err := s.write(func(v *version) error { return s.reserve(v, states) }); err != nil {
		return nil, err
	}
	return s, fill(s.put)
}

// write calls complete, which may add operations to s.b, and then applies and syncs s.b.
func (s *staging) write(complete func(*version) error) error {
	s.db.writing.Lock()
	defer s.db.writing.Unlock()
	return s.writeLocked(complete)
}

func (s *staging) writeLocked(complete func(*version) error) error {
	v := s.db.current.Load()
	if v == nil {
		return ErrClosed
	}
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	if s.b == nil {
		s.b = pebbleOf(s.db).NewBatch()
	}
	if err := complete(v); err != nil {
		return err
	}
	full := s.b
	s.b = pebbleOf(s.db).NewBatch()
	return syncBatch(s.db, full, v.txid)
}

// reserve assigns new IDs to the states. It stores the highest one, so that no release reuses them after a crash.
func (s *staging) reserve(v *version, states []state.Schema) error {
	next, err := (&writer{db: s.db}).nextStateID(v.states)
	if err != nil {
		return err
	}
	s.earlier = next - 1
	for _, schema := range states {
		c := cache.New(s.db.rec.budget, s.db.format.Shards)
		s.staged[schema.Name] = &table{id: next, prefix: rowPrefix(next), schema: schema, cache: c}
		next++
	}
	return s.b.Set(keyStates, enc.AppendUvarint(nil, next-1), nil)
}

// stagingBytes is the size at which put flushes the buffered rows.
const stagingBytes = 2 << 20

func (s *staging) put(name string, w state.Write) error {
	t := s.staged[name]
	if t == nil {
		return batch.NewError(batch.Permanent, batch.CodeInternal, "fill", phrase.Errorf("%s is not being filled", phrase.State(name)), "")
	}
	s.key = t.appendKey(s.key[:0], w.Key, s.db.format.Shards)
	if err := addWrite(s.b, s.key, w); err != nil {
		return err
	}
	if int64(s.b.Len()) < min(stagingBytes, s.db.opts.MaxBatchBytes) {
		return nil
	}
	return s.flush()
}

// flush writes the rows that put has buffered.
func (s *staging) flush() error {
	if s.b.Empty() {
		return nil
	}
	return s.write(func(*version) error { return nil })
}

// name gives the staged states their names, and deletes the rows of the states that they replace. It adds these
// operations to b, and updates states.
func (s *staging) name(b *pebble.Batch, states map[string]*table) error {
	for _, name := range slices.Sorted(maps.Keys(s.staged)) {
		if old := states[name]; old != nil {
			if err := deleteRows(b, old); err != nil {
				return err
			}
		}
		t := s.staged[name]
		if err := b.Set(stateKey(name), appendState(nil, t.id, &t.schema), nil); err != nil {
			return err
		}
		states[name] = t
	}
	return nil
}

// appendKey appends the key under which a row of the state is stored.
func (t *table) appendKey(dst, key []byte, shards int) []byte {
	return append(appendShard(append(dst, t.prefix...), state.ShardOf(key, shards)), key...)
}

// addWrite adds a write to a batch, under its stored key.
func addWrite(b *pebble.Batch, key []byte, w state.Write) error {
	switch w.Op {
	case state.Merge:
		return b.Merge(key, w.Value, nil)
	case state.Delete:
		return b.Delete(key, nil)
	case state.Set:
	}
	return b.Set(key, w.Value, nil)
}

// stateIDs returns the set of the ids that have a name.
func (v *version) stateIDs() map[uint64]bool {
	named := map[uint64]bool{}
	for _, t := range v.states { // order: a set
		named[t.id] = true
	}
	return named
}

// deleteUnnamed adds to b the deletion of all rows whose id no state has. It seeks once for each id that has rows, so its
// cost does not depend on how many states the store has ever had.
func deleteUnnamed(db *DB, b *pebble.Batch, v *version) error {
	named := v.stateIDs()
	// Staged rows are not published, so the version's snapshot may lack them.
	it, err := pebbleOf(db).NewIter(&pebble.IterOptions{LowerBound: []byte{kindRow}, UpperBound: []byte{kindRow + 1}})
	if err != nil {
		return db.failedRead(err)
	}
	for more := it.First(); more && err == nil; {
		id, size := binary.Uvarint(it.Key()[1:])
		if size <= 0 {
			err = db.undecodable(fmt.Sprintf("the row with key %x", it.Key()), errors.New("it names no state"))
			break
		}
		rows := &table{prefix: rowPrefix(id)}
		if !named[id] {
			err = deleteRows(b, rows)
		}
		more = it.SeekGE(enc.PrefixEnd(rows.prefix))
	}
	return db.closed(it, err)
}

// DiscardStaged removes the rows that an interrupted Migrate, Convert or staged store has left, and reports whether there
// were any. It must not be called while one of those is at work.
func (db *DB) DiscardStaged() (found bool, err error) {
	db.writing.Lock()
	defer db.writing.Unlock()
	v := db.current.Load()
	if v == nil {
		return false, ErrClosed
	}
	b := pebbleOf(db).NewBatch()
	if err := deleteUnnamed(db, b, v); err != nil || b.Empty() {
		return false, errors.Join(err, b.Close())
	}
	if err := syncBatch(db, b, v.txid); err != nil {
		return true, err
	}
	return true, db.publish(v.txid, v.states)
}
