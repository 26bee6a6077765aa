// Package malloc sets up the C library's allocator, from which Pebble takes its memtables in a build with cgo.
package malloc

import (
	"os"
	"strings"
	"sync"
)

// largeBytes lie above the blocks of tables and below memtables of the default size.
const largeBytes = 1 << 20

var once sync.Once

// ReturnLarge has large blocks go back to the kernel when they are freed, in the whole process, unless its environment has a say in that.
//
// glibc does so until the first is freed, and then raises its threshold (mallopt(3), M_MMAP_THRESHOLD): each thread's arena keeps the
// memtables that it has once held, a hundred megabytes in all that no limit knows of.
func ReturnLarge() {
	once.Do(func() {
		if os.Getenv("MALLOC_MMAP_THRESHOLD_") == "" && !strings.Contains(os.Getenv("GLIBC_TUNABLES"), "malloc.mmap_threshold") {
			setMmapThreshold(largeBytes)
		}
	})
}
