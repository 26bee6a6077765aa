package command

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// By default Go lets the heap grow by its live size between collections. A large heap here is mostly buffers without
// pointers, which cost a collection little, so it gets less room. A small one gets more, because each collection also
// has a fixed cost. So does a heap with many pointers, such as the plan of many views, which each collection must scan.
// The memory limit bounds the heap in any case.
const (
	minHeadroom  = 32 << 20
	maxHeadroom  = 64 << 20
	minGCPercent = 25
	// headroomPerScanned is the least headroom for each byte that a collection scans.
	headroomPerScanned = 4
	// That is limited to half of the live heap, within these bounds, but not to less than the scanned bytes.
	minScanLimit, maxScanLimit = 128 << 20, 256 << 20
	// Go's smallest heap goal is GOGC percent of this, whatever the live size.
	smallestHeap = 4 << 20
)

// gcPercent returns the GOGC that gives a heap its headroom. scanned is the part of the live bytes that has pointers.
func gcPercent(live, scanned uint64) int {
	live = max(live, smallestHeap)
	headroom := min(max(live, minHeadroom), maxHeadroom)
	scanned = min(scanned, live)
	scanLimit := min(max(live/2, minScanLimit), maxScanLimit)
	headroom = max(headroom, scanned, min(headroomPerScanned*scanned, scanLimit))
	return int(max(100*headroom/live, minGCPercent))
}

// limitHeadroom applies gcPercent after each collection of this process, unless GOGC is set.
var limitHeadroom = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		adjustHeadroom(100)
	}
})

// adjustHeadroom changes GOGC from its current value if necessary, now and after each collection.
func adjustHeadroom(current int) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(heap)
	percent := gcPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
	if percent != current {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), adjustHeadroom, percent)
}
