package plan

import (
	"cmp"
	"fmt"
	"math"
	"time"
)

// This file holds the rules for future rows: those whose event time is too far ahead of the clock to be trusted. They
// never raise a watermark, because one wrong date would close every window.

// Clock returns the event time, in nanoseconds, of an event that happens at the moment now.
func (e *EventTime) Clock(now time.Time) int64 {
	if e.Zone == nil {
		return now.UnixNano()
	}
	_, offset := now.In(e.Zone).Zone()
	return now.Add(time.Duration(offset) * time.Second).UnixNano()
}

// FutureLimit returns the latest event time that is not that of a future row at the moment now.
func (e *EventTime) FutureLimit(now time.Time) int64 {
	clock := e.Clock(now)
	ahead := int64(cmp.Or(e.Future, DefaultFuture))
	if clock > math.MaxInt64-ahead {
		return math.MaxInt64
	}
	return clock + ahead
}

// FutureLimit returns the latest event time that raises the watermark in the task's batch.
func (tc *TaskContext) FutureLimit() int64 {
	if tc.Time == nil {
		return math.MaxInt64
	}
	return tc.Time.FutureLimit(tc.Batch.Time)
}

// RejectsFuture reports whether the rows after FutureLimit are rejected. Otherwise they are processed like any other.
func (tc *TaskContext) RejectsFuture() bool { return tc.Time.Future > 0 }

// FutureCause is the cause of a row that is rejected because its event time is later than FutureLimit.
func (tc *TaskContext) FutureCause(at int64) string {
	cause := fmt.Sprintf("event time %s lies more than %s ahead of the batch's clock %s",
		TimeText(at), tc.Time.Future, TimeText(tc.Time.Clock(tc.Batch.Time)))
	if tc.Time.Zone != nil {
		cause += ", both as local times in " + tc.Time.Zone.String()
	}
	return cause
}
