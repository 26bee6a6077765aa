package pebblestate

import (
	"errors"
	"fmt"
	"testing"
)

func TestTheNotesOfASinkAreKeptApartByKind(t *testing.T) {
	ctx := t.Context()
	db, err := Open(ctx, Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true})
	if err != nil {
		t.Fatal(err)
	}
	errDestination := SetSinkNote(ctx, db, "out", DestinationNote, []byte("topic"))
	errCuts := SetSinkNote(ctx, db, "out", CutsNote, []byte("requests"))
	notes, errNotes := DestinationNotes(ctx, db)
	cuts, err := SinkNote(db, "out", CutsNote)
	if err := errors.Join(errDestination, errCuts, errNotes, err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintf("%s %s", notes, cuts); got != "map[out:topic] requests" {
		t.Error(got)
	}
}
