package pebblestate

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/state"
)

func TestProbesCheckFiltersOnlyIfTheCacheCanHoldThem(t *testing.T) {
	const rows = 600
	for cache, wantFilters := range map[int64]bool{1 << 20: false, minFilterCache: true} {
		o := testOptions(vfs.NewMem())
		o.Shards, o.ingestKeys = 1, 1
		o.CacheBytes = cache
		db := mustOpen(t, o)
		var loaded, changed []state.Write
		var keys []string
		for i := range rows {
			key := numberedKey(i)
			loaded = append(loaded, set(key, string(num(7))))
			changed = append(changed, []state.Write{add(key, 2), del(key), del(key), set(key, "")}[i%4])
			keys = append(keys, key, key+"\x00", key[:3], numberedKey(i/2))
		}
		first, second := setOf("s", 1, loaded...), setOf("s", 1, changed...)
		mustCommit(t, db, commitOf(1, first))
		mustCommit(t, db, commitOf(2, second))
		m := model{}
		m.apply(first)
		m.apply(second)

		v, err := db.acquire()
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			got, ok, err := db.get(v, v.states["s"], 0, []byte(key))
			if want, exists := m["s"][key]; err != nil || ok != exists || string(got) != want {
				t.Errorf("cache of %d bytes, key %q: %q, %t, %v; want %q, %t", cache, key, got, ok, err, want, exists)
			}
		}
		db.release(v)
		filter := pebbleOf(db).Metrics().Filter
		if checks := filter.Hits + filter.Misses; (checks > rows) != wantFilters {
			t.Errorf("cache of %d bytes: %d checks of a filter", cache, checks)
		}
		mustClose(t, db)
	}
}
