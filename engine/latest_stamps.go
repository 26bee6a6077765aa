package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
)

// stamping describes where the timestamps of records go. See package stamps.
type stamping struct {
	// forwarders has the elements of flow.at whose tasks get the timestamps from an earlier stage.
	forwarders []*int
	// tables has the index of each exchange that follows one of package stamps.
	tables []int
}

// addStamps adds the exchange that orders the records of a table by their timestamps, and returns t. It returns nil if
// the table needs none. The exchange of the table must be the next.
func (p *Pipeline) addStamps(s *flow, t *stamps.Table) *stamps.Table {
	if !needsStamps(s) {
		return nil
	}
	for _, source := range s.sources {
		source.plan.Stamped = source.plan.Stamped || readsTopics(source)
	}
	t.Slot = len(p.exchanges) + 1
	p.exchanges = append(p.exchanges, stamps.NewExchange(t))
	p.stamping.tables = append(p.stamping.tables, t.Slot)
	return t
}

// needsStamps reports whether a stream has records of Kafka, and their timestamps. Change events have their positions in
// the database's log instead.
func needsStamps(s *flow) bool {
	hasChangeEvents := slices.ContainsFunc(s.sources, func(source *sourceDef) bool { return source.format.Debezium })
	return hasTimestamps(s) && !hasChangeEvents && slices.ContainsFunc(s.sources, readsTopics)
}

// hasTimestamps reports whether the tasks of a stream know the record of each value, and its timestamp.
func hasTimestamps(s *flow) bool {
	for _, tasks := range s.at {
		isItsSource := func(source *sourceDef) bool { return tasks == &source.plan.Parallel }
		if !slices.ContainsFunc(s.sources, isItsSource) && !slices.Contains(s.p.stamping.forwarders, tasks) {
			return false
		}
	}
	return len(s.at) > 0
}

// forwardTimestamps declares that the tasks after e pass on the values of s in the order of their records.
func forwardTimestamps(s *flow, e *plan.Exchange) {
	if hasTimestamps(s) {
		s.p.stamping.forwarders = append(s.p.stamping.forwarders, &e.Parallel)
	}
}

// readsTopics reports whether a source reads from Kafka. Only topics have consumer groups to export offsets to.
func readsTopics(s *sourceDef) bool { return s.plan.Exporter != nil }

// timestamp returns that of the current record, or 0 if it is not known.
func (rc *rec) timestamp() int64 {
	switch {
	case rc.r != nil:
		return rc.r.Timestamp
	case rc.from != nil:
		return rc.from.timestamp
	}
	return 0
}

// stampOrigin returns the partition of the current record.
func (rc *rec) stampOrigin() stamps.Origin {
	if rc.r == nil && rc.from != nil {
		return rc.origins.Of(rc.from.part)
	}
	return rc.origins.Of(rc.tc.Partition)
}

// sendStamped is send for an exchange in stamping.tables.
func (rc *rec) sendStamped(exchange int, key, delta []byte) error {
	return rc.sendThrough(exchange-1, exchange, key, delta)
}
