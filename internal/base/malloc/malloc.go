// Package malloc sets up the C library's allocator, from which Pebble takes its memtables in a build with cgo.
package malloc

import (
	"os"
	"strings"
	"sync"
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
