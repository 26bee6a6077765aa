package pebblestate

import "context"

// SinkNote returns what SetSinkNote has stored for a sink, or nil.
func SinkNote(db *DB, sink string) ([]byte, error) {
	v, err := db.acquire()
	if err != nil {
		return nil, err
	}
	defer db.release(v)
	note, _, err := db.read(v, sinkNoteKey(sink))
	return note, err
}

// SetSinkNote stores what a sink knows about its destination and cannot store there, in one synced write. A journal
// gets it too, so standbys have it. No state depends on it.
func SetSinkNote(ctx context.Context, db *DB, sink string, note []byte) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) { return func() {}, w.set(sinkNoteKey(sink), note) })
}
