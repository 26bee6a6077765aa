package vecop

import (
	"cmp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/op/encode"
	"github.com/tridentd/tridentd/internal/op/sinkorder"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// sinkRecords collects one task's records for a sink. It puts those of a block in the order of their source records,
// and those of one source record in the order of their paths, so that block boundaries do not affect the output.
type sinkRecords struct {
	t     *task
	label string // of the step, in rejections
	sink  int
	out   *sink.Buffer
	last  int // the number of records of the task's previous run, as an estimate
	// sources has the index of the source record of each record that the block has added to out.
	sources []int32

	// If the batch sorts the sink's records, out is unsent, and holds only those of the block.
	order     *sinkOrder
	unsent    sink.Buffer
	orderKeys keyList
	sorter    sinkorder.Sender

	arena encode.Arena
}

// sinkRecordBytes is about the size of a sink.Record. Room that is reserved in advance is not accounted for.
const sinkRecordBytes = 100

func (c *sinkRecords) begin(tc *plan.TaskContext) {
	if tc.Sinks[c.sink] == nil { // the two tasks of a sessionStage share one context
		tc.Sinks[c.sink] = &sink.Buffer{}
	}
	c.out, c.sources = tc.Sinks[c.sink], c.sources[:0]
	if c.order.Sorts {
		c.unsent.Records = c.unsent.Records[:0]
		c.orderKeys.truncate(0)
		c.sorter.Exchange = c.order.exchange
		c.out = &c.unsent
	}
}

// reserve makes room for n more records.
func (c *sinkRecords) reserve(n int) {
	records := c.out.Records
	switch {
	case records == nil:
		c.out.Records = make([]sink.Record, 0, max(n, c.last+c.last/16))
	case cap(records)-len(records) < n:
		c.out.Records = slices.Grow(records, max(n, len(records)))
	}
}

// next adds an empty record, for which reserve has made room.
func (c *sinkRecords) next(source int32) *sink.Record {
	n := len(c.out.Records)
	c.out.Records = c.out.Records[:n+1]
	c.sources = append(c.sources, source)
	return &c.out.Records[n]
}

// block returns the records that the block has added.
func (c *sinkRecords) block() []sink.Record { return c.out.Records[len(c.out.Records)-len(c.sources):] }

// truncate removes all but the block's first n records.
func (c *sinkRecords) truncate(n int) {
	removed := c.block()[n:]
	clear(removed)
	c.orderKeys.truncate(n)
	c.out.Records, c.sources = c.out.Records[:len(c.out.Records)-len(removed)], c.sources[:n]
}

func (c *sinkRecords) endBlock() {
	if c.t.unusable != nil { // the batch fails, so its rows need not be kept
		c.truncate(0)
	}
	if c.out == &c.unsent {
		c.t.fail(c.sendBlock())
		return
	}
	if !slices.IsSorted(c.sources) { // the rows of a single path are in order
		c.sortBlock()
	}
	if refused := c.t.tc.Refused; refused != nil {
		records, kept := c.block(), 0
		for i := range records {
			if cause, ok := refused(c.sink, &records[i]); ok {
				c.t.reject(c.sources[i], plan.RejectBad, c.label, cause)
				continue
			}
			records[kept] = records[i]
			kept++
		}
		c.truncate(kept)
	}
	c.sources = c.sources[:0]
	c.t.tc.RelieveSink(c.sink)
}

// sendBlock sends the block's records to the exchange that sorts them.
func (c *sinkRecords) sendBlock() error {
	defer c.truncate(0)
	for i, source := range c.sources {
		asRejected := func() plan.Rejected { return c.asRejected(source) }
		if err := c.sorter.Send(c.t.tc, c.orderKeys.at(i), &c.unsent.Records[i], asRejected); err != nil {
			return tooLarge(phrase.Plain(c.label), err)
		}
	}
	return nil
}

// asRejected describes a record of the task's block for the case that a database refuses its row.
func (c *sinkRecords) asRejected(record int32) plan.Rejected {
	r := &c.t.records[record]
	row := plan.Rejected{Step: c.label, Offset: r.Offset, Timestamp: r.Timestamp}
	if c.t.feeder == nil {
		row.Key, row.Value = r.Key, r.Value
		row.Headers = r.Headers
		return row
	}
	row.From, row.Value = c.t.feeder.origin(record)
	if row.From == nil {
		row.Key = []byte(value.KeyText(r.Key))
	}
	return row
}

// sortBlock sorts the block's records by source record, stably.
func (c *sinkRecords) sortBlock() {
	order := vec.Iota(nil, len(c.sources))
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(c.sources[a], c.sources[b]) })
	records, unsorted := c.block(), slices.Clone(c.block())
	for to, from := range order {
		records[to] = unsorted[from]
	}
	slices.Sort(c.sources)
}

func (c *sinkRecords) end() error {
	c.last, c.out = min(len(c.out.Records), c.t.tc.Space.Piece()/sinkRecordBytes), nil // an idle task must not keep its output alive
	c.arena.Shrink()
	return nil
}

// maxRecordOutput is how many bytes the rows of one record may take in a sink. Each row that a flat_map makes repeats the
// record's other fields, so the output can grow with the square of its size.
const maxRecordOutput = 64 << 20

// writeStep encodes the rows of one path as records of a sink.
type writeStep struct {
	site
	out     *sinkRecords
	encoder *encode.Encoder
	times   *vec.Column // event times of the records; nil if they have none

	orderKeys *orderKeys

	programs []*scalar.Program // compute what the encoder needs besides the fields
	computed []*vec.Column
	remove   *scalar.Program // nil for none
	removed  []int32
}

func newWrite(at site, d *rel.Write) *writeStep {
	t, f := at.t, at.f
	index := slices.IndexFunc(t.catalog.Sinks, func(s *catalog.Sink) bool { return s.Connector.Name == d.Sink })
	to := t.catalog.Sinks[index]
	s := &writeStep{site: at, remove: f.compile(d.Remove)}
	s.encoder = encode.New(d, to, f.column, func(x *scalar.Expr) *vec.Column {
		s.programs = append(s.programs, f.compile(x))
		s.computed = append(s.computed, new(vec.Column))
		return s.computed[len(s.computed)-1]
	})
	if t.stage.Timed {
		s.times = t.times
	}
	order := cmp.Or(t.ordering.sinks[d.Sink], new(sinkOrder))
	s.orderKeys = newOrderKeys(at, &order.Step)
	s.out = collectorOf(t, to, func() *sinkRecords { return &sinkRecords{t: t, label: s.label, sink: index, order: order} })
	return s
}

func (s *writeStep) run(sel []int32) []int32 {
	for i, p := range s.programs {
		sel = s.eval(p, sel, s.computed[i])
	}
	if s.remove != nil {
		s.removed = s.match(s.remove, sel, s.removed[:0])
		sel = s.t.withoutFailed(s.f, sel)
	}
	if len(sel) == 0 {
		return nil
	}
	out, removed := s.out, s.removed
	out.reserve(len(sel))
	// These describe the output of the current record.
	record := int32(-1)
	firstRow := 0
	size := 0
	dropped := false
	for _, i := range sel {
		remove := len(removed) > 0 && removed[0] == i
		if remove {
			removed = removed[1:]
		}
		if s.f.records[i] != record {
			if s.t.unusable != nil {
				return nil
			}
			record = s.f.records[i]
			firstRow = len(out.sources)
			size = 0
			dropped = false
		} else if size > maxRecordOutput {
			out.truncate(firstRow)
			size, dropped = 0, true
			s.reject(i, "the rows that flat_map makes of one record take more than 64 MiB in the sink")
		}
		if dropped {
			continue
		}
		row := out.next(record)
		s.orderKeys.note(&out.orderKeys, i)
		row.Offset, row.Timestamp = s.f.offsets[i], sink.NoTimestamp
		if s.times != nil {
			row.Timestamp = s.times.Int[record] / int64(time.Millisecond)
		}
		n, err := s.encoder.Encode(row, &out.arena, int(i), remove)
		size += n
		if err != nil {
			out.truncate(len(out.sources) - 1)
			s.reject(i, s.t.tc.Speller.ForStorage().Error(err).Error())
		}
	}
	return nil
}
