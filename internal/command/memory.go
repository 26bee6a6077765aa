package command

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/exec"
)

// defaultMemoryLimit is what a run may keep in memory if its pipeline doesn't say, in bytes: GOMEMLIMIT, else half of what there is; 0 if
// that isn't known.
func defaultMemoryLimit() int64 {
	limit := memoryTotal() / 2
	if os.Getenv("GOMEMLIMIT") != "" {
		limit = debug.SetMemoryLimit(-1)
	}
	switch limit {
	case 0, math.MaxInt64:
		return 0
	default:
		return max(limit, engine.MinMemoryLimit)
	}
}

// boundHeap tells Go's garbage collector of a run's limit, unless GOMEMLIMIT does.
func boundHeap(limit int64) {
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(exec.HeapLimit(limit))
	}
}

// boundMemory is boundHeap for a command that runs batches of the pipeline again. It returns what it may keep in memory, in bytes; 0 if
// there is no bound.
func (t *target) boundMemory() int64 {
	limit := defaultMemoryLimit()
	if pl, err := t.pipeline.Plan(); err == nil && pl.Memory > 0 {
		limit = pl.Memory
	}
	boundHeap(limit)
	return limit
}
