package compute

import (
	"context"
	"runtime"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
)

// checkStep seeds the random numbers that select the batches to check and shuffle their schedule.
const checkStep = "check determinism"

// IsChecked reports whether a batch is among the given fraction of batches that are computed twice. It depends on the
// seed and txid only, so a retry is checked too.
func IsChecked(b *batch.Batch, fraction float64) bool {
	return fraction > 0 && b.Rand(checkStep, batch.Partition{}, int64(b.Txid)).Float64() < fraction
}

// Shuffled returns stages that share as little with s as possible. They have new tasks and a different degree of
// parallelism, start ranges and shards in a different order, and get their records in different chunks.
func (s *Stages) Shuffled(b *batch.Batch) *Stages {
	procs := max(4, 2*s.cfg.Procs, 2*runtime.GOMAXPROCS(0))
	serial := s.cfg.Procs > 1 && b.Rand(checkStep, batch.Partition{}, batch.NoOffset).IntN(2) == 0
	if serial {
		procs = 1
	}
	cfg := s.cfg
	cfg.Exchange = nil
	cfg.Procs = procs
	cfg.Notices = nil
	other := newStages(cfg, recut(s.input, b), s.pages)
	other.long = s.long
	other.serial = serial
	other.sourceSlots = make([]pool.Permits, len(s.plan.Sources))
	other.order = func(n int) []int {
		order := make([]int, n)
		for i := range order {
			order[i] = i
		}
		// Seeded by the batch and n only, so that the order of calls does not matter.
		r := b.Rand(checkStep, batch.Partition{Number: int32(n)}, batch.NoOffset)
		for i := n - 1; i > 0; i-- {
			j := r.IntN(i + 1)
			order[i], order[j] = order[j], order[i]
		}
		return order
	}
	return other
}

// recut returns a reader that splits each chunk of read at a random point.
func recut(read RangeReader, b *batch.Batch) RangeReader {
	return func(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error {
		rng := b.Rand(checkStep, r.Partition, r.Start)
		return read(ctx, source, r, func(c *batch.Chunk) error {
			cut := rng.IntN(len(c.Records) + 1)
			for _, recs := range [][]batch.Record{c.Records[:cut], c.Records[cut:]} {
				if len(recs) == 0 {
					continue
				}
				if err := yield(&batch.Chunk{Records: recs, Fields: c.Fields}); err != nil {
					return err
				}
			}
			return nil
		})
	}
}
