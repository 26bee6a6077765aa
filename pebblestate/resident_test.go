package pebblestate

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// residentShards counts those of a state.
func residentShards(db *DB, name string) (n int) {
	for _, shard := range db.current.Load().states[name].cache.Stats().Shards {
		if shard.Resident {
			n++
		}
	}
	return n
}

func loadShard(t *testing.T, db *DB, name string, shard int) (loaded bool, _ error) {
	table := db.current.Load().states[name]
	return table.cache.LoadShard(t.Context(), storedState{db, name, table}, shard)
}

// TestResidentShardsEqualPebble loads and reads shards concurrently with commits.
func TestResidentShardsEqualPebble(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.ResidentBytes, o.Shards = 1<<20, 2
	db, m := mustOpen(t, o), model{}
	defer mustClose(t, db)
	rowKey := func(shard, n int) string {
		return fmt.Sprintf("%s%03d", appendShard([]byte{state.IndexMark}, shard), n)
	}
	mustCommit(t, db, commitOf(1, setOf("s", o.Shards)))
	table := db.current.Load().states["s"]

	done := make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(done)
	repeat := func(f func(rng *rand.Rand) error) {
		wg.Go(func() {
			for rng := rand.New(rand.NewPCG(3, 4)); ; {
				select {
				case <-done:
					return
				default:
				}
				if err := f(rng); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	var loading sync.Mutex
	load := func(shard int) (err error) {
		loading.Lock()
		defer loading.Unlock()
		if !table.cache.Stats().Shards[shard].Resident {
			_, err = loadShard(t, db, "s", shard)
		}
		return err
	}
	// compare checks a cursor against a scan of its snapshot, which reads Pebble.
	compare := func(rng *rand.Rand) error {
		snap, err := db.Snapshot()
		if err != nil {
			return err
		}
		defer snap.Close() //nolint:errcheck // it only reads
		shard, c := rng.IntN(o.Shards), snap.Cursor("s")
		var rows []Row
		for row, err := range snap.ScanShard(t.Context(), "s", shard, []byte{state.IndexMark}, nil) {
			if err != nil {
				return err
			}
			rows = append(rows, row)
		}
		for n := 0; n < 300; n += rng.IntN(12) - 2 {
			at := []byte(rowKey(shard, max(n, 0)))
			i, _ := slices.BinarySearchFunc(rows, at, func(r Row, key []byte) int { return bytes.Compare(r.Key, key) })
			seek := c.Seek
			if rng.IntN(4) == 0 {
				seek, i = c.SeekBefore, i-1
			}
			var want Row
			if i >= 0 && i < len(rows) {
				want = rows[i]
			}
			if key, value, err := seek(shard, at); err != nil || !bytes.Equal(key, want.Key) || !bytes.Equal(value, want.Value) {
				return fmt.Errorf("at txid %d, a seek at %q finds %q=%x and %w, want %q", snap.Txid(), at, key, value, err, want)
			}
		}
		return c.Close()
	}
	repeat(func(rng *rand.Rand) error { return also(load(rng.IntN(o.Shards)), compare(rng)) })
	repeat(compare)

	rng := rand.New(rand.NewPCG(1, 2))
	reader, err := db.State("s")
	if err != nil {
		t.Fatal(err)
	}
	for txid := batch.Txid(2); txid < 400; txid++ {
		writes := map[string]state.Write{}
		for range 10 {
			key := []string{rowKey(rng.IntN(o.Shards), rng.IntN(300)), fmt.Sprint("k", rng.IntN(50))}[rng.IntN(2)]
			writes[key] = []state.Write{add(key, 1), del(key), set(key, string(num(uint64(txid))))}[rng.IntN(3)]
		}
		s := setOf("s", o.Shards, slices.Collect(maps.Values(writes))...)
		if txid%7 == 0 {
			s.DropWindows = [][]byte{[]byte("k1")}
		}
		mustCommit(t, db, commitOf(txid, s))
		m.apply(s)
		if txid%7 == 5 {
			if err := also(also(load(0), load(1)), compare(rng)); err != nil || residentShards(db, "s") != o.Shards {
				t.Fatalf("at txid %d, not all shards are resident and right: %v", txid, err)
			}
		}
		for n := range 50 {
			key := fmt.Sprint("k", n)
			want, exists := m["s"][key]
			if value, ok, err := reader.Get(t.Context(), []byte(key)); err != nil || ok != exists || string(value) != want {
				t.Fatalf("at txid %d, %s is %x, %t, %v; want %x", txid, key, value, ok, err, want)
			}
		}
	}
}

func TestShardsThatAreReadBecomeResidentWithinTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLoaded(t, func(o *Options) { o.ResidentBytes = 256 << 10 })
		shards, next := l.Shards(), 0
		read := func(keys int) {
			t.Helper()
			r, err := l.State("s")
			for end := next + keys; next < end && err == nil; next++ {
				_, _, err = r.Get(t.Context(), fmt.Append(nil, "absent", next))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		want := func(when string, least, most int) {
			t.Helper()
			l.depth()
			n, used := residentShards(l.DB, "s"), l.residency.Used()
			if n < least || n > most || used > l.opts.ResidentBytes || (n == 0) != (used == 0) {
				t.Fatalf("%s, %d shards are resident in %d bytes", when, n, used)
			}
		}
		l.load(4, 16<<10, true)
		read(1000)
		want("during a backlog", 0, 0)
		l.NoteBacklog(l.txid+1, false)
		want("after the backlog", shards, shards)

		var large []state.Write
		for i := range 100 {
			large = append(large, set(fmt.Sprint("large", i), strings.Repeat("x", 4<<10)))
		}
		l.txid++
		mustCommit(t, l.DB, commitOf(l.txid, setOf("s", shards, large...)))
		read(4000)
		want("with large rows", 0, 0)

		for i := range large {
			large[i] = del(string(large[i].Key))
		}
		l.txid++
		mustCommit(t, l.DB, commitOf(l.txid, setOf("s", shards, large...)))
		read(100)
		want("after a few more reads", 0, 0)
		read(50_000)
		want("after many reads", shards, shards)

		l.load(12, 16<<10, false)
		want("beyond the limit", 1, shards-1)
		mustHold(t, l.DB, l.model)

		if _, err := l.Load(t.Context(), state.Schema{Name: "s"}, func(func(Row, error) bool) {}); err != nil {
			t.Fatal(err)
		}
		want("with the state replaced", 0, 0)
	})
}

func TestALoadIsDroppedIfOtherShardsHaveTakenItsRoom(t *testing.T) {
	var duringRead atomic.Pointer[func()]
	o := testOptions(vfs.NewMem())
	o.ResidentBytes, o.Shards = 64<<10, 1
	o.merge = func(dst, older, newer []byte) ([]byte, error) {
		if f := duringRead.Swap(nil); f != nil {
			(*f)()
		}
		return addMerge(dst, older, newer)
	}
	db := mustOpen(t, o)
	defer mustClose(t, db)
	rows := func(name string, n int64) *state.WriteSet { return setOf(name, 1, counts(n, 1)...) }
	load := func(name string) bool {
		loaded, err := loadShard(t, db, name, 0)
		if err != nil {
			t.Fatal(err)
		}
		return loaded
	}
	mustCommit(t, db, commitOf(1, rows("loading", 1200), rows("growing", 0)))
	mustCommit(t, db, commitOf(2, rows("loading", 1)))
	if !load("growing") {
		t.Fatal("an empty shard is not loaded")
	}
	duringRead.Store(new(func() { mustCommit(t, db, commitOf(3, rows("growing", 1700))) }))
	loaded := load("loading")
	if used := db.residency.Used(); loaded || used == 0 || used > o.ResidentBytes {
		t.Fatalf("the shard is loaded: %t; resident shards take %d of %d bytes", loaded, used, o.ResidentBytes)
	}
}

func TestTheCachesOfATemporaryPartDoNotGrow(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.MaxCacheBytes, o.ResidentBytes = 64<<20, 64<<20
	db := mustOpen(t, o)
	defer mustClose(t, db)
	part, err := CreatePart(t.Context(), PartOptions(db, "part"))
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, part.DB)
	if size := part.opts.MaxCacheBytes + part.opts.ResidentBytes; size != o.CacheBytes {
		t.Fatalf("its caches may take %d bytes, want %d", size, o.CacheBytes)
	}
}
