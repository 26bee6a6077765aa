package command

import (
	"os"
	"runtime/debug"

	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// boundHeap sets the garbage collector's limit for a memory limit in bytes, unless GOMEMLIMIT sets it.
func boundHeap(limit int64) {
	limitHeadroom()
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(exec.HeapLimit(limit))
	}
}

// limitMemory applies the pipeline's memory limit to the replays of t and to the process.
func limitMemory(t *datadir.Target) {
	t.MemoryLimit = t.Plan.Memory
	if t.MemoryLimit <= 0 {
		t.MemoryLimit = exec.DefaultMemoryLimit()
	}
	boundHeap(t.MemoryLimit)
}
