package calls

import (
	"cmp"
	"iter"
	"math"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

const (
	// targetTime is how long the requests of a batch should take.
	targetTime = 500 * time.Millisecond
	// growth limits a batch to a multiple of an earlier one, whose keys say little about those of a much larger batch.
	growth = 4
	// excess is the multiple of the keys that fit in targetTime beyond which a batch is planned again.
	excess = 20
	// latencyWeight is the weight of the latest request in the moving average.
	latencyWeight = 0.125
)

// sizer limits the records of a batch to what the service can answer in targetTime. Only the choice of ranges depends
// on it, and the ledger records those. It is safe for concurrent use.
type sizer struct {
	request float64 // the keys in a full request
	wave    float64 // the keys that can be in flight at once
	target  time.Duration

	mu            sync.Mutex    // guards the fields below; a leaf
	latency       time.Duration // a moving average, including retries; 0 before the first request
	recordsPerKey float64       // in the latest batch
	ceiling       float64       // see growth
}

func newSizer(call *plan.Call, limits plan.Limits) *sizer {
	wave := float64(call.RequestSize) * float64(call.Concurrency)
	s := &sizer{request: float64(call.RequestSize), wave: wave, target: targetTime, recordsPerKey: 1, ceiling: wave}
	if limits.Timeout > 0 { // a batch also waits for the requests of those before it
		pending := cmp.Or(limits.MaxPending, plan.DefaultMaxPending)
		s.target = min(s.target, limits.Timeout/time.Duration(2*pending))
	}
	return s
}

// noteRequest notes the duration of a request. That of a cancelled one is only a lower bound.
func (s *sizer) noteRequest(took time.Duration, cancelled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancelled { // the batch may have timed out because it has more keys than expected
		s.recordsPerKey = min(s.recordsPerKey, 1)
	}
	if cancelled || s.latency == 0 {
		s.latency = max(s.latency, took)
		return
	}
	s.latency += time.Duration(latencyWeight * float64(took-s.latency))
}

// noteBatch notes how many distinct keys the records of a batch had.
func (s *sizer) noteBatch(records, keys int64) {
	if records == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recordsPerKey = float64(records) / float64(max(keys, 1))
	s.ceiling = max(s.ceiling, growth*float64(records))
}

// capacity returns the number of keys that the service is known to answer in the target time.
func (s *sizer) capacity() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latency == 0 {
		return s.wave
	}
	return float64(max(s.target/s.latency, 1)) * s.wave
}

// shrinkFor lowers the limit if a batch has far too many keys, and reports whether it did. planned is the limit under
// which the batch was planned. It must at least halve, so that a batch that cannot shrink runs in the end.
func (s *sizer) shrinkFor(records, planned int64, keys iter.Seq[[]byte]) bool {
	capacity := s.capacity()
	if float64(records) <= excess*capacity {
		return false
	}
	var count float64
	for range keys {
		count++
	}
	if count <= excess*capacity {
		return false
	}
	fitting := max(float64(records)*capacity/count, s.request)
	if 2*fitting > float64(planned) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ceiling = min(s.ceiling, fitting)
	return true
}

// limit returns the most records of the next batch.
func (s *sizer) limit() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	waves := max(s.target/max(s.latency, 1), 1)
	records := min(float64(waves)*s.wave*s.recordsPerKey, s.ceiling)
	return int64(min(max(records, s.request), math.MaxInt32))
}

// Limit lowers a limit on the records of the next batch to what the slowest service allows.
func (all Clients) Limit(records int64) int64 {
	for _, c := range all {
		records = min(records, c.sizer.limit())
	}
	return records
}
