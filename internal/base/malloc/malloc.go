// Package malloc sets up the C library's allocator, from which Pebble takes its memtables and cached blocks in a build with
// cgo.
package malloc

import (
	"os"
	"runtime"
	"strings"
	"sync"
	"time"
)

const (
	// largeBytes is the size from which an allocation counts as large. It is above the size of an SSTable block and below
	// the default size of a memtable.
	largeBytes = 1 << 20
	// trimInterval is the minimum time between two trims. Each one visits all free blocks, and locks their arena meanwhile.
	trimInterval = 10 * time.Second
)

var once sync.Once

// ReturnFreed makes the C allocator return freed memory to the kernel. It affects the whole process.
//
// By default, glibc keeps freed blocks in the arenas of the threads, where no memory limit counts them. For memtables
// that is about a hundred megabytes in all, because glibc raises its threshold for large blocks once the first is freed
// (see M_MMAP_THRESHOLD in mallopt(3)). So the threshold is fixed, unless an environment variable sets it. Smaller blocks
// need a regular trim, or each arena can grow to the size of the whole block cache.
func ReturnFreed() {
	once.Do(func() {
		if os.Getenv("MALLOC_MMAP_THRESHOLD_") == "" && !strings.Contains(os.Getenv("GLIBC_TUNABLES"), "malloc.mmap_threshold") {
			setMmapThreshold(largeBytes)
		}
		runtime.AddCleanup(new(*byte), trimRegularly, time.Time{})
	})
}

// trimRegularly runs after each garbage collection, so it does not wake an idle process. last is the time of the last trim.
func trimRegularly(last time.Time) {
	if time.Since(last) >= trimInterval {
		trim()
		last = time.Now()
	}
	runtime.AddCleanup(new(*byte), trimRegularly, last)
}
