package vecop

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// decodeChanges does the work of decode for a source of change events. It passes all events of the block directly to
// the source's tables. Only a table with a history or a TTL needs event times, and it needs none for deletes, which
// have none. decodeChanges returns the rows for the other branches, without tombstones.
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
	cdc.WarnOfHex(t.tc, d.Decoder())
	t.tc.Rows.Emitted += int64(len(d.Taken))
	tables, timed := 0, false
	for _, c := range t.collectors {
		if s, ok := c.(*captureStep); ok {
			tables, timed = tables+1, timed || s.timed
			if !s.timed {
				s.take(d, d.Taken, nil)
			}
		}
	}
	others := tables < len(t.branches)
	t.sel = t.sel[:0]
	if !others && !timed {
		return nil, nil
	}
	for _, i := range d.Taken {
		if op := d.Events[i].Op; op.Sets() || others && op != debezium.OpTombstone {
			t.sel = append(t.sel, i)
		} else if tables == 0 {
			t.tc.Filtered++
		}
	}
	if t.times == nil {
		return t.sel, nil
	}
	sel := in.checkTimes(t.sel)
	for _, c := range t.collectors {
		if s, ok := c.(*captureStep); ok && s.timed {
			s.take(d, sel, t.times)
		}
	}
	return sel, nil
}

// captureStep sends the change events of a source to a table.
type captureStep struct {
	site
	sender cdc.ColumnSender
	timed  bool            // the table goes by event time
	remove *scalar.Program // nil for none

	keyTypes         keyReporters
	newRows, removed []int32
	err              error // the batch is too large
}

func newCapture(at site, d *stages.Step) *captureStep {
	return collectorOf(at.t, d.To, func() *captureStep {
		to, l := d.To, d.To.Node.(*rel.Latest)
		s := &captureStep{site: at, timed: l.History > 0 || l.State.TTL.ByEventTime(), remove: at.f.compile(d.Input.Remove)}
		s.sender = cdc.ColumnSender{
			Sender: cdc.Sender{Slot: stored.CaptureOptions(l).EventSlot(to.Slot)}, Table: to.Name, Values: at.f.columns(d.Input.Fields),
			KeyTexts: l.KeyTexts, Reject: s.reject, Stop: at.t.fail,
			AppendKey: func(dst []byte, k int, c *vec.Column, i int) []byte {
				return appendKeyAs(dst, c, i, to.Key[k].Type.Type)
			},
		}
		if l.Duplicates {
			s.sender.Slot = to.Slot - 1
		}
		for _, k := range d.Input.KeyExprs { // the front end allows only plain columns
			s.sender.Keys = append(s.sender.Keys, at.f.column(k.Column))
			if at.t.stage.Scan.Columns.Find(k.Column).Name == catalog.Topic {
				s.sender.Topic = at.f.column(k.Column)
			}
		}
		s.keyTypes = at.t.newKeyReporters(d, s.sender.Keys)
		if s.remove != nil {
			s.sender.RemoveReads = at.f.columns(d.Input.Remove.Columns())
		}
		return s
	})
}

// run does nothing, because decodeChanges has called take.
func (*captureStep) run([]int32) []int32 { return nil }

func (s *captureStep) begin(*plan.TaskContext) { s.err = nil }
func (*captureStep) endBlock()                 {}
func (s *captureStep) end() error              { return s.err }

// take sends the events of a block to the table. It skips an event that has a new row unless that row is in sel.
func (s *captureStep) take(d *decode.Changes, sel []int32, times *vec.Column) {
	s.t.countSent(s.sender.Slot, len(d.Taken))
	s.newRows = d.AppendNewRows(s.newRows[:0], sel)
	b := cdc.Block{Records: s.t.records, NewRows: s.newRows, Times: times}
	if s.remove != nil && len(b.NewRows) > 0 {
		s.removed = s.match(s.remove, b.NewRows, s.removed[:0])
		b.Removed, b.NewRows = s.removed, s.t.withoutFailed(s.f, b.NewRows)
	}
	s.keyTypes.see(s.t, b.NewRows)
	decoded := cdc.Decoded{Columns: d.Columns, Events: d.Events, Taken: d.Taken, SetOld: d.SetOld}
	if err := s.sender.SendBlock(s.t.tc, &decoded, b); err != nil {
		s.err = tooLarge(phrase.Plain("table "+s.sender.Table), err)
	}
}

// ChangeDecoder implements cdc.ChangeTask.
func (t *task) ChangeDecoder() *debezium.Decoder {
	if d, ok := t.input.decoder.(*decode.Changes); ok {
		return d.Decoder()
	}
	return nil
}
