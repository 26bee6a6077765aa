package engine

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// sendEach adds e, whose operator maintains keyed windows, to the pipeline, and sends it one delta for each value.
func (g *aggregator) sendEach(e *plan.Exchange) {
	p := g.in.p
	name := g.name
	a := g.a.of
	index := len(p.exchanges)
	p.exchanges = append(p.exchanges, e)
	e.KeyColumns = g.codec.Columns()
	p.orderOf(e).Needs = aggregateNeeds(a.Columns(), g.windows.settings())
	g.in.sendBoxed(index, func(b *builder, variable any) func(*rec) {
		v := &valueSender{g: g, name: name, e: e, index: index, careful: b.careful, value: variable, writer: g.newWriter(b)}
		v.table = g.a.newTable()
		v.locator = newLocator("aggregate "+name, a, false)
		b.begin = append(b.begin, v.reset)
		return v.send
	})
}

// valueSender sends each value of a task to a window operator as an aggregate of its own. The operator decides which
// values belong together.
type valueSender struct {
	g       *aggregator
	name    string
	e       *plan.Exchange
	index   int
	careful bool

	value   any // the variable with the current value
	writer  *keyWriter
	table   boxedTable
	locator *locator
	mark    plan.Watermark
	delta   keyedwindow.Delta
	cells   []byte
	wire    []byte
	buf     []byte
}

func (s *valueSender) reset(rc *rec) {
	s.mark = s.g.windows.Closing(rc.tc.Watermark(s.e.OwnState().TimeSources))
}

func (s *valueSender) send(rc *rec) {
	if !s.writer.encode(rc, "group by", s.value) {
		return
	}
	key := s.writer.encoded
	rc.tc.Keys.Row(s.index, key)
	if !s.lift(rc) || !s.locator.accepts(rc, s.table.cells, 0) {
		return
	}
	s.locator.reset()
	s.locator.note(rc, 0)
	s.cells = s.locator.appendDelta(rc, s.cells[:0], s.table.cells, 0, key)
	out := s.cells
	if s.g.windows.Shape.Kind() == window.OfSession {
		if !s.session(rc) {
			return
		}
		out = s.buf
	}
	if err := rc.send(s.index, key, out); err != nil {
		rc.fail(batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "aggregate", err, "lower the batch's MaxRecords"))
	}
}

// lift aggregates the value alone into the table's only slot.
func (s *valueSender) lift(rc *rec) bool {
	s.table.cells.Reset()
	slot := s.table.cells.New()
	step := "aggregate " + s.name
	var err error
	if s.careful {
		var ok bool
		if ok, err = addCarefully(rc, s.table, s.locator, slot, step, s.value); !ok && err == nil {
			return false
		}
	} else if err = s.table.add(slot, s.value); isBadRecord(err) {
		rc.bad(step, err)
		return false
	}
	if err != nil {
		rc.fail(aggregateError(step, err).At(rc.tc.Partition, rc.offset))
		return false
	}
	return true
}

// session encodes the delta for a session window into s.buf, and reports whether it succeeded. If the value may be late,
// the delta also has what the operator needs to reject or forward it.
func (s *valueSender) session(rc *rec) bool {
	s.delta = keyedwindow.Delta{Time: rc.time, Cells: s.cells}
	if s.mark.Passed(rc.time) && rc.canBeLate() {
		s.delta.Origin = originOf(rc)
		if wire := s.g.windows.late.wire; wire != nil {
			var err error
			if s.wire, err = wire.Append(s.wire[:0], s.value); err != nil {
				rc.bad("late for "+s.name, err)
				return false
			}
			s.delta.Wire = s.wire
		}
	}
	s.buf = keyedwindow.AppendDelta(s.buf[:0], &s.delta)
	return true
}

// originOf returns the location and the content of the current record or row.
func originOf(rc *rec) *keyedwindow.Origin {
	o := &keyedwindow.Origin{Partition: rc.tc.Partition, Offset: rc.offset}
	switch {
	case rc.r != nil:
		o.Timestamp = rc.r.Timestamp
		o.Key = rc.r.Key
		o.Value = rc.r.Value
	case rc.from != nil:
		o.Partition, o.Offset = rc.from.part, rc.from.offset
	}
	if rc.key != nil {
		o.Key = []byte(value.KeyText(rc.key))
	}
	if rc.wire != nil {
		if v, _, err := value.DecodeBinary(rc.wire); err == nil {
			o.Value = value.AppendJSON(nil, v)
		}
	}
	return o
}
