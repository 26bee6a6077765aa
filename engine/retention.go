package engine

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file implements retention for operators on updating streams, which drop a row once the watermark is far enough
// past the row's time.

func haveWatermarks(sources []*sourceDef) bool {
	return !slices.ContainsFunc(sources, func(s *sourceDef) bool { return s.plan.Time == nil })
}

// ageRows makes the rows of the state kept age with the watermark of the given sources.
func (p *Pipeline) ageRows(kept *plan.State, sources []*sourceDef) {
	p.timed[kept] = sources
	ignoreSnapshots(sources)
}

// ignoreSnapshots keeps the rows of a database's snapshot from advancing the watermarks of the given sources.
func ignoreSnapshots(sources []*sourceDef) {
	for _, s := range sources {
		s.declared().agesRows = true
	}
}

// horizon validates a retention, which is measured against the watermark of the given sources, and returns it as a
// Horizon. A retention of 0 means no limit.
func (o *operator) horizon(retention time.Duration, sources []*sourceDef) opstate.Horizon {
	switch {
	case retention == 0:
	case retention < 0:
		o.p.errorf("%s: the retention is %s; it must not be negative", o.name, retention)
	case !haveWatermarks(sources):
		o.p.errorf("%s: a source has no watermark that could end the retention; call EventTime on each", o.name)
	default:
		o.p.report.dependsOnBatches(&o.name, "which changes are beyond the retention depends on when the watermark advances")
		o.obstacle = "it drops its rows when their retention ends"
		return opstate.Horizon{Retention: int64(retention), Step: o.name}
	}
	return opstate.Horizon{}
}

// retentionText returns the suffix that a retention adds to the description of a step.
func retentionText(h opstate.Horizon) string {
	if h.Retention == 0 {
		return ""
	}
	return ", retention " + time.Duration(h.Retention).String()
}

// final notifies the downstream operators that the row with the given key can no longer change, so that they can drop
// what they keep to retract it.
func (p *producer) final(rc *rec, key []byte, buf *[]byte) {
	p.notify(rc, key, updating.AppendFinal(nil, rc.tc.Batch.Time.UnixNano()), buf)
}
