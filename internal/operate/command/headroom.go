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
// has a fixed cost.
const (
	minHeadroom  = 32 << 20
	maxHeadroom  = 64 << 20
	minGCPercent = 25
	// Go's smallest heap goal is GOGC percent of this, whatever the live size.
	smallestHeap = 4 << 20
)

// gcPercent returns the GOGC that gives a heap of the given live size its headroom.
func gcPercent(live uint64) int {
	live = max(live, smallestHeap)
	return int(max(100*min(max(live, minHeadroom), maxHeadroom)/live, minGCPercent))
}

// limitHeadroom applies gcPercent after each collection of this process, unless GOGC is set.
var limitHeadroom = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		adjustHeadroom(100)
	}
})

// adjustHeadroom changes GOGC from its current value if necessary, now and after each collection.
func adjustHeadroom(current int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	percent := gcPercent(live[0].Value.Uint64())
	if percent != current {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), adjustHeadroom, percent)
}
