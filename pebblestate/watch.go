package pebblestate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/stageport"
	"github.com/tridentd/tridentd/state"
)

// writeWatch reports the writes that separate successive snapshots of a database.
type writeWatch struct {
	db      *DB
	written func(*state.WriteSet) // guarded by db.writing
}

// newWatch returns a watch that reports nothing until Advance is called. It must be closed.
func newWatch(db *DB) stageport.Watch[*Snapshot] { return &writeWatch{db: db} }

// Advance implements stageport.Watch.
func (w *writeWatch) Advance(written func(*state.WriteSet)) (*Snapshot, error) {
	w.db.writing.Lock()
	defer w.db.writing.Unlock()
	if !slices.Contains(w.db.watches, w) { // until now, commits could free their spilled writes early
		w.db.watches = append(w.db.watches, w)
	}
	w.written = written
	return w.db.Snapshot()
}

// Close ends the reports.
func (w *writeWatch) Close() {
	w.db.writing.Lock()
	defer w.db.writing.Unlock()
	w.db.watches = slices.DeleteFunc(w.db.watches, func(other *writeWatch) bool { return other == w })
}
