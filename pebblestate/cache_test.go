package pebblestate

import (
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// The filter is built by reads, extended by commits, outgrown, and built again.
func TestKeyFilterHidesNoKey(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards = 1
	db := mustOpen(t, o)
	defer mustClose(t, db)
	r, err := db.State("s")
	if err != nil {
		t.Fatal(err)
	}
	const txids, keys = 24, 200
	sizes := map[int]bool{} // of the filter
	for txid := range txids {
		var writes []state.Write
		for i := range keys {
			writes = append(writes, add(strconv.Itoa(txid*keys+i), 1)) // a merge leaves no value in the cache
		}
		mustCommit(t, db, commitOf(batch.Txid(txid+1), setOf("s", 1, writes...)))
		for i := txid * keys; i < (txid+2)*keys; i++ {
			if _, ok, err := r.Get(t.Context(), []byte(strconv.Itoa(i))); err != nil || ok != (i < (txid+1)*keys) {
				t.Fatalf("after txid %d, key %d: found %t, %v", txid+1, i, ok, err)
			}
		}
		sizes[db.current.Load().states["s"].cache.Stats().Shards[0].FilterWords] = true
	}
	delete(sizes, 0)
	if len(sizes) < 2 {
		t.Errorf("the filter had the sizes %v, want at least two", sizes)
	}
}

func TestSmallStateGetsItsKeyFilterEarly(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards = 1
	db := mustOpen(t, o)
	defer mustClose(t, db)
	mustCommit(t, db, commitOf(1, setOf("small", 1, counts(10, 1)...), setOf("large", 1, counts(ingestKeys, 1)...)))
	for name, want := range map[string]bool{"small": true, "large": false} {
		r, err := db.State(name)
		for i := 0; i < 2 && err == nil; i++ {
			_, _, err = r.Get(t.Context(), []byte("absent "+strconv.Itoa(i)))
		}
		f := db.current.Load().states[name].cache.Stats().Shards[0]
		if err != nil || (f.FilterMisses == 0) != want || (f.FilterWords > 0) != want {
			t.Errorf("%s: a filter of %d words, %d misses since the last scan: %v", name, f.FilterWords, f.FilterMisses, err)
		}
	}
}

func TestLookupsPreloadAShardAndSeeLaterCommits(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards = 1
	db := mustOpen(t, o)
	defer mustClose(t, db)
	const keys = 40
	var writes []state.Write
	for i := range keys {
		writes = append(writes, set(strconv.Itoa(i), "old"))
	}
	mustCommit(t, db, commitOf(1, setOf("s", 1, writes...)))
	rows, err := db.State("s")
	if err != nil {
		t.Fatal(err)
	}
	r := ForLookups(rows).(*reader)
	read := func(key, want string) (fetched bool) {
		r.Prefetch([][]byte{[]byte(key)})
		value, _, fetched, err := r.get(t.Context(), []byte(key))
		if err != nil || string(value) != want {
			t.Fatalf("key %s: %q, %v; want %q", key, value, err, want)
		}
		return fetched
	}
	for i := range keys {
		if read(strconv.Itoa(i), "old") && i >= keys/2 {
			t.Errorf("key %d is not preloaded", i)
		}
	}
	mustCommit(t, db, commitOf(2, setOf("s", 1, set("30", "new"), del("31"), set("added", "new"))))
	for key, want := range map[string]string{"30": "new", "31": "", "32": "old", "added": "new", "absent": ""} {
		read(key, want)
	}
}
