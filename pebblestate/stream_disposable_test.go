package pebblestate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/state"
)

// freeCounter counts the bytes that are freed.
type freeCounter struct {
	spilltest.File
	freed int64
}

func (f *freeCounter) Free(_, size int64) { f.freed += size }

// disposableSet returns 400 KB of writes on disk, with a run for each of four shards.
func disposableSet(t *testing.T, want model) (*state.WriteSet, *freeCounter) {
	var writes []state.Write
	for i := range 400 {
		writes = append(writes, set(fmt.Sprint(i), strings.Repeat("v", 1000)))
	}
	s := setOf("a", 4, writes...)
	want.apply(s)
	file := new(freeCounter)
	space := spill.NewPool(spill.Limits{Budget: 1 << 20}, 1, func() (spill.File, error) { return file, nil }).NewSpace()
	t.Cleanup(space.Close)
	disk := spill.NewWrites(len(s.Shards))
	disk.Disposable = true
	for shard, writes := range s.Shards {
		w := space.NewIndexedWriter()
		for _, write := range writes {
			w.Add(shard, spill.WriteEntry(write))
		}
		disk.Add(w.Flush())
	}
	clear(s.Shards)
	s.Spilled = disk
	return s, file
}

func TestACommitFreesSpilledWritesUnlessTheyHaveAnotherReader(t *testing.T) {
	for reader, add := range map[string]func(*DB, *Commit){
		"none":         func(*DB, *Commit) {},
		"the caller":   func(_ *DB, c *Commit) { c.Sets[0].Spilled.(*spill.Writes).Disposable = false },
		"kept changes": func(_ *DB, c *Commit) { c.Keep = true },
		"none yet":     func(db *DB, _ *Commit) { NewWatch(db) },
		"a watch": func(db *DB, _ *Commit) {
			snap, err := NewWatch(db).Advance(func(*state.WriteSet) {})
			if err == nil {
				err = snap.Close()
			}
			if err != nil {
				t.Fatal(err)
			}
		},
	} {
		db := mustOpen(t, testOptions(vfs.NewMem()))
		want := model{}
		s, file := disposableSet(t, want)
		c := commitOf(1, s)
		add(db, &c)
		mustCommit(t, db, c)
		mustHold(t, db, want)
		mustClose(t, db)
		var wantFreed int64
		if reader == "none" || reader == "none yet" {
			wantFreed = int64(len(file.Data)) / 4096 * 4096
		}
		if file.freed != wantFreed {
			t.Errorf("other reader: %s: %d bytes were freed, want %d", reader, file.freed, wantFreed)
		}
	}
}

func TestDisposableWritesNeedRoomForOneShard(t *testing.T) {
	for room, fits := range map[uint64]bool{200_000: true, 50_000: false} {
		o := testOptions(deviceWithRoom{FS: vfs.NewMem(), free: DefaultMinFreeBytes + room})
		o.MinFreeBytes = DefaultMinFreeBytes
		db := mustOpen(t, o)
		want := model{}
		s, _ := disposableSet(t, want)
		err := db.Commit(t.Context(), []Commit{commitOf(1, s)})
		if fits != (err == nil) || !fits && batch.CodeOf(err) != batch.CodeStoreFull {
			t.Errorf("with room for %d bytes: %v", room, err)
		}
		if !fits {
			clear(want)
		}
		mustHold(t, db, want)
		noTemporaryFiles(t, db)
		mustClose(t, db)
	}
}
