package pebblestate

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/state"
)

// spilled returns a set with the same writes on disk.
func spilled(t *testing.T, s *state.WriteSet) *state.WriteSet {
	w, disk := spilltest.Space(t, 4<<10).NewIndexedWriter(), spill.NewWrites(len(s.Shards))
	for shard, writes := range s.Shards {
		for _, write := range writes {
			w.Add(shard, spill.WriteEntry(write))
		}
	}
	disk.Add(w.Flush())
	c := *s
	c.Shards, c.Spilled = make([][]state.Write, len(s.Shards)), disk
	return &c
}

// anySet sets, deletes and adds to random keys, and sometimes drops a window first.
func anySet(r *rand.Rand, name string) *state.WriteSet {
	var writes []state.Write
	for _, i := range r.Perm(100)[:50] {
		key := fmt.Sprintf("%02d", i)
		writes = append(writes, []state.Write{add(key, 1), del(key), set(key, string(num(r.Uint64N(9))))}[r.IntN(3)])
	}
	s := setOf(name, 4, writes...)
	if r.IntN(2) == 0 {
		s.DropWindows = [][]byte{{byte('0' + r.IntN(5))}, {byte('5' + r.IntN(5))}}
	}
	return s
}

func noTemporaryFiles(t *testing.T, db *DB) {
	t.Helper()
	for _, dir := range []string{db.opts.Dir, db.pebbleDir()} {
		names, err := db.opts.FS.List(dir)
		if all := strings.Join(names, " "); err != nil || strings.Contains(all, stagedPrefix) || strings.Contains(all, spillPrefix) {
			t.Errorf("%s holds %s: %v", dir, all, err)
		}
	}
}

func TestStreamedCommitsEqualOthers(t *testing.T) {
	o, r, want := testOptions(vfs.NewMem()), rand.New(rand.NewPCG(1, 1)), model{}
	o.tableKeys = 7
	o.MemTableBytes = 2 << 20 // lets two tables be built at once
	db := mustOpen(t, o)
	defer mustClose(t, db)
	reader, err := db.State("a")
	if err != nil {
		t.Fatal(err)
	}
	for txid := batch.Txid(1); txid < 30; txid += 3 {
		var commits []Commit
		var middle []*state.WriteSet
		for i := range batch.Txid(3) {
			a, b := anySet(r, "a"), anySet(r, "b")
			want.apply(a)
			want.apply(b)
			if i == 1 {
				middle = []*state.WriteSet{a, b}
			}
			if r.IntN(2) == 0 {
				a = spilled(t, a)
			}
			commits = append(commits, commitOf(txid+i, a, b))
			commits[i].Keep = true
		}
		mustCommit(t, db, commits...)
		mustHold(t, db, want)
		for i := range 100 { // through the cache, which these reads fill
			key := fmt.Sprintf("%02d", i)
			if got, _, err := reader.Get(t.Context(), []byte(key)); err != nil || string(got) != want["a"][key] {
				t.Fatalf("txid %d, key %s: %x, %v; want %x", txid, key, got, err, want["a"][key])
			}
		}
		if kept, _, err := db.Changes(t.Context(), txid+1); err != nil || !reflect.DeepEqual(kept, middle) {
			t.Fatalf("the kept changes of txid %d: %v, %v; want %v", txid+1, kept, err, middle)
		}
	}
	noTemporaryFiles(t, db)
}

func TestCrashDuringAStreamedCommit(t *testing.T) {
	mem, r := vfs.NewCrashableMem(), rand.New(rand.NewPCG(2, 2))
	var crashes []vfs.FS
	var armed atomic.Bool
	var mu sync.Mutex
	o := testOptions(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if armed.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (len(crashes) % 3), RNG: r}))
		}
		return nil
	})))
	o.tableKeys = 20
	o.MemTableBytes = 2 << 20 // lets two tables be built at once
	db, states := mustOpen(t, o), []model{nil, {}, nil}
	first, second := anySet(r, "a"), anySet(r, "a")
	states[1].apply(first)
	states[2] = states[1].clone()
	states[2].apply(second)
	mustCommit(t, db, commitOf(1, first))
	armed.Store(true)
	file, err := db.NewSpillFile()
	if err != nil {
		t.Fatal(err)
	}
	mustCommit(t, db, commitOf(2, spilled(t, second)))
	armed.Store(false)
	mustClose(t, db)
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	seen := map[batch.Txid]int{}
	for _, fs := range append(crashes, mem) {
		db := mustOpen(t, testOptions(fs))
		txid := txidOf(t, db)
		mustHold(t, db, states[txid])
		noTemporaryFiles(t, db)
		mustClose(t, db)
		seen[txid]++
	}
	if seen[1] < 10 || seen[2] == 0 {
		t.Errorf("crashes by the txid that they left: %v", seen)
	}
}

func TestSpillFileOnAFullDevice(t *testing.T) {
	db := mustOpen(t, testOptions(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, spillPrefix) {
			return syscall.ENOSPC
		}
		return nil
	}))))
	defer mustClose(t, db)
	f, err := db.NewSpillFile()
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write([]byte("x"))
	wantCode(t, err, batch.CodeStoreFull, "does not fit in memory", "free space")
	noTemporaryFiles(t, db)
	mustCommit(t, db, commitOf(1)) // the database is unharmed
	if err := f.Close(); err != nil {
		t.Error(err)
	}
}

// The journal of a release without parts passes each record to Batch.Apply.
func TestOlderReleasesStopAtAClosingRecord(t *testing.T) {
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	var record pebble.Batch
	if err := cmp.Or(record.SetRepr(slices.Clone(closingHead)), pebbleOf(db).NewBatch().Apply(&record, nil)); err == nil {
		t.Error("the record passes for a batch")
	}
}
