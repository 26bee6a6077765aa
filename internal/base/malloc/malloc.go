// Package malloc sets up the C library's allocator, from which Pebble takes its memtables and cached blocks in a build with
// cgo.
package malloc

import (
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// largeBytes is the size from which an allocation counts as large. It is above the size of an SSTable block and below
// the default size of a memtable.
const largeBytes = 1 << 20

var once sync.Once

// ReturnLarge makes the C allocator return large blocks to the kernel when they are freed. It affects the whole
// process, and does nothing if an environment variable already sets the threshold.
//
// By default, glibc raises its threshold once the first large block is freed (see M_MMAP_THRESHOLD in mallopt(3)). Each
// thread's arena then keeps the memory of freed memtables, about a hundred megabytes in all, which no memory limit
// counts.
func ReturnLarge() {
	once.Do(func() {
		if os.Getenv("MALLOC_MMAP_THRESHOLD_") == "" && !strings.Contains(os.Getenv("GLIBC_TUNABLES"), "malloc.mmap_threshold") {
			setMmapThreshold(largeBytes)
		}
	})
}

// trimDelay is the minimum time between two trims. Each one visits all free blocks, and locks their arena meanwhile.
const trimDelay = 10 * time.Second

var trimPending atomic.Bool

// ReturnFreed makes the C allocator return its free pages to the kernel soon. It does not block.
//
// glibc keeps small freed blocks in the arena that they came from. As a cache moves between the threads' arenas, each of
// those can grow to the size of the whole cache, which no memory limit counts.
func ReturnFreed() {
	if trimPending.CompareAndSwap(false, true) {
		time.AfterFunc(trimDelay, func() {
			trimPending.Store(false)
			trim()
		})
	}
}
