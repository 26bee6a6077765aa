package upkeep

import (
	"runtime"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// CacheSize is the size that the value cache, and also the block cache, may fill. It never shrinks.
//
// A backlog needs its memory for batches, and gains little from caches, because each batch reads its keys in order. So
// the size starts at Options.CacheBytes, and during a backlog grows only to a fraction of the store. Once the pipeline
// has caught up, it may hold the whole store, up to Options.MaxCacheBytes.
type CacheSize struct {
	bytes atomic.Int64
	most  int64

	// Pebble's cache has its final size from the start. The part that it may not fill yet is reserved.
	reserve   func(bytes int) (release func())
	unreserve func()
}

const (
	// storePerCache is the ratio of a store to its caches during a backlog, which keeps its indexes and Bloom filters
	// cached.
	storePerCache = 4
	// cachePerStore is the inverse ratio after a backlog. It allows for compression, and for the spare room of a cache.
	cachePerStore = 16
	// Pebble divides a large cache into four parts for each core. Each needs room for several Bloom filters.
	minCachePerCore = 4 * (4 << 20)
)

// NewBlockCache initializes s, which can grow from least to most bytes, and returns a block cache whose usable size is
// always s plus extra bytes. The caller must release the cache with Unref.
func NewBlockCache(s *CacheSize, least, most, extra int64) *pebble.Cache {
	s.most = most
	s.bytes.Store(min(max(least, minCachePerCore*int64(runtime.GOMAXPROCS(0))), most))
	c := pebble.NewCache(most + extra)
	s.reserve = c.Reserve
	s.unreserve = c.Reserve(int(most - s.bytes.Load()))
	return c
}

// Bytes returns the variable that holds the size. The caller must only read it.
func (s *CacheSize) Bytes() *atomic.Int64 { return &s.bytes }

// grow adapts the size to that of the store's tables. Only the upkeep calls it.
func (s *CacheSize) grow(storeBytes int64, caughtUp bool) {
	size := storeBytes / storePerCache
	if caughtUp {
		size = storeBytes * cachePerStore
	}
	size = min(size, s.most)
	if size > s.bytes.Load() {
		s.Set(size)
	}
}

// Set changes the size. While an upkeep is running, only the upkeep may call it.
func (s *CacheSize) Set(size int64) {
	s.bytes.Store(size)
	s.unreserve()
	s.unreserve = s.reserve(int(s.most - size))
}
