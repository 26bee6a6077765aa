package engine

import (
	"time"
)

// WithRejectedRetention deletes rows from the state _rejected once they are older than d, in batch time. A row stays
// up to a tenth longer, and until the next batch. By default rows are kept indefinitely.
func WithRejectedRetention(d time.Duration) PipelineOption {
	return func(p *Pipeline) {
		if d <= 0 {
			p.errorf("WithRejectedRetention: %s is not positive", d)
		}
		p.rejectedRetention = d
	}
}
