package pebblestate

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

func TestAKeyReaderReadsItsSnapshot(t *testing.T) {
	const keys = 3 * readsPerIterator
	for _, cacheBytes := range []int64{minFilterCache / 2, minFilterCache} {
		o := testOptions(vfs.NewMem())
		o.CacheBytes = cacheBytes
		o.ingestKeys = keys
		db := mustOpen(t, o)
		var loaded, changed, later []state.Write
		for i := range keys {
			key := numberedKey(i)
			loaded = append(loaded, set(key, string(num(7))))
			later = append(later, set(key, "later"))
			if i%4 > 0 {
				changed = append(changed, []state.Write{add(key, 2), del(key), set(key, "")}[i%3])
			}
		}
		m := model{}
		for i, writes := range [][]state.Write{loaded, changed} {
			s := setOf("s", o.Shards, writes...)
			mustCommit(t, db, commitOf(batch.Txid(i+1), s))
			m.apply(s)
		}
		snap, err := db.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		mustCommit(t, db, commitOf(3, setOf("new", o.Shards, later...), setOf("s", o.Shards, later...)))

		for _, name := range []string{"s", "new"} {
			r := NewKeyReader(snap, name)
			for i := range keys + 10 {
				got, ok, err := r.Get(t.Context(), []byte(numberedKey(i)))
				want, exists := m[name][numberedKey(i)]
				if err != nil || ok != exists || (got != nil) != exists || string(got) != want {
					t.Fatalf("%s, key %d: %q, %t, %v; want %q, %t", name, i, got, ok, err, want, exists)
				}
			}
			r.Close()
		}
		if err := snap.Close(); err != nil {
			t.Fatal(err)
		}
		mustClose(t, db) // it fails if an iterator is open
	}
}
