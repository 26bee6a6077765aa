package cdc

import (
	"bytes"
	"hash/fnv"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// wholeRowsRemedy says what to do about an update or a delete that lacks the whole old row.
const wholeRowsRemedy = "declare the table's PRIMARY KEY, or make the database log whole old rows: " +
	"REPLICA IDENTITY FULL in PostgreSQL, binlog_row_image = FULL in MySQL"

// The deltas of a table without a key are those of events. In them, Unlogged marks a delete whose old row has nulls or
// fillers, and so may be only a part of the row.

// details are what the log gets in place of an event's row.
type details struct {
	oldID, newID []byte // either may be empty
	mark         debezium.Mark
	number       int64  // see debezium.Event.Number
	run          uint64 // see runOf
}

func (d *details) append(b []byte) []byte {
	b = append(enc.AppendBytes(enc.AppendBytes(b, d.oldID), d.newID), byte(d.mark))
	return enc.AppendUvarint(enc.AppendVarint(b, d.number), d.run)
}

func readDetails(r *enc.Reader) details {
	return details{r.Bytes(), r.Bytes(), debezium.Mark(r.Byte()), r.Varint(), r.Uvarint()}
}

// digest identifies the rows of the event.
func (d *details) digest() uint64 { return digestOf(d.oldID, []byte{byte(len(d.oldID))}, d.newID) }

func digestOf(parts ...[]byte) uint64 {
	h := fnv.New64a()
	for _, part := range parts {
		_, _ = h.Write(part) // it cannot fail
	}
	return h.Sum64()
}

// runOf identifies the run of the connector that has written a record. It returns 0 if that is unknown.
func runOf(r *batch.Record) uint64 {
	for _, h := range r.Headers {
		if h.Key == "__debezium.context.runId" {
			return digestOf(h.Value)
		}
	}
	return 0
}

// sendCopies completes the event of row i for a table without a key. The log gets the event, with the IDs of its rows.
// The counter gets a delete for the old row and an insert for the new one, unless they are equal.
func (s *ColumnSender) sendCopies(tc *plan.TaskContext, d *Decoded, i int32, e *Event, run uint64) (err error) {
	from := &d.Events[i]
	old := from.Before
	switch {
	case e.Op == debezium.OpTombstone: // the delete before it has done the work
		tc.Filtered++
		return nil
	case from.Mark == debezium.Incremental:
		s.Reject(i, "the table has no primary key, and an incremental snapshot does not show how many copies a row has; "+
			"skip its records, and use a blocking snapshot")
		return nil
	case e.Op == debezium.OpDelete:
		old = from.Row
	case old == nil && (e.Op == debezium.OpUpdate || len(from.Unchanged) > 0):
		s.Reject(i, "the event lacks the old row, and the table has no primary key; "+wholeRowsRemedy)
		return nil
	}
	s.oldKey, s.key = s.oldKey[:0], s.key[:0]
	if old != nil {
		e.Before = s.encodeValues(d, old)
		s.oldKey = AppendRowID(s.oldKey, e.Before)
	}
	if e.Op.Sets() {
		s.row = vec.AppendRow(s.row[:0], s.Values, int(i))
		e.Row, e.Unchanged = s.row, s.storedColumns(d, from.Unchanged)
		if len(e.Unchanged) > 0 {
			if e.Row, err = e.filled(e.Before); err != nil {
				return err
			}
		}
		s.key = AppendRowID(s.key, e.Row)
	}
	if bytes.Equal(s.oldKey, s.key) {
		s.oldKey, s.key = s.oldKey[:0], s.key[:0]
	}
	e.Unlogged = len(from.Unlogged) > 0 || slices.ContainsFunc(old, value.Value.IsNull)
	return s.sendChange(tc, e, &details{s.oldKey, s.key, from.Mark, from.Number, run})
}

// sendChange sends an event whose old and new row have the IDs s.oldKey and s.key. Either may be empty.
func (s *ColumnSender) sendChange(tc *plan.TaskContext, e *Event, d *details) error {
	counts, log := tc.Out[s.Slot], tc.Out[s.Slot-1]
	e.turn = turn{task: s.taskOf(tc), n: uint64(counts.Len() + log.Len())}
	s.oldRow = d.append(s.oldRow[:0])
	s.buf = e.appendDelta(s.buf[:0], tc.Batch, s.oldRow, false)
	if err := log.Add(onlyKey, s.buf); err != nil {
		return err
	}
	if len(s.key) > 0 {
		s.buf = e.appendDelta(s.buf[:0], tc.Batch, e.Row, false)
		if err := counts.Add(s.key, s.buf); err != nil {
			return err
		}
	}
	if len(s.oldKey) == 0 {
		return nil
	}
	e.Op = debezium.OpDelete
	s.buf = e.appendDelta(s.buf[:0], tc.Batch, nil, false)
	return counts.Add(s.oldKey, s.buf)
}
