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

func TestSortedRowsEqualAMap(t *testing.T) {
	// The last prefix gives all keys the same head.
	for seed, prefix := range []string{"", "\x00", strings.Repeat("p", 20)} {
		rng := rand.New(rand.NewPCG(1, uint64(seed)))
		randomKey := func() []byte {
			return append(fmt.Append([]byte(prefix), rng.IntN(200)), make([]byte, rng.IntN(3))...)
		}
		r, want := new(sortedRows), map[string]string{}
		for i := range 100 {
			key := fmt.Sprintf("%s1%02d", prefix, i)
			r.add([]byte(key), []byte("added"))
			want[key] = "added"
		}
		for step := range 6000 {
			key := randomKey()
			if deletes := []int{2, 10, 5}[step/2000]; rng.IntN(10) < deletes {
				r.delete(key)
				delete(want, string(key))
			} else {
				value := bytes.Repeat([]byte{byte(step)}, rng.IntN([]int{1, 30, 30, 30, 1000}[rng.IntN(5)]))
				r.put(key, value)
				want[string(key)] = string(value)
			}
			if step%10 == 0 && len(want) > 0 {
				checkSortedRows(t, r, want, randomKey(), randomKey())
			}
		}
		for key := range want {
			r.delete([]byte(key))
		}
		if r.bytes != 0 || len(r.leaves) != 0 || cap(r.leaves) > 2 || r.get(randomKey()) != nil {
			t.Errorf("without rows, %d of %d leaves take %d bytes", len(r.leaves), cap(r.leaves), r.bytes)
		}
	}
}

func checkSortedRows(t *testing.T, r *sortedRows, want map[string]string, a, b []byte) {
	t.Helper()
	if bytes.Compare(a, b) > 0 {
		a, b = b, a
	}
	keys := slices.Sorted(maps.Keys(want))
	check := func(what string, i int, key, value []byte) {
		t.Helper()
		exists := i >= 0 && i < len(keys)
		if exists != (key != nil) || exists && (string(key) != keys[i] || string(value) != want[keys[i]]) {
			t.Fatalf("%s %q is %q, want row %d of %q", what, b, key, i, keys)
		}
	}
	start, _ := r.find(a)
	p, found := r.findFrom(start, b)
	i, exists := slices.BinarySearch(keys, string(b))
	key, value := r.from(p)
	check("the row from", i, key, value)
	key, value = r.before(p)
	check("the row before", i-1, key, value)
	if got := r.get(b); found != exists || (got != nil) != exists || string(got) != want[string(b)] {
		t.Fatalf("%q has the value %q, want %q", b, got, want[string(b)])
	}
}

// shardsWith counts the shards of a state for which a condition holds.
func shardsWith(db *DB, name string, condition func(*cacheShard) bool) (n int) {
	shards := db.current.Load().states[name].cache.shards
	for i := range shards {
		shards[i].mu.Lock()
		if condition(&shards[i]) {
			n++
		}
		shards[i].mu.Unlock()
	}
	return n
}

func isResident(s *cacheShard) bool { return s.resident }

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
		s := &table.cache.shards[shard]
		s.mu.Lock()
		resident := s.resident
		s.mu.Unlock()
		if !resident {
			_, err = db.loadShard(t.Context(), "s", table, shard)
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
			if err := also(also(load(0), load(1)), compare(rng)); err != nil || shardsWith(db, "s", isResident) != o.Shards {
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
			n, used := shardsWith(l.DB, "s", isResident), l.residency.used.Load()
			if n < least || n > most || used > l.residency.limit || (n == 0) != (used == 0) {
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
			large = append(large, set(fmt.Sprint("large", i), strings.Repeat("x", maxRowBytes)))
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
		loaded, err := db.loadShard(t.Context(), name, db.current.Load().states[name], 0)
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
	if used := db.residency.used.Load(); loaded || used == 0 || used > o.ResidentBytes {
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
	if size := part.cacheSize.most + part.residency.limit; size != o.CacheBytes {
		t.Fatalf("its caches may take %d bytes, want %d", size, o.CacheBytes)
	}
}
