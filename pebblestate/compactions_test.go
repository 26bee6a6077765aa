package pebblestate

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

// heldCompactions keeps compactions from writing until let is closed.
type heldCompactions struct {
	vfs.FS
	begun func()
	let   chan struct{}
}

func (h *heldCompactions) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == compactionOutput {
		h.begun()
		<-h.let
	}
	return h.FS.Create(name, c)
}

func TestOpeningWaitsForNoCompaction(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	begun := make(chan struct{})
	fs := &heldCompactions{FS: vfs.NewMem(), begun: sync.OnceFunc(func() { close(begun) }), let: make(chan struct{})}
	// Tables that call for a compaction, and a log that calls for a flush.
	p, err := pebble.Open("db", &pebble.Options{FS: fs, DisableAutomaticCompactions: true})
	must(err)
	for range 10 {
		must(p.Flush(), p.Set([]byte("key"), nil, pebble.Sync))
	}
	must(p.Close())

	watchdog := time.AfterFunc(time.Minute, func() { close(fs.let) })
	p, err = openPebble("db", &pebble.Options{FS: fs})
	must(err)
	select {
	case <-begun:
	case <-fs.let:
	}
	if !watchdog.Stop() {
		t.Fatal("opening waited for the compaction, or that never began")
	}
	close(fs.let)
	// Later ones get their turn.
	must(p.Set([]byte("key"), nil, pebble.Sync), p.Compact(t.Context(), []byte("a"), []byte("z"), false))
	if n := p.Metrics().Levels[0].TablesCount; n != 0 {
		t.Errorf("%d tables are left in level 0", n)
	}
	must(p.Close())
}

// TestClosingBesideACompaction closes while one is at the first of its tables. Nothing is lost either way, and nothing is left over.
func TestClosingBesideACompaction(t *testing.T) {
	cases := []bool{true, false}
	if testing.Short() {
		cases = cases[:1]
	}
	for _, hurried := range cases {
		t.Run(fmt.Sprint("in a hurry: ", hurried), func(t *testing.T) {
			begun := make(chan struct{}, 100) // a value for each table
			mem := vfs.NewMem()
			fs := &heldCompactions{FS: mem, begun: func() { begun <- struct{}{} }, let: make(chan struct{})}
			o := testOptions(fs)
			o.ingestKeys, o.MaxSublevels = 1, minSublevels
			db, m := mustOpen(t, o), model{}
			random, value := rand.NewChaCha8([32]byte{}), make([]byte, 6<<20)
			for txid := range batch.Txid(8) {
				_, _ = random.Read(value) // it never fails
				s := setOf("s", o.Shards, set("key", fmt.Sprint(txid)), set(fmt.Sprint(txid), string(value)))
				c := commitOf(txid+1, s)
				c.Keep = true // a compaction of the ledger, which may come first, then writes several tables too
				mustCommit(t, db, c)
				m.apply(s)
			}
			<-begun
			hurry, closed := make(chan struct{}), make(chan error)
			go func() { closed <- db.CloseBy(hurry) }()
			if hurried {
				close(hurry)
				for !db.fence.hurried.Load() {
					time.Sleep(time.Millisecond)
				}
			}
			close(fs.let)
			if err := <-closed; err != nil {
				t.Fatal(err)
			}
			if (len(begun) == 0) != hurried {
				t.Errorf("%d more tables were written", len(begun))
			}

			o.FS, o.ReadOnly = mem, true
			db = mustOpen(t, o)
			defer mustClose(t, db)
			mustHold(t, db, m)
			names, err := mem.List(db.pebbleDir())
			if err != nil {
				t.Fatal(err)
			}
			tables := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".sst") })
			if want := pebbleOf(db).Metrics().Total().TablesCount; int64(len(tables)) != want {
				t.Errorf("%d tables are in use, the directory has %v", want, tables)
			}
		})
	}
}

// TestTablesWaitForCompaction: while none ends, commits come to a halt, although tables pass by the memtables that hold other writes back.
func TestTablesWaitForCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &heldCompactions{FS: vfs.NewMem(), begun: func() {}, let: make(chan struct{})}
		o := testOptions(fs)
		o.ingestKeys, o.MaxSublevels = 1, 10
		db, m := mustOpen(t, o), model{}
		defer mustClose(t, db)
		const commits, halt = 70, 10 + spareSublevels
		var wg sync.WaitGroup
		wg.Go(func() {
			for txid := range batch.Txid(commits) {
				s := setOf("s", o.Shards, add("n", 1), set("large", strings.Repeat("x", int(o.MemTableBytes))))
				if err := db.Commit(t.Context(), []Commit{commitOf(txid+1, s)}); err != nil {
					t.Error(err)
					return
				}
				m.apply(s)
			}
		})
		synctest.Wait()
		if depth := pebbleOf(db).Metrics().Levels[0].Sublevels; depth < halt || depth > halt+2 || !db.Behind(func() {}) || db.current.Load().txid == commits {
			t.Errorf("level 0 is %d deep at txid %d", depth, db.current.Load().txid)
		}
		close(fs.let)
		wg.Wait()
		mustHold(t, db, m)
		synctest.Wait()
		if db.Behind(func() {}) {
			t.Error("still behind, with nothing left to compact")
		}
	})
}
