package pebblestate

import "context"

// sinkNote returns what setSinkNote has stored for a sink, or nil.
func sinkNote(db *DB, sink string) ([]byte, error) {
	v, err := db.acquire()
	if err != nil {
		return nil, err
	}
	defer db.release(v)
	note, _, err := db.read(v, sinkNoteKey(sink))
	return note, err
}

// setSinkNote stores what a sink knows about its destination and cannot store there, in one synced write. A journal
// gets it too, so standbys have it. No state depends on it.
func setSinkNote(ctx context.Context, db *DB, sink string, note []byte) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) { return func() {}, w.set(sinkNoteKey(sink), note) })
}
