package vecop

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/plan"
)

// decodeChanges is the rest of decode for a source of change events. Tables take all events at once, without regard to
// event time, which a delete lacks. The other branches get the returned rows, among which are no tombstones.
func (in *recordInput) decodeChanges(d *decode.Changes, records []batch.Record) ([]int32, error) {
	t := in.t
	for i := range records {
		rec := &records[i]
		err := d.Decode(rec, i)
		if err == nil {
			err = in.setProperties(rec, i)
		}
		if e, ok := errors.AsType[*batch.Error](err); ok {
			return nil, e.At(t.tc.Partition, rec.Offset)
		} else if err != nil {
			t.rejectUndecodable(i, err)
		} else {
			d.Taken = append(d.Taken, int32(i))
		}
	}
	tables := 0
	for _, c := range t.collectors {
		if s, ok := c.(*captureStep); ok {
			s.take(d)
			tables++
		}
	}
	if t.sel = t.sel[:0]; tables == len(t.branches) {
		return nil, nil
	}
	for _, i := range d.Taken {
		if d.Events[i].Op != debezium.OpTombstone {
			t.sel = append(t.sel, i)
		} else if tables == 0 {
			t.tc.Filtered++
		}
	}
	if t.times != nil {
		return in.checkTimes(t.sel), nil
	}
	return t.sel, nil
}

// captureStep sends the change events of a source to a table: see cdc.Capture.
type captureStep struct {
	site
	to           *stages.Operator
	keys, values []*vec.Column

	before   vec.Column // converts a value of an old row
	key, old []byte
	oldRow   []byte
	row, buf []byte
	err      error // the batch is too large
}

func newCapture(at site, d *stages.Step) *captureStep {
	return collectorOf(at.t, d.To, func() *captureStep {
		s := &captureStep{site: at, to: d.To, values: at.f.columns(d.Input.Fields)}
		for _, k := range d.Input.KeyExprs { // the front end allows only plain columns
			s.keys = append(s.keys, at.f.column(k.Column))
		}
		return s
	})
}

// run does nothing, because decodeChanges has called take.
func (*captureStep) run([]int32) []int32 { return nil }

func (s *captureStep) begin(*plan.TaskContext) { s.err = nil }
func (*captureStep) endBlock()                 {}
func (s *captureStep) end() error              { return s.err }

func (s *captureStep) take(d *decode.Changes) {
	for _, i := range d.Taken {
		from := &d.Events[i]
		e := cdc.Event{Op: from.Op, Position: from.Position, Table: from.Table, KeyChange: from.KeyChange, Flattened: from.Flattened}
		e.Origin = plan.Origin{Partition: s.t.tc.Partition, Offset: s.f.offsets[i]}
		if e.Op == debezium.OpTruncate {
			s.send(&e)
			continue
		}
		if null := slices.IndexFunc(s.keys, func(c *vec.Column) bool { return c.IsNull(int(i)) }); null >= 0 {
			switch cause := "the key " + s.keyText(null) + " is null"; e.Op {
			case debezium.OpTombstone: // the record's key is not the table's
				if e.Flattened {
					s.send(&e) // the table knows whether a delete has come before it
				} else {
					s.t.tc.Filtered++ // the delete has done the work
				}
			case debezium.OpDelete:
				s.reject(i, cause+" in a delete; "+cdc.DeleteRemedy)
			default:
				s.reject(i, cause)
			}
			continue
		}
		s.key = s.key[:0]
		for k, c := range s.keys {
			s.key = s.t.appendKeyAs(s.key, c, int(i), s.to.Key[k].Type.Type)
		}
		if k := s.keyAmong(d, from.Unkeyed); k >= 0 {
			s.t.tc.Warn(cdc.UnkeyedWarning(s.to.Name, s.keyText(k)))
		}
		e.Before, e.Unlogged = s.encodeOldRow(d, from), s.keyAmong(d, from.Unlogged) >= 0
		if s.readOldKey(d, from.Before) && !slices.Equal(s.old, s.key) {
			e.KeyChange = true
			s.send(e.DeleteOf(s.old))
		}
		if e.Key = s.key; e.Op.Sets() {
			s.row = vec.AppendRow(s.row[:0], s.values, int(i))
			e.Row, e.Unchanged = s.row, s.unchanged(d, from.Unchanged)
		}
		s.send(&e)
	}
}

// keyText returns a column of the key as the user has written it.
func (s *captureStep) keyText(k int) string { return s.to.Node.(*rel.Latest).KeyTexts[k] }

// keyAmong returns the index of the first key column that is among the given columns of the decoder, or -1.
func (s *captureStep) keyAmong(d *decode.Changes, decoded []int) int {
	return slices.IndexFunc(s.keys, func(c *vec.Column) bool {
		return slices.ContainsFunc(decoded, func(k int) bool { return d.Columns[k] == c })
	})
}

// convertOld sets s.before to the value of a column in an old row. It returns false if that value is unknown.
func (s *captureStep) convertOld(d *decode.Changes, old []value.Value, c *vec.Column) bool {
	k := slices.Index(d.Columns, c)
	if k < 0 || old[k].IsNull() {
		return false
	}
	s.before.Reset(c.Type, 1)
	s.before.TimeFormat = c.TimeFormat
	return decode.SetValue(&s.before, 0, old[k]) == nil
}

// encodeOldRow returns cdc.Event.Before.
func (s *captureStep) encodeOldRow(d *decode.Changes, e *debezium.Event) []byte {
	old := e.Before
	if e.Op == debezium.OpDelete {
		old = e.Row
	}
	if !slices.ContainsFunc(old, func(v value.Value) bool { return !v.IsNull() }) {
		return nil
	}
	s.oldRow = slices.Grow(s.oldRow[:0], 1) // not nil, even without columns
	for _, c := range s.values {
		var converted [1]*vec.Column // nil stands for null
		if s.convertOld(d, old, c) {
			converted[0] = &s.before
		}
		s.oldRow = vec.AppendRow(s.oldRow, converted[:], 0)
	}
	return s.oldRow
}

// readOldKey encodes the key in the image before an update as s.old. It returns false if that image lacks the key.
func (s *captureStep) readOldKey(d *decode.Changes, before []value.Value) bool {
	if before == nil {
		return false
	}
	s.old = s.old[:0]
	for k, c := range s.keys {
		if !s.convertOld(d, before, c) {
			return false
		}
		s.old = s.t.appendKeyAs(s.old, &s.before, 0, s.to.Key[k].Type.Type)
	}
	return true
}

// unchanged converts indices of the decoder's columns to those of the table's.
func (s *captureStep) unchanged(d *decode.Changes, decoded []int) (stored []int) {
	for _, k := range decoded {
		if column := slices.Index(s.values, d.Columns[k]); column >= 0 {
			stored = append(stored, column)
		}
	}
	slices.Sort(stored)
	return stored
}

func (s *captureStep) send(e *cdc.Event) {
	var err error
	if s.buf, err = e.AddTo(s.t.tc, s.to.Slot, s.buf); err != nil {
		s.err = tooLarge("table "+s.to.Name, err)
	}
}

// capture makes the exchange of a table take change events.
func capture(e *plan.Exchange) {
	cdc.InstallCapture(e)
	if next := e.Next; next != nil {
		e.Next = func() plan.StageTask { return cdc.CapturedRows(next()) }
	}
}
