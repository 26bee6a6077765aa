package exec

import (
	"cmp"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// A range is timeless if none of its records has an event time that counts for the watermark: they are tombstones, bad
// records or future rows. Such a range does not restart the count towards the idle timeout. That is known only once the
// batch has run, so planning assumes that a range has a time, and the commit takes that back.

// isTimeless reports whether range i of a batch is timeless.
func (e *env) isTimeless(res *compute.Result, i int) bool {
	return e.timeRuleOf(res.Job.Ranges[i].Partition) != nil && !res.Tasks[i].ShowsTime
}

// move notes that a batch has been planned with a range of the partition.
func (c *cursor) move(end int64, now time.Time) {
	c.next = end
	c.shownAt = cmp.Or(c.shownAt, c.quietSince, now)
	c.movedAt = now
	c.quietSince = now
}

// staysTimeless reports whether a partition is idle although it has ranges that have not run yet. A steady stream of
// timeless records would otherwise keep it active. After a gap, the new records may be of another kind.
func (c *cursor) staysTimeless(now time.Time, timeout time.Duration) bool {
	if c == nil || c.timelessAt.IsZero() {
		return false
	}
	return c.timelessAt.Sub(c.shownAt) >= timeout && now.Sub(c.timelessAt) <= min(timeout, frozenAfter)
}

// noteTimeless corrects the idle counts of the partitions that a committed batch has read. The caller holds p.mu.
func (p *planner) noteTimeless(res *compute.Result) {
	if !p.program.Timed {
		return
	}
	for i, r := range res.Job.Ranges {
		switch c := p.cursors[r.Partition]; {
		case c == nil:
		case p.isTimeless(res, i):
			c.shownAt = cmp.Or(c.shownAt, c.quietSince, res.Job.Time)
			c.timelessAt = res.Job.Time
			if c.next == r.End { // no later range is in flight
				c.quietSince = c.shownAt
			}
		default:
			c.timelessAt = time.Time{}
			c.arrivedAt = res.Job.Time
			c.isLate = res.Late[r.Partition]
			if res.Job.Time.After(c.shownAt) { // an outage may have ended since
				c.shownAt = res.Job.Time
			}
		}
	}
}

// shownBefore returns txstate.SavedPosition.MovedAt for a partition whose range in a batch is timeless. was is the time
// that its position had before, or zero.
func (c *committer) shownBefore(part batch.Partition, was, now time.Time) time.Time {
	if was.IsZero() {
		return now
	}
	if now.Sub(was) >= c.idleTimeout(c.timeRuleOf(part)) {
		c.line.hasTimeless.Store(true)
	}
	return was
}

// awaitsIdleBatch reports whether a bounded run that has read its input needs one more batch. The batch that has read a
// timeless range could not know that its partition was idle, and the next run would be in the same position.
func (p *planner) awaitsIdleBatch() bool {
	head, _ := p.line.state()
	if !p.cfg.Bounded || !p.line.hasTimeless.Load() || !head.WaitsForWatermark(p.program) {
		return false
	}
	if p.idleBatch.CompareAndSwap(0, uint64(head.Txid+1)) {
		p.sources.signal()
	}
	return uint64(head.Txid) < p.idleBatch.Load()
}

// isIdleBatchNext reports whether awaitsIdleBatch has asked for the batch after head.
func (p *planner) isIdleBatchNext(head compute.Head) bool {
	return p.idleBatch.Load() == uint64(head.Txid+1)
}
