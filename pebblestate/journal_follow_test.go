//go:build realsql

package pebblestate

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func setKey(key string, value []byte) state.Write {
	return state.Write{Key: []byte(key), Op: state.Set, Value: value}
}

// failingReads fails each iteration over writes after its last record.
type failingReads struct{ txstate.Journal }

type failingView struct{ txstate.JournalView }

func (j failingReads) Read(ctx context.Context, f func(txstate.JournalView) error) error {
	return j.Journal.Read(ctx, func(v txstate.JournalView) error { return f(failingView{v}) })
}

func (v failingView) Writes(after int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for record, err := range v.JournalView.Writes(after) {
			if !yield(record, err) {
				return
			}
		}
		yield(nil, errCut)
	}
}

func TestFollowerLeadsAfterAnInterruptedRead(t *testing.T) {
	ctx, j := t.Context(), newJournal(t)
	leader, standby := j.options(vfs.NewMem()), j.options(vfs.NewMem())
	if _, err := OpenFollower(ctx, standby); !errors.Is(err, ErrCannotFollow) {
		t.Fatalf("on an empty journal: %v", err)
	}
	j.add(leader, setKey("a", []byte("1")))
	db, err := OpenFollower(ctx, standby)
	j.must(err)
	defer mustClose(t, db)
	mustHold(t, db, j.want)

	large := make([]byte, loadBytes) // so that it is applied before the read fails
	j.add(leader, setKey("b", large))
	db.journal.Journal = failingReads{j}
	if changed, err := db.Follow(ctx); !changed || !errors.Is(err, errCut) {
		t.Fatalf("Follow: %t, %v", changed, err)
	}
	db.journal.Journal = j

	j.must(db.Lead(ctx))
	s := setOf("counts", 4, setKey("c", []byte("3")))
	mustCommit(t, db, commitOf(3, s))
	j.want.apply(s)
	mustHold(t, db, j.want)
	j.holds(vfs.NewMem())
}

func TestFollowerOvertakenByAnImage(t *testing.T) {
	ctx, j := t.Context(), newJournal(t)
	leader, standby := j.options(vfs.NewMem()), j.options(vfs.NewMem())
	j.add(leader, setKey("a", []byte("1")))
	db, err := OpenFollower(ctx, standby)
	j.must(err)

	j.add(leader, setKey("b", []byte("2")))
	writer := mustOpen(t, leader)
	j.must(writer.sendImage(ctx))
	mustClose(t, writer)
	if err := db.Lead(ctx); !errors.Is(err, ErrCannotFollow) {
		t.Errorf("Lead: %v", err)
	}
	mustClose(t, db)
	db, err = OpenFollower(ctx, standby)
	j.must(err)
	defer mustClose(t, db)
	mustHold(t, db, j.want)
}

func TestAFollowerTakesAConversionFromTheJournal(t *testing.T) {
	j := newJournal(t)
	leader, standby := vfs.NewMem(), vfs.NewMem()
	createEarlier(t, testOptions(leader))
	db := mustOpen(t, j.options(leader))
	defer mustClose(t, db)
	follower, err := OpenFollower(t.Context(), j.options(standby))
	j.must(err)
	j.want = convertRows(t, db, "row ", 3)
	if _, err := follower.Follow(t.Context()); err == nil { // unless the new image has overtaken it
		mustHold(t, follower, j.want)
	}
	mustClose(t, follower)
	j.holds(standby)
	j.holds(vfs.NewMem())
	b, err := readFile(standby, standby.PathJoin(j.options(standby).Dir, formatName))
	j.must(err)
	if f, err := decodeFormat(b); err != nil || f.Format != FormatVersion {
		t.Errorf("the standby's FORMAT is %s", b)
	}
}

func TestArchiveReachesAFollowerAndAnImage(t *testing.T) {
	ctx, j := t.Context(), newJournal(t)
	leader := j.options(vfs.NewMem())
	leader.compactBytes = 0
	j.add(leader, setKey("a", []byte("1")))
	follower, err := OpenFollower(ctx, j.options(vfs.NewMem()))
	j.must(err)
	defer mustClose(t, follower)
	current := positionsOf(t, follower)

	deleted := savedAt("zips", "deleted", 0, 1)
	holdsArchive := func(db *DB) {
		t.Helper()
		wantPositions(t, db, current, append(slices.Clip(current), deleted))
		wantTags(t, db, deleted.Source, "x", deleted.Partition.String())
	}
	writer := mustOpen(t, leader)
	j.must(writer.Store().Admit(ctx, []batch.Position{deleted.Position}))
	mustArchive(t, writer, deleted, "x")
	_, err = follower.Follow(ctx)
	j.must(err)
	holdsArchive(follower)

	j.must(writer.sendImage(ctx))
	mustClose(t, writer)
	loaded := mustOpen(t, j.options(vfs.NewMem()))
	defer mustClose(t, loaded)
	holdsArchive(loaded)
}
