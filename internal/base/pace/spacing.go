package pace

import "time"

const (
	// spacing is the time from the start of one batch to that of the next, and so the longest wait of any input.
	spacing = 7 * time.Millisecond
	// cheap is the processing time below which a batch needs no spacing.
	cheap = 150 * time.Microsecond
	// burst is how far batches may get ahead of the schedule that spacing sets before new input has to wait.
	burst = 4 * spacing
	// streamBatches is the number of batches for which the input counts as a steady stream. The count starts when input
	// arrives while a batch is in flight.
	streamBatches = 16
	// manyRecords is the size from which a batch needs no spacing, because its fixed cost no longer matters.
	manyRecords = 1000
)

// spacer keeps small batches a few milliseconds apart while there is no rhythm.
type spacer struct {
	processing time.Duration // how long the latest batch took to compute
	// spacedUntil is the time at which the next batch would start if the interval spacing had been kept between the
	// starts of all earlier batches.
	spacedUntil time.Time
	// streaming counts down from streamBatches. At zero, the writer may be waiting for each commit before it sends more,
	// and a wait would collect nothing.
	streaming int
}

// started notes that a batch has been planned. It is expected to take as long as the last one.
func (s *spacer) started(now time.Time, records int64) {
	if records >= manyRecords {
		s.spacedUntil = now
		return
	}
	s.streaming = max(s.streaming-1, 0)
	if s.processing >= cheap {
		ahead := min(max(s.spacedUntil.Sub(now), 0), burst)
		s.spacedUntil = now.Add(ahead + spacing)
	}
}

// arrived returns how long input that has just arrived should wait. busy says that a planned batch is in flight.
func (s *spacer) arrived(now time.Time, busy bool) time.Duration {
	if busy {
		s.streaming = streamBatches
	}
	ahead := s.spacedUntil.Sub(now)
	if s.streaming == 0 || ahead <= burst {
		return 0
	}
	return ahead - burst
}
