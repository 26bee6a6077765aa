package pebblestate

import (
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Watch reports the writes that separate successive snapshots of a database.
type Watch struct {
	db      *DB
	written func(*state.WriteSet) // guarded by db.writing
}

// NewWatch returns a watch that reports nothing until Advance is called. It must be closed.
func NewWatch(db *DB) *Watch { return &Watch{db: db} }

// Advance returns a snapshot. Each later commit calls written with its write sets, in place of the function of the
// previous call. Commits wait for written, which must not retain its argument or write to the store.
func (w *Watch) Advance(written func(*state.WriteSet)) (*Snapshot, error) {
	w.db.writing.Lock()
	defer w.db.writing.Unlock()
	if !slices.Contains(w.db.watches, w) { // until now, commits could free their spilled writes early
		w.db.watches = append(w.db.watches, w)
	}
	w.written = written
	return w.db.Snapshot()
}

// Close ends the reports.
func (w *Watch) Close() {
	w.db.writing.Lock()
	defer w.db.writing.Unlock()
	w.db.watches = slices.DeleteFunc(w.db.watches, func(other *Watch) bool { return other == w })
}
