package cdc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// One partition shows the end of a snapshot, while the others may still have rows of it. The connector has sent those
// before we saw that end. So the snapshot has ended once no partition has an unread record from before that moment.

// ending is a new snapshot whose end one partition has shown.
type ending struct {
	table  string
	at     debezium.Position
	origin plan.Origin        // the event that has shown it
	kind   debezium.Snapshots // the setting at that time
	seenAt int64              // the timestamp of that batch, in nanoseconds
}

func appendEnding(b []byte, e ending) []byte {
	b = e.at.Append(enc.AppendString(b, e.table))
	b = enc.AppendVarint(appendPartition(b, e.origin.Partition), e.origin.Offset)
	return enc.AppendVarint(append(b, byte(e.kind)), e.seenAt)
}

func readEnding(r *enc.Reader) ending {
	return ending{
		table:  r.String(),
		at:     debezium.ReadPosition(r),
		origin: plan.Origin{Partition: readPartition(r), Offset: r.Varint()},
		kind:   debezium.Snapshots(r.Byte()),
		seenAt: r.Varint(),
	}
}

// awaitSnapshots makes the tables of a finished plan wait for all partitions of the given sources, by ID.
func awaitSnapshots(p *plan.Plan, sources map[string]ChangeSource) {
	hasTable := false
	for _, e := range p.Exchanges {
		if e.Process() == nil || !e.OwnState().Polls {
			continue
		}
		if log, ok := e.NewOperator().(*logReader); ok {
			log.layout.sources = sources
			hasTable = true
		}
	}
	for _, s := range p.Sources {
		source, hasEvents := sources[s.ID]
		s.AwaitsSnapshots = hasTable && hasEvents && source.Snapshots != debezium.PartialSnapshots
	}
}

// addEnding notes that e shows the end of the snapshot with the position at. That snapshot replaces an earlier one that is
// still ending, because only the latest decides which rows are lacking.
func (o *logReader) addEnding(e *Event, at debezium.Position) {
	i := slices.IndexFunc(o.ending, func(x ending) bool { return x.table == e.Table && x.at.Log == at.Log })
	added := ending{table: e.Table, at: at, origin: e.Origin, kind: e.Snapshots, seenAt: o.c.Batch.Time.UnixNano()}
	switch {
	case i < 0:
		o.ending = append(o.ending, added)
	case o.ending[i].at.Time <= at.Time:
		o.ending[i] = added
	}
}

// endSnapshots announces the snapshots that all partitions have been read past.
func (o *logReader) endSnapshots() error {
	var waiting []ending
	for _, e := range o.ending {
		// The user may have added the setting since, after a stop. A decoder of the user's has it only in its events, so a
		// stop in a later batch could not be settled, and its snapshots do not wait.
		source, isKnown := o.sources[e.origin.Partition.Source]
		if isKnown {
			e.kind = source.Snapshots
		}
		switch {
		case e.kind == debezium.PartialSnapshots:
		case isKnown && o.mayHaveUnread(e.seenAt):
			waiting = append(waiting, e)
		default:
			end := &snapshotEnd{origin: e.origin, whole: e.kind == debezium.WholeSnapshots}
			if err := o.broadcast(&notice{turn: endOfBatch, table: e.table, at: e.at, snapshot: end}); err != nil {
				return err
			}
		}
	}
	o.ending = waiting
	return nil
}

// mayHaveUnread reports whether a partition may have a record from before a time that follows this batch. A batch without
// a ReadThrough, such as one of a test, is taken to have read all records.
func (o *logReader) mayHaveUnread(before int64) bool {
	through := o.c.Batch.ReadThrough
	return through != 0 && through < before-int64(plan.ReadMargin)
}
