package pebblestate

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

func TestMiddleBasesAreLimitedInNumberAndSize(t *testing.T) {
	const last = maxMiddleBases + 5
	o := testOptions(vfs.NewMem())
	db := mustOpen(t, o)
	for txid := batch.Txid(1); txid <= last; txid++ {
		mustCommit(t, db, commitOf(txid, setOf("s", o.Shards, add("total", 1))))
		if _, err := db.MakeBase(t.Context(), baseTime); err != nil {
			t.Fatal(err)
		}
	}
	err := ThinBases(db, func([]Base) ([]batch.Txid, error) { return nil, nil })
	small := basesOf(t, db)
	if err != nil || len(small) != maxMiddleBases+3 || small[0] != 1 || small[1] != 4 {
		t.Errorf("of small bases, %v remain: %v", small, err)
	}
	err = db.limitBases(0)
	large := basesOf(t, db)
	if err != nil || len(large) >= len(small) || large[0] != 1 || !slices.Equal(large[1:], small[len(small)-len(large)+1:]) {
		t.Errorf("within the size of one base, %v remain: %v", large, err)
	}
}

func TestTheOldestAndTheNewestBasesAreNeverSpare(t *testing.T) {
	o := testOptions(vfs.NewMem())
	db := mustOpen(t, o)
	var spare []batch.Txid
	for txid := batch.Txid(1); txid <= 7; txid++ {
		mustCommit(t, db, commitOf(txid, setOf("s", o.Shards, add("total", 1))))
		if _, err := db.MakeBase(t.Context(), baseTime); err != nil {
			t.Fatal(err)
		}
		if txid != 3 {
			spare = append(spare, txid)
		}
	}
	err := ThinBases(db, func([]Base) ([]batch.Txid, error) { return spare, nil })
	if left, want := basesOf(t, db), []batch.Txid{1, 3, 6, 7}; err != nil || !slices.Equal(left, want) {
		t.Errorf("%v remain instead of %v: %v", left, want, err)
	}
}

func TestBasesAreLimitedEvenIfTheSpareOnesAreUnknown(t *testing.T) {
	o := testOptions(vfs.NewMem())
	db := mustOpen(t, o)
	for txid := batch.Txid(1); txid <= maxMiddleBases+5; txid++ {
		mustCommit(t, db, commitOf(txid, setOf("s", o.Shards, add("total", 1))))
		if _, err := db.MakeBase(t.Context(), baseTime); err != nil {
			t.Fatal(err)
		}
	}
	unreadable := errors.New("an entry is unreadable")
	err := ThinBases(db, func([]Base) ([]batch.Txid, error) { return nil, unreadable })
	if left := basesOf(t, db); !errors.Is(err, unreadable) || len(left) != maxMiddleBases+3 {
		t.Errorf("%v remain: %v", left, err)
	}
}
