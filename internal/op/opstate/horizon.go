package opstate

import (
	"fmt"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// Horizon bounds the state of an operator that works in event time on changing rows. Rows can change until the watermark
// is Retention past their time. Later changes are late, so the operator forgets the rows that only those would need. Their
// results stay.
type Horizon struct {
	Retention int64  // in nanoseconds; 0 if rows can change at any time
	Step      string // the label of late changes
	Upstream  Expiry
}

// Expiry is the least event time, in nanoseconds, after which a TTL upstream can retract a row. It is 0 without a TTL.
type Expiry int64

// Excuses reports whether a late retraction of a row with the given time may be its expiry. It is then not rejected,
// because an operator cannot tell it from a delete. The run warns of that once for each step.
func (e Expiry) Excuses(c *plan.KeyContext, step string, at int64) bool {
	if e == 0 || Plus(at, int64(e)) > c.Now {
		return false
	}
	c.Warn(plan.Warning{
		Subject: step + ", late removals",
		Text: "rows have been removed too late to change its results. They are not rejected, " +
			"because a ttl upstream may have expired them, and a late delete of such a row looks the same",
		Remedy: "to have every late delete rejected, feed this step from a table without a ttl",
	})
	return true
}

// Start returns the earliest time at which a row can change under a watermark.
func (h Horizon) Start(watermark int64) int64 {
	if h.Retention == 0 {
		return math.MinInt64
	}
	return max(watermark, math.MinInt64+h.Retention) - h.Retention
}

// Passes returns the first watermark under which a row with the given time cannot change.
func (h Horizon) Passes(at int64) int64 { return Plus(Plus(at, h.Retention), 1) }

// Delay is plan.Rejected.Delay for a late change to a row with the given time.
func (h Horizon) Delay(at, watermark int64) time.Duration {
	return plan.Watermark(h.Start(watermark)).Delay(at)
}

// Cause is the cause of a late change to a row with the given time.
func (h Horizon) Cause(at, watermark int64) string {
	return fmt.Sprintf("event time %s is more than the retention of %s before the watermark %s",
		plan.TimeText(at), plan.Duration(time.Duration(h.Retention)), plan.TimeText(watermark))
}

// Reject reports a late change, whose Row is in the row encoding.
func (h Horizon) Reject(c *plan.KeyContext, key []byte, change plan.Change, at int64) {
	what := "added"
	if change.Retracts() {
		what = "retracted"
		if h.Upstream.Excuses(c, h.Step, at) {
			return
		}
	}
	for range max(change.Count(), -change.Count()) {
		c.Reject(plan.Rejected{
			Kind: plan.RejectLate, Step: h.Step, Key: []byte(value.KeyText(key)), Value: RowJSON(change.Row),
			Cause: "a row was " + what + " too late: " + h.Cause(at, c.Now), Delay: h.Delay(at, c.Now),
		})
	}
}

// RowJSON returns the values at the start of a row as a JSON list, for the report of a rejected change.
func RowJSON(row []byte) []byte {
	var all []value.Value
	for len(row) > 0 {
		v, rest, err := value.ViewBinary(row)
		if err != nil {
			break // what follows is a value of Go
		}
		all = append(all, v)
		row = rest
	}
	return value.AppendJSON(nil, value.ListOf(all))
}

// DescribeRetention says for how long the operator keeps its rows: see plan.RetentionDescriber.
func (h Horizon) DescribeRetention() string {
	return "each row until it is retracted, or until no change within the retention of " +
		plan.Duration(time.Duration(h.Retention)) + " can need it"
}
