package pebblestate

import (
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/enc"
)

// keyFilter is a Bloom filter of all stored keys of one shard of a state. It answers most reads of new keys, for which
// Pebble would open an iterator on a table of each level.
//
// A scan builds it once reads of absent keys have cost about as much as the scan will. Commits add their keys. When it is
// full it is discarded, and the next scan builds a larger one, without the keys that were deleted meanwhile.
//
// Invariant: if words is not nil, it covers every key of every commit that has returned (TestKeyFilterHidesNoKey).
type keyFilter struct {
	words []uint64
	room  int // for how many more keys
	// Without words, misses counts the reads of absent keys, and patience is how many it takes before a scan.
	misses, patience int
}

const (
	keysPerWord    = 4
	minFilterWords = 256
	filterGrowth   = 4  // a new filter has room for this many times its keys
	scannedPerMiss = 32 // scanning this many keys costs about as much as one read
	minPatience    = 4
)

// bitsOf returns the word of a hash, and its bits in that word. The low bits of the hash have chosen the shard.
func (f *keyFilter) bitsOf(hash uint64) (word *uint64, mask uint64) {
	mixed := hash * 0x9E3779B97F4A7C15
	mask = 1<<(mixed>>58) | 1<<(mixed>>52&63) | 1<<(mixed>>46&63) | 1<<(mixed>>40&63) | 1<<(mixed>>34&63)
	return &f.words[hash>>32*uint64(len(f.words))>>32], mask
}

// excludes reports whether the key with the given hash is certainly absent.
func (f *keyFilter) excludes(hash uint64) bool {
	if f.words == nil {
		return false
	}
	word, mask := f.bitsOf(hash)
	return *word&mask != mask
}

func (f *keyFilter) add(b *budget, hash uint64) {
	if !f.excludes(hash) {
		return
	}
	word, mask := f.bitsOf(hash)
	*word |= mask
	if f.room--; f.room < 0 {
		b.filters.Add(-8 * int64(len(f.words)))
		*f = keyFilter{patience: 2 * keysPerWord * len(f.words) / scannedPerMiss}
	}
}

// missed counts a read of an absent key. It returns the most keys that a scan may now read, or 0 if none is due.
func (f *keyFilter) missed() (scan int) {
	if f.words != nil {
		return 0
	}
	f.patience = max(f.patience, minPatience)
	if f.misses++; f.misses < f.patience {
		return 0
	}
	scan = scannedPerMiss * f.patience
	f.misses, f.patience = 0, 4*f.patience // in case this scan builds no filter
	return scan
}

// build makes the filter from the hashes of all keys, if the budget has room for it.
func (f *keyFilter) build(b *budget, hashes []uint64) {
	if f.words != nil {
		return
	}
	words := max(minFilterWords, filterGrowth*len(hashes)/keysPerWord)
	if b.filters.Add(8*int64(words)) > b.limit/4 {
		b.filters.Add(-8 * int64(words))
		return
	}
	*f = keyFilter{words: make([]uint64, words), room: keysPerWord * words}
	for _, hash := range hashes {
		f.add(b, hash)
	}
}

// keyHashes returns the hashes of all keys of a shard. complete is false if there are more than limit.
func (db *DB) keyHashes(v *version, t *table, shard, limit int) (hashes []uint64, complete bool, err error) {
	if b := t.cache.budget; 8*int64(limit) > b.limit { // the hashes alone would exceed the budget
		limit = int(b.limit / 8)
	}
	prefix := appendShard(slices.Clone(t.prefix), shard)
	it, err := v.snap.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
	if err != nil {
		return nil, false, db.failedRead(err)
	}
	for it.First(); it.Valid() && len(hashes) < limit; it.Next() {
		hashes = append(hashes, xxhash.Sum64(it.Key()[len(prefix):]))
	}
	complete = !it.Valid()
	return hashes, complete, db.closed(it, db.failedRead(it.Error()))
}
