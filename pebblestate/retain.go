package pebblestate

import (
	"reflect"

	"github.com/tridentd/tridentd/batch"
)

// retention is the arguments of DB.Retain.
type retention struct{ begin, keep []string }

// Retain selects the earlier snapshots that stay readable through Snapshot.Retained, starting with the next commit. The
// last snapshot before that commit is retained under each name in begin. Snapshots that are already retained are
// released unless their name is in keep. Closing the DB releases them all. The engine uses this to retain the snapshot
// from before a table was suspended, under the table's name.
func (db *DB) Retain(begin, keep []string) { db.retaining.Store(&retention{begin, keep}) }

// retainedAfter returns the versions that the successor of old must retain, and adds a reference to each. old may be
// nil.
func (db *DB) retainedAfter(old *version, txid batch.Txid) map[string]*version {
	if old == nil {
		return nil
	}
	retained := old.retained
	if txid != old.txid {
		if r := db.retaining.Swap(nil); r != nil {
			retained = r.apply(old)
		}
	}
	for _, v := range retained { // order: they are independent
		v.refs.Add(1)
	}
	return retained
}

func (r *retention) apply(old *version) map[string]*version {
	if len(r.begin)+len(r.keep) == 0 {
		return nil
	}
	retained := map[string]*version{}
	for _, name := range r.keep {
		if v := old.retained[name]; v != nil {
			retained[name] = v
		}
	}
	for _, name := range r.begin {
		retained[name] = old
	}
	return retained
}

// Retained returns the earlier snapshot that DB.Retain has given a name. It returns nil if there is none, or if a
// migration has since created or replaced one of the given states. Closing either s or the result closes both.
func (s *Snapshot) Retained(name string, states ...string) *Snapshot {
	v := s.v.retained[name]
	if v == nil {
		return nil
	}
	for _, state := range states {
		was, is := v.states[state], s.v.states[state]
		if was != is && (was == nil || is == nil || was.id != is.id || !reflect.DeepEqual(was.schema, is.schema)) {
			return nil
		}
	}
	return &Snapshot{db: s.db, v: v, later: s}
}
