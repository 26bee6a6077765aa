package cdc

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// ColumnSender sends a table the events that a decoder has put into columns.
type ColumnSender struct {
	Sender
	Table        string
	Keys, Values []*vec.Column // a table without a key has no Keys
	KeyTexts     []string      // the columns of the key as the user has written them
	Topic        *vec.Column   // the column in Keys that holds the topic; nil if there is none
	RemoveReads  []*vec.Column // the columns that the condition for removing rows reads
	// AppendKey appends row i of a column as column k of the table's key.
	AppendKey func(dst []byte, k int, c *vec.Column, i int) []byte
	// Reject rejects row i as a bad record.
	Reject func(i int32, cause string)
	// Stop fails the batch after the block.
	Stop func(error)

	before      vec.Column // converts a value of an old row
	key, oldKey []byte
	row, oldRow []byte
	unchanged   []int
}

// Decoded is the output of the decoder of change events for one block. The decoder itself depends on SQL's functions,
// which a program in Go should not have to compile.
type Decoded struct {
	Columns []*vec.Column    // in the order of debezium.Event.Row
	Events  []debezium.Event // by row
	Taken   []int32          // the rows that have been decoded
	// SetOld stores the value that an old row has for column k in row i of c, or null if it does not fit.
	SetOld func(k int, c *vec.Column, i int, v value.Value)
}

// Block is what a table's step has found out about the records that a decoder has taken.
type Block struct {
	Records []batch.Record
	NewRows []int32     // the events with a new row that have not been rejected
	Removed []int32     // those of them for which the condition for removing rows holds
	Times   *vec.Column // their event times; nil if the table needs none
}

// takeFirst removes the first of the rows if it is i, and reports whether it has.
func takeFirst(rows *[]int32, i int32) bool {
	if len(*rows) == 0 || (*rows)[0] != i {
		return false
	}
	*rows = (*rows)[1:]
	return true
}

// SendBlock sends the events of a block. It fails if the batch is too large.
func (s *ColumnSender) SendBlock(tc *plan.TaskContext, d *Decoded, b Block) error {
	for _, i := range d.Taken {
		from := &d.Events[i]
		e := Event{
			Op: from.Op, Position: from.Position, Table: from.Table, KeyChange: from.KeyChange, Flattened: from.Flattened,
			Origin: plan.Origin{Partition: tc.Partition, Offset: b.Records[i].Offset},
			Hidden: takeFirst(&b.Removed, i), Unverified: from.Unverified, Incremental: from.Incremental,
			OneServer: from.OneServer, Shards: from.Shards || s.Topic != nil, SharedKeys: from.SharedKeys,
			Snapshots: from.Snapshots, Accepted: from.Accepted, EndsSnapshot: from.Mark == debezium.LastRow,
			Unmarked: from.Op == debezium.OpSnapshot && from.Mark == debezium.Unmarked,
		}
		if s.Topic != nil || from.NeedsTopic(&b.Records[i]) {
			e.Position = e.Position.InTopic(tc.Partition.Topic)
		}
		switch {
		case e.Op.Sets() && !takeFirst(&b.NewRows, i):
			continue
		case b.Times == nil:
		case e.Op.Sets():
			e.Time = b.Times.Int[i]
		default:
			e.Time = Nanos(b.Records[i].Timestamp)
		}
		var err error
		if len(s.Keys) == 0 {
			err = s.sendCopies(tc, d, i, &e, runOf(&b.Records[i]))
		} else {
			err = s.sendRow(tc, d, i, &e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendRow completes the event of row i, and sends it unless it lacks the key.
func (s *ColumnSender) sendRow(tc *plan.TaskContext, d *Decoded, i int32, e *Event) error {
	if e.Op == debezium.OpTruncate {
		return s.Send(tc, e)
	}
	s.key = s.key[:0]
	for k, c := range s.Keys {
		if c.IsNull(int(i)) {
			return s.sendKeyless(tc, i, e, k)
		}
		s.key = s.AppendKey(s.key, k, c, int(i))
	}
	from := &d.Events[i]
	if slices.ContainsFunc(from.Unchanged, func(k int) bool { return slices.Contains(s.RemoveReads, d.Columns[k]) }) {
		s.Reject(i, "remove reads a column whose unchanged value the event lacks; set REPLICA IDENTITY FULL in the database")
		return nil
	}
	if k := s.keyAmong(d, from.Unkeyed); k >= 0 {
		if err := CheckUnkeyed(tc, e, s.Table, s.KeyTexts[k]); err != nil {
			s.Stop(err)
			return nil
		}
	}
	e.Before, e.Unlogged = s.encodeOldRow(d, from), s.keyAmong(d, from.Unlogged) >= 0
	if s.readOldKey(d, i) && !slices.Equal(s.oldKey, s.key) {
		e.KeyChange = true
		if err := s.Send(tc, e.DeleteOf(s.oldKey)); err != nil {
			return err
		}
	}
	e.Key = s.key
	if e.Op.Sets() {
		s.row = vec.AppendRow(s.row[:0], s.Values, int(i))
		e.Row, e.Unchanged = s.row, s.storedColumns(d, from.Unchanged)
	}
	return s.Send(tc, e)
}

// sendKeyless handles an event in which column k of the key is null.
func (s *ColumnSender) sendKeyless(tc *plan.TaskContext, i int32, e *Event, k int) error {
	switch cause := "the key " + s.KeyTexts[k] + " is null"; {
	case e.Op == debezium.OpTombstone && e.Flattened: // the log knows whether a delete has come before it
		return s.Send(tc, e)
	case e.Op == debezium.OpTombstone: // the record's key is not the table's, and the delete has done the work
		tc.Filtered++
	case e.Op == debezium.OpDelete:
		s.Reject(i, cause+" in a delete; "+DeleteRemedy)
	default:
		s.Reject(i, cause)
	}
	return nil
}

// keyAmong returns the index of the first key column that is among the given columns of the decoder, or -1.
func (s *ColumnSender) keyAmong(d *Decoded, decoded []int) int {
	if len(decoded) == 0 {
		return -1
	}
	return slices.IndexFunc(s.Keys, func(c *vec.Column) bool {
		return slices.ContainsFunc(decoded, func(k int) bool { return d.Columns[k] == c })
	})
}

// convertOld sets s.before to the value of a column in an old row. It returns false if that value is unknown.
func (s *ColumnSender) convertOld(d *Decoded, old []value.Value, c *vec.Column) bool {
	k := slices.Index(d.Columns, c)
	if k < 0 || old[k].IsNull() {
		return false
	}
	s.before.Reset(c.Type, 1)
	s.before.TimeFormat = c.TimeFormat
	d.SetOld(k, &s.before, 0, old[k])
	return !s.before.IsNull(0)
}

// encodeOldRow returns Event.Before.
func (s *ColumnSender) encodeOldRow(d *Decoded, e *debezium.Event) []byte {
	old := e.Before
	if e.Op == debezium.OpDelete {
		old = e.Row
	}
	if !slices.ContainsFunc(old, func(v value.Value) bool { return !v.IsNull() }) {
		return nil
	}
	return s.encodeValues(d, old)
}

// encodeValues encodes the Values of an old row.
func (s *ColumnSender) encodeValues(d *Decoded, old []value.Value) []byte {
	s.oldRow = slices.Grow(s.oldRow[:0], 1) // not nil, even without columns
	for _, c := range s.Values {
		var converted [1]*vec.Column // nil stands for null
		if s.convertOld(d, old, c) {
			converted[0] = &s.before
		}
		s.oldRow = vec.AppendRow(s.oldRow, converted[:], 0)
	}
	return s.oldRow
}

// readOldKey encodes the key in the image before the update in row i as s.oldKey. It returns false if that image lacks
// the key.
func (s *ColumnSender) readOldKey(d *Decoded, i int32) bool {
	before := d.Events[i].Before
	if before == nil {
		return false
	}
	s.oldKey = s.oldKey[:0]
	for k, c := range s.Keys {
		switch {
		case c == s.Topic:
			s.oldKey = s.AppendKey(s.oldKey, k, c, int(i))
		case s.convertOld(d, before, c):
			s.oldKey = s.AppendKey(s.oldKey, k, &s.before, 0)
		default:
			return false
		}
	}
	return true
}

// storedColumns converts indices of the decoder's columns to those of the table's.
func (s *ColumnSender) storedColumns(d *Decoded, decoded []int) []int {
	s.unchanged = s.unchanged[:0]
	for _, k := range decoded {
		if column := slices.Index(s.Values, d.Columns[k]); column >= 0 {
			s.unchanged = append(s.unchanged, column)
		}
	}
	slices.Sort(s.unchanged)
	return s.unchanged
}
