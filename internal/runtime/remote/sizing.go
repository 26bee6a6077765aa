package remote

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// The master plans ranges without their records, and slots cannot spill. The slots therefore stop a batch that reads or
// produces too much (slot_memory.go), and the master plans it again with what it has learned. Only the choice of ranges
// depends on this, and the ledger records those.

// Sizing says under which limits a batch was planned. The zero value is for a batch whose ranges cannot change.
type Sizing struct {
	RangeBytes int64 // the limit on the records of each range
	Batches    int64 // the number of batches that share the memory of each worker
}

const (
	// shrinkFactor divides the ranges of a batch that has not fitted although it ran alone.
	shrinkFactor = 4
	// calmBatches is the number of commits after which batches may grow again.
	calmBatches = 16
	// patience is how often a batch whose ranges cannot change is retried, while further workers may be starting. With the
	// default backoff, that takes about two minutes.
	patience = 12
)

// sizer holds what the master knows about the size of records and of batches. It is safe for concurrent use.
type sizer struct {
	mu      sync.Mutex // guards the fields below; a leaf
	samples map[batch.Partition]sample
	alone   bool  // batches run one at a time, each with all memory
	records int64 // the most records in a range; 0 for no limit
	calm    int   // commits since the last two changed
	retries int   // of such a batch, since the last commit
}

// sample is the size of a partition's records from an offset on.
type sample struct {
	offset, recordBytes int64
	// If a range has exceeded its limit at offset: its start, and the number of its records before offset.
	start, fitting int64
	awaited        bool // that range has not been read again yet, so later ones must not replace the sample
}

// Bound lowers the limit of a range to what the slots have found out. The zero partition stands for any.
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
	if s.records > 0 {
		limit.Records = min(limit.Records, s.records)
	}
	return limit
}

// RunsAlone reports whether the next batch must wait until none is in flight.
func (r *Dispatcher) RunsAlone() bool {
	if r == nil {
		return false
	}
	r.sizer.mu.Lock()
	defer r.sizer.mu.Unlock()
	return r.sizer.alone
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

// noteOverflow learns from a batch that has not fitted in the memory of a worker. It returns the refusal if no other
// attempt can do better.
func (s *sizer) noteOverflow(b *batch.Batch, planned Sizing, refusal *batch.Error, owners []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if planned.Batches == 0 {
		s.retries++
		if s.retries > patience || len(slices.Compact(slices.Sorted(slices.Values(owners)))) == len(owners) {
			return refusal
		}
		waiting := *refusal
		waiting.Kind, waiting.Err = batch.Transient, fmt.Errorf("the recorded batch waits for more workers: %w", refusal.Err)
		return &waiting
	}
	if planned.Batches == 1 {
		var longest int64
		for _, r := range b.Ranges {
			longest = max(longest, r.End-r.Start)
		}
		longest = min(longest, cmp.Or(s.records, longest))
		if longest <= 1 {
			return refusal
		}
		s.records = max(longest/shrinkFactor, 1)
	}
	s.alone, s.calm = true, 0
	return replan(errors.New("it does not fit in the memory of a worker"))
}

// noteCommit relaxes the limits step by step. They end when ranges no longer reach them.
func (s *sizer) noteCommit(b *batch.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calm, s.retries = s.calm+1, 0
	if s.calm < calmBatches {
		return
	}
	s.calm, s.alone = 0, s.records > 0
	for _, r := range b.Ranges {
		if r.End-r.Start >= s.records {
			s.records *= 2
			return
		}
	}
	s.records = 0
}

// replan returns the error that makes the coordinator plan a batch again at once.
func replan(reason error) error {
	return batch.NewError(batch.Transient, batch.CodeBatchTooLarge, "plan",
		fmt.Errorf("%w: %w", coordinator.ErrInterrupted, reason), "")
}
