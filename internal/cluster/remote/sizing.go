package remote

import (
	"fmt"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// The master plans ranges without their records. The slots therefore stop a batch that reads too much (slot_meter.go), and
// the master plans it again with what it has learned. Only the choice of ranges depends on this, and the ledger records
// those.

// sizer holds what the master knows about the size of records. It is safe for concurrent use.
type sizer struct {
	mu      sync.Mutex // guards samples; a leaf
	samples map[batch.Partition]sample
}

// sample is the size of a partition's records from an offset on.
type sample struct {
	offset, recordBytes int64
	// If a range has exceeded its limit at offset, these are its start and the number of its records before offset.
	start, fitting int64
	awaited        bool // that range has not been read again yet, so later ones must not replace the sample
}

// Bound lowers the limit of a range to what the slots have found out.
func (r *Dispatcher) Bound(p batch.Partition, from int64, limit emitter.Limit) emitter.Limit {
	if r == nil {
		return limit
	}
	s := &r.sizer
	s.mu.Lock()
	defer s.mu.Unlock()
	switch known, ok := s.samples[p]; {
	case !ok:
	case from >= known.offset:
		limit.Records = min(limit.Records, max(limit.Bytes/known.recordBytes, 1))
	case from == known.start && known.fitting > 0:
		limit.Records = min(limit.Records, known.fitting)
	case known.fitting > 0:
		limit.Records = min(limit.Records, known.offset-from)
	}
	return limit
}

// Forget drops what is known about partitions that have been archived.
func (r *Dispatcher) Forget(archived []batch.Partition) {
	if r == nil {
		return
	}
	r.sizer.mu.Lock()
	defer r.sizer.mu.Unlock()
	for _, p := range archived {
		delete(r.sizer.samples, p)
	}
}

// noteRead learns from the source stage of a batch. It returns an error if the batch must be planned again.
func (s *sizer) noteRead(ranges []batch.Range, tasks []compute.Task, cuts []cut) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.samples == nil {
		s.samples = map[batch.Partition]sample{}
	}
	for _, t := range tasks {
		r := ranges[t.ID.N]
		switch known := s.samples[r.Partition]; {
		case known.awaited && r.Start >= known.offset:
		case t.Input.Records > 0 && r.End > known.offset:
			s.samples[r.Partition] = sample{offset: r.Start, recordBytes: max(t.Input.Bytes/t.Input.Records, 1)}
		case known.awaited && r.End > known.start:
			known.awaited = false
			s.samples[r.Partition] = known
		}
	}
	for _, c := range cuts {
		r := ranges[c.index]
		if known := s.samples[r.Partition]; !known.awaited || r.Start < known.offset {
			s.samples[r.Partition] = sample{c.offset, max(c.recordBytes, 1), r.Start, c.fitting, true}
		}
	}
	if len(cuts) == 0 {
		return nil
	}
	return replan(fmt.Errorf("the records of %v are larger than estimated", ranges[cuts[0].index].Partition))
}

// replan returns the error that makes the coordinator plan a batch again at once.
func replan(reason error) error {
	return batch.NewError(batch.Transient, batch.CodeBatchTooLarge, "plan",
		fmt.Errorf("%w: %w", coordinator.ErrInterrupted, reason), "")
}
