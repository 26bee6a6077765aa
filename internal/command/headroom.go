package command

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// By default Go lets the heap grow to twice its live size between collections. A large heap here is mostly buffers without
// pointers, which cost a collection little, so it gets less room.
const (
	heapHeadroom = 64 << 20
	minGCPercent = 25
)

// gcPercent returns the GOGC that gives a heap of the given live size its headroom.
func gcPercent(live uint64) int {
	return int(min(max(100*heapHeadroom/max(live, 1), minGCPercent), 100))
}

// limitHeadroom applies gcPercent after each collection of this process, unless GOGC is set.
var limitHeadroom = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		adjustAfterCollection(100)
	}
})

func adjustAfterCollection(percent int) {
	runtime.AddCleanup(new(*byte), func(was int) {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		now := gcPercent(live[0].Value.Uint64())
		if now != was {
			debug.SetGCPercent(now)
		}
		adjustAfterCollection(now)
	}, percent)
}
