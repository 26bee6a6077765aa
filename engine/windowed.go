package engine

import (
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// sendEach adds e, whose operator maintains keyed windows, to the pipeline, and sends it one delta for each value.
func (g Grouped[K, T]) sendEach(name string, a agg.Aggregation[T], e *plan.Exchange) {
	p := g.s.p
	index := len(p.exchanges)
	p.exchanges = append(p.exchanges, e)
	e.KeyColumns = g.codec.Columns()
	p.orderOf(e).Needs = aggregateNeeds(a.Columns(), g.windows.settings())
	attachExchange(g.s, index, func(b *builder) push[T] {
		v := &valueSender[K, T]{g: g, name: name, e: e, index: index, table: a.NewTable(), careful: b.careful}
		v.locator = newLocator("aggregate "+name, a, false)
		b.begin = append(b.begin, v.reset)
		return v.send
	})
}

// valueSender sends each value of a task to a window operator as an aggregate of its own. The operator decides which
// values belong together.
type valueSender[K comparable, T any] struct {
	g       Grouped[K, T]
	name    string
	e       *plan.Exchange
	index   int
	careful bool

	table   agg.Table[T]
	locator *locator
	mark    plan.Watermark
	delta   keyedwindow.Delta
	key     []byte
	cells   []byte
	wire    []byte
	buf     []byte
}

func (s *valueSender[K, T]) reset(rc *rec) {
	s.mark = rc.tc.Watermark(s.e.OwnState().TimeSources)
}

func (s *valueSender[K, T]) send(rc *rec, v T) {
	var k K
	if !s.careful {
		k = (*s.g.key)(v)
	} else if !rc.guard("group by", func() { k = (*s.g.key)(v) }) {
		return
	}
	var err error
	if s.key, err = s.g.codec.Encode(s.key[:0], k); err != nil {
		rc.bad("group by", err)
		return
	}
	rc.tc.Keys.Row(s.index, s.key)
	if !s.lift(rc, v) || !s.locator.accepts(rc, s.table, 0) {
		return
	}
	s.locator.reset()
	s.locator.note(rc, 0)
	s.cells = s.locator.appendDelta(rc, s.cells[:0], s.table, 0, s.key)
	out := s.cells
	if s.g.windows.Shape.Kind() == window.OfSession {
		if !s.session(rc, &v) {
			return
		}
		out = s.buf
	}
	if err := rc.send(s.index, s.key, out); err != nil {
		rc.fail(batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "aggregate", err, "lower the batch's MaxRecords"))
	}
}

// lift aggregates v alone into the table's only slot.
func (s *valueSender[K, T]) lift(rc *rec, v T) bool {
	s.table.Reset()
	slot := s.table.New()
	step := "aggregate " + s.name
	var err error
	if s.careful {
		var ok bool
		if ok, err = addCarefully(rc, s.table, s.locator, slot, step, v); !ok && err == nil {
			return false
		}
	} else if err = s.table.Add(slot, v); isBadRecord(err) {
		rc.bad(step, err)
		return false
	}
	if err != nil {
		rc.fail(aggregateError(step, err).At(rc.tc.Partition, rc.offset))
		return false
	}
	return true
}

// session encodes the delta for a session window into s.buf, and reports whether it succeeded. If v may be late, the
// delta also has what the operator needs to reject or forward it.
func (s *valueSender[K, T]) session(rc *rec, v *T) bool {
	s.delta = keyedwindow.Delta{Time: rc.time, Cells: s.cells}
	if s.mark.SessionEnded(rc.time, s.g.windows.Shape.Size()) && rc.canBeLate() {
		s.delta.Origin = originOf(rc)
		if wire := s.g.windows.late.wire; wire != nil {
			var err error
			if s.wire, err = wire.Append(s.wire[:0], v); err != nil {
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
