package pebblestate

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

func budgetOf(limit int64) *budget {
	b := &budget{limit: new(atomic.Int64), residency: new(residency)}
	b.limit.Store(limit)
	return b
}

func TestValueLogHoldsTheLatestValueOrNone(t *testing.T) {
	for _, limit := range []int64{1, 300, 4000, 1 << 20} {
		b, rng := budgetOf(limit), rand.New(rand.NewPCG(1, uint64(limit)))
		var l valueLog
		want := map[string][]byte{}
		var returned, copies [][]byte
		for i := range 5000 {
			key := strconv.AppendInt(nil, rng.Int64N(200), 10)
			switch hash := xxhash.Sum64(key); rng.IntN(20) {
			case 0:
				l.drop(hash, key)
				delete(want, string(key))
			case 1:
				l.put(b, hash, key, nil)
				want[string(key)] = nil
			case 2, 3, 4, 5, 6, 7:
				want[string(key)] = bytes.Repeat([]byte{byte(i)}, rng.IntN(100))
				l.put(b, hash, key, want[string(key)])
			default:
				w, known := want[string(key)]
				got, found := l.get(b, hash, key)
				if found && (!known || !bytes.Equal(got, w) || (got == nil) != (w == nil)) || !found && known && limit == 1<<20 {
					t.Fatalf("limit %d, step %d: key %s is %x (%t), want %x (%t)", limit, i, key, got, found, w, known)
				}
				returned, copies = append(returned, got), append(copies, bytes.Clone(got))
			}
			if size := int64(cap(l.log) + slotBytes*len(l.slots)); size != b.used.Load() || size > limit {
				t.Fatalf("limit %d: the log takes %d bytes, and the budget counts %d", limit, size, b.used.Load())
			}
		}
		for i := range returned {
			if !bytes.Equal(returned[i], copies[i]) {
				t.Fatalf("limit %d: a value changed after it was returned", limit)
			}
		}
	}
}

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
		sizes[len(db.current.Load().states["s"].cache.shards[0].keys.words)] = true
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
		for i := 0; i < smallPatience && err == nil; i++ {
			_, _, err = r.Get(t.Context(), []byte("absent "+strconv.Itoa(i)))
		}
		if f := db.current.Load().states[name].cache.shards[0].keys; err != nil || (f.misses == 0) != want || (f.words != nil) != want {
			t.Errorf("%s: a filter of %d words, %d misses since the last scan: %v", name, len(f.words), f.misses, err)
		}
	}
}

func TestKeyFilterStaysWithinItsBudget(t *testing.T) {
	const words = 4 * minFilterWords
	b, f := budgetOf(2*8*words), new(keyFilter)
	var hashes []uint64
	for i := range uint64(2 * keysPerWord * words) {
		hash := xxhash.Sum64(binary.AppendUvarint(nil, i))
		if !f.excludes(hash) && f.missed(smallShardBytes+1) >= max(len(hashes), 1) {
			f.build(b, hashes, 1)
		}
		hashes = append(hashes, hash)
		f.add(hash)
	}
	if len(f.words) != words || b.filters.Load() != 8*words {
		t.Errorf("%d words, and %d bytes of the budget; want %d words", len(f.words), b.filters.Load(), words)
	}
	if slices.ContainsFunc(hashes, f.excludes) {
		t.Error("the filter hides a key")
	}
	excluded := 0
	for i := range 1000 {
		if f.excludes(xxhash.Sum64String("absent " + strconv.Itoa(i))) {
			excluded++
		}
	}
	if excluded < 900 {
		t.Errorf("at twice its capacity, the filter excludes %d of 1,000 absent keys", excluded)
	}
}
