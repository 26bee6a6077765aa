package paging

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/pebblestate"
)

// creationCounter counts the files that are created.
type creationCounter struct {
	vfs.FS
	created atomic.Int64
}

func (c *creationCounter) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	c.created.Add(1)
	return c.FS.Create(name, category)
}

func readOnlySnapshot(t *testing.T) (*pebblestate.Snapshot, *creationCounter) {
	check := (&liveShard{tb: t}).check
	o := pebblestate.Options{Dir: "data", FS: vfs.NewMem(), Pipeline: "test", CreateIfMissing: true}
	db, err := pebblestate.Open(t.Context(), o)
	check(err)
	check(db.Close())
	files := &creationCounter{FS: o.FS}
	db, err = pebblestate.Open(t.Context(), pebblestate.Options{Dir: o.Dir, FS: files, ReadOnly: true})
	check(err)
	snap, err := db.Snapshot()
	check(err)
	t.Cleanup(func() {
		check(snap.Close())
		check(db.Close())
	})
	files.created.Store(0)
	return snap, files
}

func TestManyEntriesAreListedFromAReadOnlyStore(t *testing.T) {
	const valueBytes, entries = 1000, 3 * sortedBytes / 1000
	value := []byte(strings.Repeat("v", valueBytes))
	passes := 0
	collect := func(add func(spill.Entry)) error {
		passes++
		var key []byte
		for _, n := range rand.New(rand.NewPCG(1, 1)).Perm(entries) {
			key = fmt.Appendf(key[:0], "%08d", n)
			add(spill.Entry{Key: key, Value: value})
		}
		return nil
	}
	snap, files := readOnlySnapshot(t)
	for _, c := range []struct{ limit, passes int }{{1000, 1}, {entries, 2}} {
		passes = 0
		n := 0
		for e, err := range inKeyOrder(snap, collect) {
			if want := fmt.Sprintf("%08d", n); err != nil || string(e.Key) != want || len(e.Value) != valueBytes {
				t.Fatalf("got %s with %d bytes (%v), want %s", e.Key, len(e.Value), err, want)
			}
			n++
			if n == c.limit {
				break
			}
		}
		if n != c.limit || passes != c.passes {
			t.Errorf("%d entries have taken %d passes, want %+v", n, passes, c)
		}
	}
	if n := files.created.Load(); n != 0 {
		t.Errorf("%d files have been created in the store", n)
	}
}
