package capacity

import "time"

// Short is how long a delivery should take. Gateways end a request after a few seconds, and a sink cannot know when.
const Short = time.Second

// longestOverhead limits the time that is accepted as the overhead of a delivery.
const longestOverhead = 10 * time.Second

// Pace chooses the size of deliveries from the time that earlier ones took. It is not safe for concurrent use.
type Pace struct {
	// Size is the most rows or records that the next delivery should have. Set it to that of the first one.
	Size int64
	// Least is the size below which a smaller delivery is not worth its overhead.
	Least int64
	// Growth limits Size to a multiple of a delivery, whose duration says little about a much larger one.
	Growth float64
	// Slack is the multiple of the overhead that a delivery may always take. Without it, a destination that needs a long
	// time for any delivery would get only the smallest ones.
	Slack float64

	overhead time.Duration // how long a delivery of the least size takes; 0 until there has been one
}

// Delivered notes how long a delivery of some size has taken. wanted is how long it should have taken.
func (p *Pace) Delivered(size int64, took, wanted time.Duration) {
	took = max(took, time.Nanosecond)
	if size <= p.Least || took < p.overhead {
		p.overhead = min(took, longestOverhead)
	}
	allowed := max(float64(wanted), p.Slack*float64(p.overhead))
	factor := allowed / float64(took)
	if factor >= 1 {
		p.Size = max(p.Size, int64(float64(size)*min(factor, p.Growth)))
		return
	}
	// At least halve it, so that a destination with a long overhead soon shows that.
	fitting := int64(float64(size) * min(factor, 0.5))
	p.Size = max(min(p.Size, fitting), p.Least)
}
