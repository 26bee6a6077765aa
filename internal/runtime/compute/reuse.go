package compute

import (
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file holds what batches leave to later ones to save work: tasks, buffers and how long each stage took. No result
// depends on any of it. Only work that has succeeded puts something back. See docs/adr/0044-small-batches.md.

// reuse is what all copies of a Stages share.
type reuse struct {
	// pools is replaced with a new value to free its content. Batches in flight return their tasks and buffers to the
	// old value.
	pools atomic.Pointer[pools]
	usage pool.Usage
	keys  *hotkey.Pace
}

// pools holds the idle tasks and buffers of a plan.
type pools struct {
	sources   []sourcePool   // indexed like Plan.Sources
	exchanges []exchangePool // indexed like Plan.Exchanges
	persists  []persistPool  // indexed like Plan.Persists
	outboxes  pool.List[*plan.Outbox]
	outputs   pool.List[[]shardOutput] // empty and zeroed
	reading   pace                     // the pace of the source stage
	tasks     atomic.Int64             // how many tasks the next batch is expected to have
	borrowed  atomic.Int64             // how much of reserveLoad the idle workers use
}

type sourcePool struct {
	workers pool.List[*sourceWorker]
	spares  plan.Spares
}

type exchangePool struct {
	workers pool.List[*shardWorker]
	helpers pool.List[*shardWorker] // the idle workers for additional goroutines
	helped  atomic.Int64            // how many small batches have used helpers
	spares  plan.Spares
	pace    pace
	rejects atomic.Bool // the exchange has rejected rows in its last batch
}

type persistPool struct {
	tasks  pool.List[plan.RowTask]
	spares plan.Spares
}

func (s *Stages) pools() *pools { return s.reuse.pools.Load() }

// DropPools frees the tasks and the buffers that earlier batches have left.
func (s *Stages) DropPools() {
	s.reuse.pools.Store(&pools{
		sources:   make([]sourcePool, len(s.plan.Sources)),
		exchanges: make([]exchangePool, len(s.plan.Exchanges)),
		persists:  make([]persistPool, len(s.plan.Persists)),
	})
}

// takeOutbox returns an outbox that no task uses.
func (s *Stages) takeOutbox(from *pools) *plan.Outbox {
	if o, ok := from.outboxes.Get(); ok {
		return o
	}
	o := plan.NewOutbox(s.plan.Exchanges, s.Shards)
	o.Keys = s.reuse.keys.NewSampler()
	return o
}

// Recycle takes back the buffers of a batch that has committed or has been aborted. Once the batches have become much
// smaller than they were, it drops all that the large ones have left.
func (s *Stages) Recycle(txid batch.Txid, tasks []Task) {
	if len(tasks) == 0 {
		return
	}
	var bytes int64
	for _, t := range tasks {
		bytes += t.Input.Bytes
		for _, d := range t.buffers {
			bytes += d.Bytes()
			if invariant.Enabled {
				d.Reset(s.Shards) // exposes anything that still refers to the memory
			}
		}
		if len(t.buffers) > 0 {
			t.spares.Put(t.buffers)
		}
	}
	if s.reuse.usage.Note(uint64(txid), bytes) {
		s.DropPools()
	}
}

const (
	// rowLoad is the overhead that each row adds to shardWorker.load, in addition to its bytes.
	rowLoad = 64
	// maxKeptLoad is the load beyond which building a worker's tasks takes little time compared with their work.
	maxKeptLoad = 512 << 10
	// oftenHelped is how many small batches must have used further goroutines for a stage before their tasks are kept.
	oftenHelped = 8
	// minHelperLoad is the minimum load that is charged for keeping the tasks of such a goroutine, so that the reserve
	// also limits their number.
	minHelperLoad = 32 << 10
	// bytesPerLoad is about how much memory the buffers of a task take for each byte of its load.
	bytesPerLoad = 8
)

// keptLoad returns the load up to which the tasks of any stage are kept for the next batch. No spill.Account tracks the
// buffers of an idle worker, so those of all exchanges together get only a part of the memory budget.
func (s *Stages) keptLoad(space *spill.Space) int {
	return min(maxKeptLoad, space.Quarter()/bytesPerLoad/(len(s.plan.Exchanges)+len(s.plan.Persists)))
}

// reserveLoad returns by how much all idle workers together may exceed their keptLoad.
func reserveLoad(space *spill.Space) int { return space.Quarter() / bytesPerLoad / 2 }
