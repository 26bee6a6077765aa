package engine

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// MinMemoryLimit is the smallest memory limit of a run, in bytes.
const MinMemoryLimit = exec.MinMemoryLimit

// WithMemoryLimit bounds a run's memory, in bytes. The store's caches and write buffers, fetched records and batches in
// flight each get a fraction of it. If the pipeline's states or functions use more than the rest, batches shrink and
// run one at a time. What a batch cannot keep in memory spills to the data directory.
//
// The limit must be at least [MinMemoryLimit], and overrides Options.MemoryLimit. No result depends on it.
func WithMemoryLimit(bytes int64) PipelineOption {
	return func(p *Pipeline) {
		if bytes < MinMemoryLimit {
			p.errorf("WithMemoryLimit: %d bytes, at least %d are needed", bytes, int64(MinMemoryLimit))
		}
		p.memory = bytes
	}
}

func (o Options) checkMemory() error {
	if o.MemoryLimit != 0 && o.MemoryLimit < MinMemoryLimit {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "start", fmt.Errorf("Options.MemoryLimit is %d bytes", o.MemoryLimit),
			fmt.Sprintf("set at least %d MiB, or 0 for the default", MinMemoryLimit>>20))
	}
	return nil
}

// BytesInFlight returns how many bytes of input the batches in flight may hold under a memory limit. bound is
// Batching.MaxBytes, or 0 for the default.
func BytesInFlight(limit, bound int64) int64 { return exec.NewBudget(limit, 0, bound).InFlight }
