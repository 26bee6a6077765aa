package pebblestate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/state"
)

func numberedKey(i int) string { return fmt.Sprintf("%04d", i) }

// checkShardReader reads some keys through a reader of shard 0, checks their values, and reports whether it has made a pass.
func checkShardReader(t *testing.T, db *DB, m model, keys []string) (passed bool) {
	t.Helper()
	r := (&reader{db: db, name: "s"}).ForShard(0, len(keys))
	defer r.Close()
	values := make([][]byte, len(keys))
	for i, key := range keys {
		value, ok, err := r.Get(t.Context(), []byte(key))
		if _, exists := m["s"][key]; err != nil || ok != exists {
			t.Fatalf("key %s: %t, %v; want %t", key, ok, err, exists)
		}
		values[i] = value
	}
	for i, key := range keys { // the values outlive later reads
		if want := m["s"][key]; string(values[i]) != want {
			t.Errorf("key %s: %q, want %q", key, values[i], want)
		}
	}
	return r.(*shardReader).it != nil
}

func TestAPassOverAShardReadsWhatWasCommitted(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards, o.ingestKeys = 2, 1
	db := mustOpen(t, o)
	defer mustClose(t, db)
	var keys []string
	var loaded, changed []state.Write
	for i := range 600 {
		key := numberedKey(i)
		keys = append(keys, key)
		loaded = append(loaded, set(key, string(num(7))))
		if i > sampledReads && i%4 > 0 {
			changed = append(changed, []state.Write{add(key, 2), del(key), set(key, "")}[i%3])
			keys = append(keys, key, key+"absent", numberedKey(i/2))
		}
	}
	first, second := setOf("s", o.Shards, loaded...), setOf("s", o.Shards, changed...)
	second.DropWindows = [][]byte{[]byte("03")}
	mustCommit(t, db, commitOf(1, first))
	mustCommit(t, db, commitOf(2, second))
	m := model{}
	m.apply(first)
	m.apply(second)
	if !checkShardReader(t, db, m, keys) {
		t.Error("there was no pass")
	}
}

func TestOnlyManyUncachedRowsAreReadInAPass(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards, o.ingestKeys = 1, 1
	db := mustOpen(t, o)
	defer mustClose(t, db)
	var stored, absent []string
	var writes []state.Write
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 200)
	for i := range 1000 {
		_, _ = random.Read(value) // it never fails
		stored = append(stored, numberedKey(i))
		absent = append(absent, numberedKey(i)+"absent")
		writes = append(writes, set(stored[i], string(value)))
	}
	s, m := setOf("s", 1, writes...), model{}
	mustCommit(t, db, commitOf(1, s))
	m.apply(s)
	for _, c := range []struct {
		name   string
		keys   []string
		passes bool
	}{
		{"few rows", stored[:2*sampledReads], false},
		{"cached rows", stored[:500], false},
		{"absent keys", absent, false},
		{"rows far apart", slices.Concat(stored[700:700+sampledReads], stored[800:801], stored[900:], absent[999:]), true},
		{"rows with a gap", slices.Concat(stored[500:600], stored[650:], absent[999:]), true},
	} {
		if passed := checkShardReader(t, db, m, c.keys); passed != c.passes {
			t.Errorf("%s: passed is %t", c.name, passed)
		}
	}
	if _, cached, _ := db.current.Load().states["s"].cache.Get(0, []byte(stored[999])); cached {
		t.Error("the pass has filled the cache")
	}
}
