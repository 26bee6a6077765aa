package exec

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/remote"
)

// WorkerConfig configures the part of a cluster's worker that computes.
type WorkerConfig struct {
	Config // only Plan, Shards, Logger, Now, Procs, Notices, Monitor, Fetched, Spill, Pages and Sources are used
	// AskTable passes a request to the master's Executor.ServeTable.
	AskTable func(ctx context.Context, request []byte) ([]byte, error)
	// NewSpillFile creates a temporary file for what does not fit in memory.
	NewSpillFile func() (spill.File, error)
}

// NewWorker returns what executes the master's calls on the slots of this process.
func NewWorker(cfg WorkerConfig) *remote.Worker {
	computing := cfg.prepare()
	computing.Slots = cfg.Plan.Cluster.Slots
	return remote.NewWorker(remote.WorkerConfig{
		Stages: computing, Plan: cfg.Plan, Logger: cfg.Logger, NewEmitter: cfg.newEmitter, AskTable: cfg.AskTable,
		Spill: cfg.Limits.Spill, NewSpillFile: cfg.NewSpillFile, Monitor: cfg.Monitor,
	})
}

// ServeTable answers a worker's request for a page of a static table that a batch in flight uses.
func (x *Executor) ServeTable(request []byte) ([]byte, error) { return x.remote.ServeTable(request) }

// IsSmall reports whether a planned batch is a small batch of a cluster, which takes fewer steps.
func (e *env) IsSmall(b *batch.Batch) bool { return e.remote.IsSmall(b) }
