package timing

import (
	"cmp"
	"time"
)

// idleCount measures for how long a partition has shown no event time, in batch time.
//
// A range is timeless if none of its records has an event time that counts for the watermark: they are tombstones, bad
// records or future rows. Such a range does not restart the count. That is known only once the batch has run, so the
// count assumes that a range has a time, and the commit confirms or retracts that.
type idleCount struct {
	// since is where the count begins: at the timestamp of the last batch with a range that is not known to be timeless,
	// or at the end of an outage. It is zero until the count has begun.
	since time.Time
	// confirmed is like since, but leaves out the batches in flight. If it is zero, it equals since.
	confirmed time.Time
	// timelessAt is the timestamp of the batch with the last committed range if that is timeless, and otherwise zero.
	timelessAt time.Time
}

// restart makes the count begin again.
func (c *idleCount) restart(now time.Time) {
	c.since = now
	c.confirmed = now
}

// assumeTime notes that a batch with a range of the partition is in flight.
func (c *idleCount) assumeTime(batchTime time.Time) {
	c.confirmed = cmp.Or(c.confirmed, c.since, batchTime)
	c.since = batchTime
}

// confirmTime notes that a committed range has shown a time.
func (c *idleCount) confirmTime(batchTime time.Time) {
	c.timelessAt = time.Time{}
	if batchTime.After(c.confirmed) { // an outage may have ended since
		c.confirmed = batchTime
	}
}

// retractTime notes that a committed range is timeless. hasLater says that a later range is in flight.
func (c *idleCount) retractTime(batchTime time.Time, hasLater bool) {
	c.timelessAt = batchTime
	if !hasLater {
		c.since = c.confirmed
	}
}

// hasExpired reports whether the partition has been quiet for the timeout.
func (c *idleCount) hasExpired(now time.Time, timeout time.Duration) bool {
	return !c.since.IsZero() && now.Sub(c.since) >= timeout
}

// timelessFor returns for how long the committed ranges have been timeless.
func (c *idleCount) timelessFor() time.Duration {
	if c.timelessAt.IsZero() {
		return 0
	}
	return c.timelessAt.Sub(c.confirmed)
}

// staysTimeless reports whether the partition is idle although it has ranges that have not run yet. A steady stream of
// timeless records would otherwise keep it active. After a gap, the new records may be of another kind.
func (c *idleCount) staysTimeless(now time.Time, timeout time.Duration) bool {
	return c.timelessFor() >= timeout && now.Sub(c.timelessAt) <= min(timeout, frozenAfter)
}
