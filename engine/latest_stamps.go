package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/op/stamps"
)

// addStamps adds the exchange that orders the records of a table by their timestamps, if the table needs one. The
// exchange of the table must be the next.
func (p *Pipeline) addStamps(s *flow, table string) *stamps.Table {
	if !needsStamps(s) {
		return nil
	}
	for _, source := range s.sources {
		source.plan.Stamped = source.plan.Stamped || readsTopics(source)
	}
	t := &stamps.Table{Name: table, Slot: len(p.exchanges) + 1}
	p.exchanges = append(p.exchanges, stamps.NewExchange(t))
	return t
}

// needsStamps reports whether a stream has records of Kafka, and their timestamps. Only the task of a source knows those.
// Change events have their positions in the database's log instead.
func needsStamps(s *flow) bool {
	for _, tasks := range s.at {
		isItsSource := func(source *sourceDef) bool { return tasks == &source.plan.Parallel }
		if !slices.ContainsFunc(s.sources, isItsSource) {
			return false
		}
	}
	hasChangeEvents := slices.ContainsFunc(s.sources, func(source *sourceDef) bool { return source.format.Debezium })
	return len(s.at) > 0 && !hasChangeEvents && slices.ContainsFunc(s.sources, readsTopics)
}

// readsTopics reports whether a source reads from Kafka. Only topics have consumer groups to export offsets to.
func readsTopics(s *sourceDef) bool { return s.plan.Exporter != nil }

// timestamp returns that of the current record, or 0 if the value comes from no single record.
func (rc *rec) timestamp() int64 {
	if rc.r == nil {
		return 0
	}
	return rc.r.Timestamp
}
