package pebblestate

import (
	"bytes"
	"context"

	"github.com/cockroachdb/pebble/v2"
)

// NoteKind distinguishes the notes of one sink, because an edit can change its type. It is the part of a note's key
// that follows the sink's name.
type NoteKind string

// The kinds of notes.
const (
	// DestinationNote is what a sink knows about its destination and cannot store there.
	DestinationNote NoteKind = ""
	// CutsNote says how a sink has cut a batch into requests.
	CutsNote NoteKind = "\x00cuts"
)

// SinkNote returns what SetSinkNote has stored for a sink, or nil.
func SinkNote(db *DB, sink string, kind NoteKind) ([]byte, error) {
	v, err := db.acquire()
	if err != nil {
		return nil, err
	}
	defer db.release(v)
	note, _, err := db.read(v, sinkNoteKey(sink, kind))
	return note, err
}

// SetSinkNote stores a note in one synced write. A journal gets it too, so standbys have it. No state depends on it.
func SetSinkNote(ctx context.Context, db *DB, sink string, kind NoteKind, note []byte) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) { return func() {}, w.set(sinkNoteKey(sink, kind), note) })
}

// DestinationNotes returns the notes of that kind by sink, including those of sinks that have been removed.
func DestinationNotes(ctx context.Context, db *DB) (map[string][]byte, error) {
	notes := map[string][]byte{}
	prefix := sinkNoteKey("", DestinationNote)
	err := readBelow(ctx, db, prefix, func(it *pebble.Iterator) error {
		for ok := it.First(); ok; ok = it.Next() {
			sink, kind := splitSinkNoteKey(it.Key()[len(prefix):])
			if kind != DestinationNote {
				continue
			}
			note, err := it.ValueAndErr()
			if err != nil {
				return err
			}
			notes[sink] = bytes.Clone(note)
		}
		return nil
	})
	return notes, err
}
