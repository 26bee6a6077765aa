package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
)

// Format version 2 differs from version 1 in the rows of some operators, which only a caller that knows the pipeline can
// convert. A store is therefore converted state by state. State ids only grow and a converted state gets a new one, so
// one number tells the two kinds apart: format.Earlier.

// Format returns the store's format version.
func (s *Snapshot) Format() int { return s.v.format.Format }

// Outdated reports whether a state exists, was created under format version 1, and has not been converted.
func (s *Snapshot) Outdated(name string) bool {
	t, f := s.v.states[name], s.v.format
	return t != nil && (f.Format < FormatVersion || t.id <= f.Earlier)
}

// BeganEarlier reports whether the store has ever held a state under format version 1.
func (s *Snapshot) BeganEarlier() bool {
	return s.v.format.Format < FormatVersion || s.v.format.Earlier > 0
}

// PutWrite receives a write to a state. It does not keep it.
type PutWrite func(name string, w state.Write) error

// Convert gives some states the rows that fill writes and no others, drops other states, and raises the format version.
// A state that exists keeps its stored schema. fill may read the old rows from a snapshot. Nothing else may change the
// states meanwhile.
//
// The new rows are written in pieces, under ids that no state has. One last write then gives them the states' names. Until
// then the store is unchanged, so Convert can be repeated after an error or a crash.
func (db *DB) Convert(ctx context.Context, states []state.Schema, drop []string, fill func(PutWrite) error) error {
	c := &conversion{ctx: ctx, db: db, drop: drop, staged: map[string]*table{}}
	if err := c.write(func(v *version) error { return c.reserve(v, states) }); err != nil {
		return err
	}
	if err := fill(c.put); err != nil {
		return err
	}
	if err := c.finish(); err != nil {
		return err
	}
	if db.journal == nil {
		return nil
	}
	// A new image frees the journal of the old rows. An earlier release that reads it finds the format version first.
	return db.background(func() error { return db.sendImage(ctx) })
}

// conversion is one call of Convert.
type conversion struct {
	ctx     context.Context
	db      *DB
	earlier uint64 // the highest id that was assigned before
	drop    []string
	staged  map[string]*table
	b       *pebble.Batch // the next write
	key     []byte
}

// write lets complete add to the next write, and syncs that.
func (c *conversion) write(complete func(*version) error) error {
	c.db.writing.Lock()
	defer c.db.writing.Unlock()
	return c.writeLocked(complete)
}

func (c *conversion) writeLocked(complete func(*version) error) error {
	v := c.db.current.Load()
	if v == nil {
		return ErrClosed
	}
	if err := context.Cause(c.ctx); err != nil {
		return err
	}
	if c.b == nil {
		c.b = pebbleOf(c.db).NewBatch()
	}
	if err := complete(v); err != nil {
		return err
	}
	full := c.b
	c.b = pebbleOf(c.db).NewBatch()
	return syncBatch(c.db, full, v.txid)
}

// reserve assigns the new ids, so that no release gives them to other states. It removes the rows that an interrupted
// conversion has left under the ids that it had reserved.
func (c *conversion) reserve(v *version, states []state.Schema) error {
	if v.placement.Seeded && len(states) > 0 {
		return v.placement.refuse("convert", "they cannot be converted")
	}
	next, err := (&writer{db: c.db}).nextStateID(v.states)
	if err != nil {
		return err
	}
	c.earlier = next - 1
	used := map[uint64]bool{}
	for _, t := range v.states { // order: a set
		used[t.id] = true
	}
	for id := uint64(1); id < next; id++ {
		if !used[id] {
			if err := deleteRows(c.b, &table{prefix: rowPrefix(id)}); err != nil {
				return err
			}
		}
	}
	for _, s := range states {
		if old := v.states[s.Name]; old != nil {
			s = old.schema
		}
		c.staged[s.Name] = &table{id: next, prefix: rowPrefix(next), schema: s, cache: newCache(&c.db.rec.budget, c.db.format.Shards)}
		next++
	}
	return c.b.Set(keyStates, enc.AppendUvarint(nil, next-1), nil)
}

// convertBytes is the size at which a write of a conversion is closed.
const convertBytes = 2 << 20

func (c *conversion) put(name string, w state.Write) (err error) {
	t := c.staged[name]
	if t == nil {
		return batch.NewError(batch.Permanent, batch.CodeInternal, "convert", fmt.Errorf("state %s is not being converted", name), "")
	}
	c.key = append(appendShard(append(c.key[:0], t.prefix...), state.ShardOf(w.Key, c.db.format.Shards)), w.Key...)
	switch w.Op {
	case state.Set:
		err = c.b.Set(c.key, w.Value, nil)
	case state.Merge:
		err = c.b.Merge(c.key, w.Value, nil)
	case state.Delete:
		err = c.b.Delete(c.key, nil)
	}
	if err != nil || int64(c.b.Len()) < min(convertBytes, c.db.opts.MaxBatchBytes) {
		return err
	}
	return c.write(func(*version) error { return nil })
}

// finish makes the staged rows those of the states.
func (c *conversion) finish() error {
	db := c.db
	db.writing.Lock()
	defer db.writing.Unlock()
	f, states := db.rec.format, map[string]*table{}
	if f.Format < FormatVersion {
		f.Format, f.Earlier = FormatVersion, c.earlier
	}
	err := c.writeLocked(func(v *version) error {
		maps.Copy(states, v.states)
		staged := slices.Sorted(maps.Keys(c.staged))
		for _, name := range slices.Concat(c.drop, staged) {
			if old := states[name]; old != nil {
				if err := errors.Join(deleteRows(c.b, old), c.b.Delete(stateKey(name), nil)); err != nil {
					return err
				}
				delete(states, name)
			}
		}
		for _, name := range staged {
			t := c.staged[name]
			if err := c.b.Set(stateKey(name), appendState(nil, t.id, &t.schema), nil); err != nil {
				return err
			}
			states[name] = t
		}
		// FORMAT comes first: an earlier release takes a database that is ahead of that file for corrupt.
		return errors.Join(c.b.Set(keyFormat, f.encode(), nil), db.writeFormat(f))
	})
	if err != nil {
		return err
	}
	db.rec.format = f
	return db.publish(db.rec.committed.txid, states)
}

// loadFormat reads the database's copy of FORMAT. The two differ in their versions if a conversion was interrupted
// between its writes of them, or if it has come from the journal. The database's copy decides.
func (db *DB) loadFormat() (format, error) {
	b, err := db.value(keyFormat)
	if err != nil {
		return format{}, err
	}
	f, err := decodeFormat(b)
	if err != nil || f.Pipeline != db.format.Pipeline || f.Shards != db.format.Shards || !f.Created.Equal(db.format.Created) {
		return f, damaged(db.opts.FS.PathJoin(db.opts.Dir, formatName), fmt.Errorf("it holds %+v, the database %q", db.format, b))
	}
	return f, f.checkVersion(db.opts.Dir)
}

// followFormat updates FORMAT if the database's copy has a higher version.
func (db *DB) followFormat() error {
	if db.rec.format.Format <= db.filedFormat {
		return nil
	}
	return db.writeFormat(db.rec.format)
}

func (db *DB) writeFormat(f format) error {
	if err := writeFile(db.opts.FS, db.opts.Dir, formatName, f.encode()); err != nil {
		return openError(db.opts.Dir, db.opts.FS, err)
	}
	db.filedFormat = f.Format
	return nil
}
