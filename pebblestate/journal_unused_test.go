//go:build realsql

package pebblestate

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

// beginUnused returns a journal that an empty replica has begun, that replica's database, and a directory with two
// batches that were committed without a journal.
func beginUnused(t *testing.T) (j *cutJournal, replica *DB, withData vfs.FS) {
	j = newJournal(t)
	withData = vfs.NewMem()
	j.add(testOptions(withData), add("n", 1), add("n", 2))
	replica = mustOpen(t, j.options(vfs.NewMem()))
	start := batch.Position{Partition: batch.Partition{Source: "in", Topic: "other"}}
	j.must(replica.Store().Admit(t.Context(), []batch.Position{start}))
	return j, replica, withData
}

func TestUnusedJournalIsReplaced(t *testing.T) {
	j, replica, withData := beginUnused(t)
	mustClose(t, replica)
	following := vfs.NewMem()
	follower, err := OpenFollower(t.Context(), j.options(following))
	j.must(err)
	wantCode(t, Pull(t.Context(), j.options(withData)), batch.CodeStoreForeign, "keep this directory")

	j.add(j.options(withData), add("n", 4))
	if _, err := follower.Follow(t.Context()); !errors.Is(err, ErrCannotFollow) {
		t.Errorf("a copy of the unused journal continues: %v", err)
	}
	mustClose(t, follower)
	j.holds(following)
	j.holds(vfs.NewMem())
}

func TestUnusedJournalIsReplacedAfterAnInterruption(t *testing.T) {
	for _, interruption := range []cut{cutRequest, cutAnswer} {
		j, replica, withData := beginUnused(t)
		mustClose(t, replica)
		j.cut = interruption
		if _, err := Open(t.Context(), j.options(withData)); !errors.Is(err, errCut) {
			t.Fatal(err)
		}
		j.cut = noCut
		// Another replica leads meanwhile, and writes an image beyond the directory's mark.
		other := mustOpen(t, j.options(vfs.NewMem()))
		j.must(other.SetZoneRules(t.Context(), nil))
		j.must(other.sendImage(t.Context()))
		mustClose(t, other)

		j.add(j.options(withData), add("n", 4))
		j.holds(vfs.NewMem())
	}
}

func TestJournalWithARecordedBatchIsKept(t *testing.T) {
	for _, inImage := range []bool{false, true} {
		j, replica, withData := beginUnused(t)
		entry := commitOf(1).Entry
		j.must(replica.Store().Record(t.Context(), entry))
		if inImage {
			j.must(replica.sendImage(t.Context()))
		}
		mustClose(t, replica)
		_, err := Open(t.Context(), j.options(withData))
		wantCode(t, err, batch.CodeStoreForeign, "remove the journal")

		replica = mustOpen(t, j.options(vfs.NewMem()))
		j.must(replica.ForgetRecorded(t.Context()))
		mustClose(t, replica)
		j.add(j.options(withData), add("n", 4))
		j.holds(vfs.NewMem())
	}
}

func TestJournalWithACommittedBatchIsKept(t *testing.T) {
	j, replica, withData := beginUnused(t)
	mustCommit(t, replica, commitOf(1, setOf("counts", 4, add("n", 9))))
	mustClose(t, replica)
	_, err := Open(t.Context(), j.options(withData))
	wantCode(t, err, batch.CodeStoreForeign, "at txid 2, is not a copy")
}

func TestJournalThatStartsOverIsKept(t *testing.T) {
	j, stale := newJournal(t), vfs.NewMem()
	j.add(j.options(stale), add("n", 1))
	j.must(Push(t.Context(), j.options(vfs.NewMem())))
	db := mustOpen(t, j.options(stale))
	defer mustClose(t, db)
	if txid := txidOf(t, db); txid != 0 {
		t.Errorf("a stale copy has brought back txid %d", txid)
	}
}
