package cdc

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// lane is the progress of one table's events in one partition. A batch has them in runs, so the operator caches one.
type lane struct {
	from     batch.Partition
	table    string
	key      []byte // in the tree; nil if no lane is cached
	progress debezium.Progress
}

// arrive advances the lane of an event, and notes the start of a new log.
func (o *Capture) arrive(e *Event) (debezium.Arrival, error) {
	if e.Position == e.Position.Basic() {
		return debezium.Ahead, nil
	}
	if l := &o.lane; l.key == nil || l.from != e.Origin.Partition || l.table != e.Table {
		o.saveLane()
		*l = lane{from: e.Origin.Partition, table: e.Table}
		l.key = enc.AppendString(appendPartition([]byte{ofLane}, e.Origin.Partition), e.Table)
		if b, ok := o.tree.Get(l.key); ok {
			r := enc.NewReader(b)
			if l.progress = debezium.ReadProgress(r); r.Err() != nil {
				return 0, r.Err()
			}
		}
	}
	before := o.lane.progress
	after, arrival := before.Advance(e.Position)
	if o.lane.progress = after; arrival == debezium.NewLog {
		o.logStart = before.LogStart(e.Position, o.logStart)
		o.tree.Set([]byte{ofLogStart}, enc.AppendVarint(nil, o.logStart))
		o.c.Warn(plan.Warning{
			Subject: "table " + o.rows.Schema.Name + ", log position",
			Text: fmt.Sprintf("the database's log position goes back at offset %d of %v while its time advances, "+
				"as after a restore or a binlog reset; the events are applied as those of a new log",
				e.Origin.Offset, e.Origin.Partition),
			Remedy: "if the database has lost changes, truncate and refill its table, or rebuild this one from a new snapshot",
		})
	}
	return arrival, nil
}

func (o *Capture) saveLane() {
	if o.lane.key != nil {
		o.tree.Set(o.lane.key, o.lane.progress.Append(nil))
	}
	o.lane = lane{}
}
