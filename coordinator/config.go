package coordinator

import (
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Defaults of Config.
const (
	DefaultMaxPending = 4
	DefaultRetryMin   = 100 * time.Millisecond
	DefaultRetryMax   = 30 * time.Second
)

// Config is set once, before the first event. The zero value is usable.
type Config struct {
	// MaxPending is the maximum number of batches in flight: begun and not yet committed. Only a commit frees a slot. 0
	// means DefaultMaxPending.
	MaxPending int
	// Interval is the minimum time between the first attempts of two batches. With 0, a batch begins as soon as there
	// is data and a free slot.
	Interval time.Duration
	// Retry is the policy for transient failures.
	Retry Retry
	// Timeout limits the planning and processing of one attempt, and separately its recording. An attempt that takes
	// longer is a transient failure. A commit never times out. 0 means no limit.
	Timeout time.Duration
	// Outside means that external systems take part in commits. Ranges are then recorded first, and batches commit one
	// by one.
	Outside bool
	// MaxCommit is how many consecutive batches may share one commit unless Outside is set. 0 means all that are in
	// flight.
	MaxCommit int
	// Seed determines the seeds of batches and the jitter of backoffs.
	Seed uint64
}

// Retry sets the limits and the backoff of retries after transient failures.
type Retry struct {
	// Min is the backoff after a batch's first failure. Each further failure doubles it, up to Max. A jitter of up to a
	// quarter is added, within Max. 0 means DefaultRetryMin and DefaultRetryMax.
	Min, Max time.Duration
	// Attempts is the number of failures of one batch that stops the run. 0 means no limit.
	Attempts uint32
	// For stops the run when a batch fails this long after its first failure, or later. 0 means no limit.
	For time.Duration
}

func (c Config) withDefaults() Config {
	if c.MaxPending == 0 {
		c.MaxPending = DefaultMaxPending
	}
	if c.MaxCommit == 0 {
		c.MaxCommit = c.MaxPending
	}
	if c.Retry.Min == 0 {
		c.Retry.Min = DefaultRetryMin
	}
	if c.Retry.Max == 0 {
		c.Retry.Max = max(DefaultRetryMax, c.Retry.Min)
	}
	return c
}

// Validate returns an error that names every field out of its range.
func (c Config) Validate() error {
	var errs []error
	atLeast := func(name string, ok bool, v any, least string) {
		if !ok {
			errs = append(errs, fmt.Errorf("%s is %v: it must be at least %s", name, v, least))
		}
	}
	atLeast("MaxPending", c.MaxPending >= 0, c.MaxPending, "1 (0 for the default)")
	atLeast("MaxCommit", c.MaxCommit >= 0, c.MaxCommit, "1 (0 for the default)")
	atLeast("Interval", c.Interval >= 0, c.Interval, "0")
	atLeast("Timeout", c.Timeout >= 0, c.Timeout, "0")
	atLeast("Retry.Min", c.Retry.Min >= 0, c.Retry.Min, "0")
	atLeast("Retry.Max", c.Retry.Max == 0 || c.Retry.Max >= c.Retry.Min, c.Retry.Max, "Retry.Min")
	atLeast("Retry.For", c.Retry.For >= 0, c.Retry.For, "0")
	if len(errs) == 0 {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "configure", errors.Join(errs...), "correct the setting")
}

// backoff returns how long to wait after the n-th failure (from 1) of a batch with the given seed. The result is
// deterministic, including its jitter.
func (r Retry) backoff(seed uint64, txid batch.Txid, n uint32) time.Duration {
	// Leave room for the jitter below Max, so that pipelines that fail together do not all retry at the same moment.
	limit := max(r.Min, r.Max/5*4)
	d := r.Min
	for i := uint32(1); i < n && d < limit; i++ {
		d *= 2
	}
	d = min(d, limit)
	b := batch.Batch{Seed: seed}
	jitter := time.Duration(b.Rand("backoff", batch.Partition{Number: int32(n)}, int64(txid)).Float64() * float64(d/4))
	return max(min(d+jitter, r.Max).Truncate(time.Millisecond), r.Min)
}

// seedOf derives the seed of a batch from the pipeline's.
func seedOf(base uint64, txid batch.Txid) uint64 {
	b := batch.Batch{Seed: base}
	return b.Rand("batch", batch.Partition{}, int64(txid)).Uint64()
}
