package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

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

// Convert replaces the rows of the given states with those that fill writes, drops the states in drop, and raises the
// format version. A state that exists keeps its stored schema. fill may read the old rows from a snapshot. Nothing else
// may change the states meanwhile.
//
// Until its last write the store is unchanged, so Convert can be repeated after an error or a crash.
func (db *DB) Convert(ctx context.Context, states []state.Schema, drop []string, fill func(PutWrite) error) error {
	v := db.current.Load()
	if v == nil {
		return ErrClosed
	}
	if v.placement.Seeded && len(states) > 0 {
		return v.placement.refuse("convert", "they cannot be converted")
	}
	states = slices.Clone(states)
	for i := range states {
		if old := v.states[states[i].Name]; old != nil {
			states[i] = old.schema
		}
	}
	if _, err := db.DiscardStaged(); err != nil {
		return err
	}
	s, err := stage(ctx, db, states, fill)
	if err != nil {
		return err
	}
	if err := s.finishConversion(drop); err != nil {
		return err
	}
	if db.journal == nil {
		return nil
	}
	// A new image removes the old rows from the journal. An earlier release that loads it stops at the format version.
	return db.background(func() error { return db.sendImage(ctx) })
}

// finishConversion makes the staged rows those of the states, drops other states, and raises the format version.
func (s *staging) finishConversion(drop []string) error {
	db := s.db
	db.writing.Lock()
	defer db.writing.Unlock()
	f, states := db.rec.format, map[string]*table{}
	if f.Format < FormatVersion {
		f.Format, f.Earlier = FormatVersion, s.earlier
	}
	err := s.writeLocked(func(v *version) error {
		maps.Copy(states, v.states)
		for _, name := range drop {
			if old := states[name]; old != nil {
				if err := errors.Join(deleteRows(s.b, old), s.b.Delete(stateKey(name), nil)); err != nil {
					return err
				}
				delete(states, name)
			}
		}
		if err := s.name(s.b, states); err != nil {
			return err
		}
		// Write FORMAT first. An earlier release would report a database that is newer than that file as corrupt.
		return errors.Join(s.b.Set(keyFormat, f.encode(), nil), db.writeFormat(f))
	})
	if err != nil {
		return err
	}
	db.rec.format = f
	return db.publish(db.rec.committed.txid, states)
}

// loadFormat reads the copy of FORMAT that is stored in Pebble, which takes precedence over the file. Their versions
// can differ if a conversion was interrupted between writing them, or if the conversion arrived through the journal.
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
