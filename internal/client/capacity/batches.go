package capacity

import (
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// Unlimited is the size of batches while nothing restricts them.
const Unlimited = math.MaxInt64

// Batches is the pace of the batches for one sink, in records. It is not safe for concurrent use.
type Batches struct {
	pace  Pace
	first int64
	// combining replaces Short for a batch in which records share rows. The sink may keep up with such a pipeline only
	// because a long batch writes each key once.
	combining time.Duration
}

// ForSink returns the pace of a sink that has not had a batch yet. A built-in sink gets through a batch of any size.
// Any other may not, so its batches begin small.
func ForSink(s sink.Sink) *Batches {
	b := &Batches{pace: Pace{Least: 100, Growth: 8, Slack: 3}, first: 1000, combining: time.Minute}
	switch DeadlineOf(s) {
	case OfRequest:
		b.first = 200
		b.combining = Short
		b.pace.Slack = 1.25
	case OfTransaction:
		b.combining = 15 * time.Second
	case OfEachStep, None:
	}
	if _, isBuiltIn := sinkport.As[Declarer](s); isBuiltIn {
		b.first = Unlimited
	}
	b.pace.Size = b.first
	return b
}

// Limit returns the most records that the next batch should have, or Unlimited.
func (b *Batches) Limit() int64 { return b.pace.Size }

// Delivered notes how long the sink has taken for a batch of some records. combines says that they have shared rows.
func (b *Batches) Delivered(records int64, took time.Duration, combines bool) {
	switch {
	case records == 0: // no smaller batch would have had less output
	case combines:
		b.pace.Delivered(records, took, b.combining)
	default:
		b.pace.Delivered(records, took, Short)
	}
}

// Spared notes that a batch of some records has had no output for the sink.
func (b *Batches) Spared(records int64) {
	b.pace.Size = max(b.pace.Size, int64(float64(records)*b.pace.Growth))
}

// Failed notes that a delivery has failed. The destination may be slower when it returns, so batches begin again.
func (b *Batches) Failed() { b.pace.Size = min(b.pace.Size, b.first) }
