package paging

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// liveShard runs batches that commit at once on one shard, without a model.
type liveShard struct {
	tb    testing.TB
	state *State
	store memStore
	shard Shard
	txid  batch.Txid

	overflows int
}

func newLiveShard(tb testing.TB, cfg Config) *liveShard {
	l := &liveShard{tb: tb, store: memStore{rows: map[string][]byte{}, timer: emptyShard().timer, committed: true}}
	l.restart(cfg)
	return l
}

func (l *liveShard) restart(cfg Config) { l.state = NewState(cfg, 1, &state.Schema{}, false, 1) }

func (l *liveShard) check(err error) {
	l.tb.Helper()
	if err != nil {
		l.tb.Fatal(err)
	}
}

// run sets the timers of some keys, and deletes those that are due. It returns the writes.
func (l *liveShard) run(now int64, timers map[string]int64) map[string][]byte {
	l.txid++
	l.store.keys = slices.Sorted(maps.Keys(timers))
	l.store.writes = map[string][]byte{}
	s := &l.shard
	defer s.Close()
	l.check(s.Begin(l.tb.Context(), Batch{Txid: l.txid, Committed: l.txid - 1, Now: now}, l.state, 0, &l.store))
	for s.Peek() != nil {
		e := s.Next()
		if _, changes := timers[string(e.Key)]; changes || e.Wake <= now {
			s.Remove(e)
		} else {
			l.check(keep(s, &l.store, e))
		}
	}
	for _, key := range l.store.keys {
		l.check(keep(s, &l.store, &Entry{Key: []byte(key), Value: []byte("a value"), Wake: timers[key], place: unplaced}))
	}
	if s.OverflowsFirst() {
		l.overflows++
	}
	l.check(s.Save(l.tb.Context()))
	for key, row := range l.store.writes {
		l.store.rows[key] = row
		if row == nil {
			delete(l.store.rows, key)
		}
	}
	return l.store.writes
}

func (l *liveShard) head() head {
	h, err := decodeHead(nil, l.store.rows[string(headKey(0))])
	l.check(err)
	return h
}

// uuidOf returns a key that is as long as a UUID.
func uuidOf(n int64) string { return fmt.Sprintf("%036d", n) }

// addKeys adds the keys from first on in batches of a size. The clock is the number of the batch's first key.
func (l *liveShard) addKeys(first, count, size int64, lifetime func(n int64) int64) {
	for now := first; now < first+count; now += size {
		timers := map[string]int64{}
		for n := now; n < now+size; n++ {
			timers[uuidOf(n)] = n + lifetime(n)
		}
		l.run(now, timers)
	}
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestTheIndexTakesAtMost24BytesForEachKey(t *testing.T) {
	const live = 50_000
	for _, size := range []int64{1, 1000} {
		l := newLiveShard(t, Config{RecentBytes: 1})
		l.addKeys(0, 2*live, size, func(int64) int64 { return live })
		with := liveHeap()
		l.state = nil
		if bytes := with - liveHeap(); bytes > 24*live || bytes < 8*live {
			t.Errorf("after batches of %d keys, the index takes %d bytes for each", size, bytes/live)
		}
		runtime.KeepAlive(l)
	}
}

func TestFewLongLivedKeysKeepNoDeadPages(t *testing.T) {
	l := newLiveShard(t, Config{})
	l.addKeys(0, 20_000, 1, func(n int64) int64 {
		if n%50 == 0 {
			return 1 << 40
		}
		return 100
	})
	stored := 0
	for _, row := range l.store.rows {
		stored += len(row)
	}
	if h := l.head(); int64(stored) > sparseShare*h.entries*int64(len(uuidOf(0))+20) {
		t.Errorf("%d keys take %d bytes in %d pages", h.entries, stored, h.pages)
	}
}

func TestAKeyThatChangesInEveryBatchCostsOneWrite(t *testing.T) {
	l := newLiveShard(t, Config{})
	l.addKeys(0, 1000, 100, func(int64) int64 { return 1 << 40 })
	l.run(0, map[string]int64{"hot": 1 << 41})
	for i := range int64(10) {
		if writes := l.run(0, map[string]int64{"hot": 1<<42 + i}); len(writes) != 1 {
			t.Fatalf("a batch has %d writes", len(writes))
		}
	}
}

func TestOnlyARestartReadsAllPages(t *testing.T) {
	l := newLiveShard(t, Config{})
	lifetime := func(int64) int64 { return 500 }
	l.addKeys(0, 2000, 10, lifetime)
	l.run(1<<20, nil) // the shard becomes empty
	l.addKeys(1<<20, 2000, 10, lifetime)
	if l.store.scans != 1 {
		t.Errorf("%d scans, want the one that counts the rows", l.store.scans)
	}
	l.restart(Config{})
	l.addKeys(1<<20+2000, 2000, 10, lifetime)
	if l.store.scans != 2 {
		t.Errorf("%d scans after a restart, want 2", l.store.scans)
	}
}

func TestALowerLimitMovesKeysToRowsInSeveralBatches(t *testing.T) {
	const keys, limit = 100_000, 10_000 * entryCost
	l := newLiveShard(t, Config{})
	l.addKeys(0, keys, 10_000, func(int64) int64 { return 1 << 40 })
	l.restart(Config{IndexBytes: limit})
	for batches := 0; l.state.indexes[0].catalog.entries.used == 0; batches++ {
		if writes := l.run(0, nil); len(writes) > keys/4 || batches > 30 {
			t.Fatalf("batch %d has %d writes", batches, len(writes))
		}
	}
	h := l.head()
	if cost := h.entries*entryCost + h.pages*pageCost; cost > 2*limit || h.entries+h.rows != keys {
		t.Errorf("%d keys have rows, and the index of %d others takes %d bytes", h.rows, h.entries, cost)
	}
}

func TestAMissingPageIsReported(t *testing.T) {
	l := newLiveShard(t, Config{})
	l.addKeys(0, 1000, 1000, func(int64) int64 { return 1000 })
	delete(l.store.rows, slices.Max(slices.Collect(maps.Keys(l.store.rows))))
	l.restart(Config{})
	err := l.shard.Begin(t.Context(), Batch{Txid: 2}, l.state, 0, &l.store)
	if batch.CodeOf(err) != batch.CodeStoreDamaged || !strings.Contains(err.Error(), "it lists 1000 keys") {
		t.Error(err)
	}
}

func TestTheRowsOfAnEarlierReleaseAreCountedInSeveralBatches(t *testing.T) {
	l := newLiveShard(t, Config{})
	for n := range int64(2*maxCounted + 1) {
		l.store.rows[uuidOf(n)] = nil
	}
	for _, want := range []int64{maxCounted, 2 * maxCounted, 2*maxCounted + 1} {
		l.run(0, nil)
		if h := l.head(); h.rows != want || (h.uncounted == nil) != (want > 2*maxCounted) {
			t.Errorf("%d rows before %q are counted, want %d", h.rows, h.uncounted, want)
		}
	}
}

func TestPagesOfAnotherVersionAreNotLoaded(t *testing.T) {
	l := newLiveShard(t, Config{})
	l.addKeys(0, 100, 100, func(int64) int64 { return 1000 })
	stale := &staleHead{memStore: &l.store, head: l.store.rows[string(headKey(0))]}
	l.addKeys(0, 100, 100, func(int64) int64 { return 2000 })
	l.restart(Config{})
	err := l.shard.Begin(t.Context(), Batch{Txid: 3}, l.state, 0, stale)
	if batch.CodeOf(err) != batch.CodeStoreDamaged || !strings.Contains(err.Error(), "another version") {
		t.Error(err)
	}
}

// staleHead answers each read with an earlier head.
type staleHead struct {
	*memStore
	head []byte
}

func (s *staleHead) Get(context.Context, []byte) ([]byte, bool, error) { return s.head, true, nil }

func TestAFullIndexIsReportedOnce(t *testing.T) {
	for limit, want := range map[int64]int{NoIndex: 0, 1000 * entryCost: 0, 10 * entryCost: 1} {
		l := newLiveShard(t, Config{IndexBytes: limit})
		l.addKeys(0, 100, 10, func(int64) int64 { return 1000 })
		if l.overflows != want {
			t.Errorf("%d reports under a limit of %d, want %d", l.overflows, limit, want)
		}
	}
}
