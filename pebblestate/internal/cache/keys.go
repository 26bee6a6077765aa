package cache

// keyFilter is a Bloom filter of all stored keys of one shard of a state. It answers most reads of new keys, for which
// Pebble would open an iterator on a table of each level.
//
// The filter is built by a scan, once reads of absent keys have cost about as much as that scan will. Commits add their
// keys. A full filter stays in use until its false positives have cost as much as another scan. That scan builds a
// larger filter if memory allows, and leaves out the keys that have been deleted.
//
// Invariant: if words is not nil, it covers every key of every commit that has returned (TestKeyFilterHidesNoKey).
type keyFilter struct {
	words []uint64
	keys  int // the number of keys added, not counting false positives
	// While the filter is absent or full, misses counts the reads of absent keys. A scan is due when it reaches
	// patience.
	misses, patience int
}

const (
	keysPerWord    = 4  // the density of a full filter, which has 0.5 % false positives
	maxKeysPerWord = 16 // the density at 20 % false positives; a denser filter is not built
	minFilterWords = 256
	filterGrowth   = 4  // a new filter has room for this many times its keys
	scannedPerMiss = 16 // scanning this many keys costs about as much as one read
	storedKeyBytes = 12 // the assumed size of a key in the SSTables
	minPatience    = 64 // a scan opens every table of level 0, which a few reads do not pay for
	// The first scan of a shard comes after smallPatience misses if the state has at most smallShardBytes for each shard.
	smallPatience, smallShardBytes = 2, 8 << 10
)

func (f *keyFilter) hasRoom() bool { return f.keys < keysPerWord*len(f.words) }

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

func (f *keyFilter) add(hash uint64) {
	if f.excludes(hash) {
		word, mask := f.bitsOf(hash)
		*word, f.keys = *word|mask, f.keys+1
	}
}

// missed counts a read of an absent key. It returns the most keys that a scan may now read, or 0 if none is due.
// shardBytes is the size that the shard had in tables when the state was first read.
func (f *keyFilter) missed(shardBytes int64) (scan int) {
	if f.hasRoom() {
		return 0
	}
	f.patience = max(f.patience, minPatience, f.keys/scannedPerMiss/4)
	if f.words == nil {
		f.patience = max(f.patience, int(shardBytes/storedKeyBytes/scannedPerMiss))
	}
	early := shardBytes <= smallShardBytes && f.words == nil && f.patience == minPatience
	f.misses++
	if f.misses < f.patience && (!early || f.misses < smallPatience) {
		return 0
	}
	scan = max(2*scannedPerMiss*f.patience, 3*f.keys)
	f.misses, f.patience = 0, 4*f.patience // in case this scan builds no filter with room
	return scan
}

// build makes the filter from the hashes of all keys. It grows by at most its part of the free memory, because the
// filters of a state's other shards are about to grow too.
func (f *keyFilter) build(b *Budget, hashes []uint64, shards int) {
	if f.hasRoom() {
		return
	}
	free := max(b.limit.Load()/2-b.filters.Load(), 0)
	words := min(max(minFilterWords, filterGrowth*len(hashes)/keysPerWord), len(f.words)+int(free)/8/shards)
	if len(hashes) >= maxKeysPerWord*words {
		return
	}
	b.filters.Add(8 * int64(words-len(f.words)))
	f.words, f.keys = make([]uint64, words), 0
	for _, hash := range hashes {
		f.add(hash)
	}
	if f.hasRoom() {
		f.patience = 0
	}
}
