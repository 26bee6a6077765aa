package engine

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/exec"
)

// MinMemoryLimit is the least that a run can do with, in bytes.
const MinMemoryLimit = 64 << 20

// WithMemoryLimit bounds, in bytes, what a run keeps in memory: the store's caches and write buffers, what sources have fetched and
// batches in flight get a share each. Where states or functions of the pipeline's own take more than that leaves, batches become small and wait for
// each other. At least MinMemoryLimit; by default Options.MemoryLimit counts. No result depends on it.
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
			fmt.Sprintf("give at least %d MiB, or 0 for no limit", MinMemoryLimit>>20))
	}
	return nil
}

// BytesInFlight is how many raw bytes the batches in flight may hold under a memory limit, if their own bound (0: the default) isn't lower.
func BytesInFlight(limit, bound int64) int64 { return exec.NewBudget(limit, 0, bound).InFlight }
