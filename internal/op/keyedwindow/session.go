package keyedwindow

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Session is the operator of session windows. Rows of a key that are less than Gap apart form one session, which lasts
// from its first row until Gap after its last. It closes when the watermark is AllowedLateness past its end, after
// the batch's own rows have been added. A row is late if it is before the end of a closed session. It is also late if
// the session that it would form alone would have closed, and no open session takes it. The other rows are added first, in task
// order.
//
// Sessions that grow together are merged in the order of their times. That shows only in functions that depend on
// order.
type Session struct {
	Aggregate `edit:"-"`
	Step      string    `edit:"-"` // the step label of the rows that it rejects
	Gap       int64     // nanoseconds, above 0
	Retention int64     `edit:"retimed"` // nanoseconds of event time for which the rows of a closed session are kept
	ByBatch   bool      // a value has the time of its batch, and the retention is in batch time
	Emit      plan.Emit `edit:"-"`
	SendLate  bool      `edit:"-"` // late values are emitted instead of rejected
	DropLate  bool      `edit:"-"` // late values are discarded, because another operator over the same values emits them
	// HidesOpen gives a session its row only when it closes. It excludes lists, a user's aggregate and EmitUpdates.
	HidesOpen bool `edit:"-"`
	// AllowedLateness is in nanoseconds. It excludes ByBatch and HidesOpen.
	AllowedLateness int64

	// inOneValue turns the maps of sessions off. Tests compare them with this layout.
	inOneValue bool

	hasNoOpenRows bool // none of the key's open sessions has a row

	timings Timings
	// All closed sessions of the key end by closedUntil. It stays noClosedUntil with ByBatch.
	closedUntil int64

	open    []session // of indexed sessions, only those that the batch needs
	indexed indexedSessions
	byEnd   opstate.Map // the indexed sessions
	closed  []span
	root    []byte // the saved map of further closed sessions; nil if there is none
	further opstate.Map
	chunks  chunker
	was     []session // the open ones before the batch
	late    []Delta
	val     []byte
	key     []byte
	cells   []byte
	row     []byte
}

// SetsTimers implements plan.Pageable.
func (*Session) SetsTimers() bool { return true }

// session is an open session.
type session struct {
	span
	content // its values' deltas, merged
	changed bool
	value   []byte // the result of a user's aggregate, if it has been computed
}

type span struct{ start, end int64 }

// noOpenRowsMark begins a value with Session.hasNoOpenRows. No encoder writes a number that way.
var noOpenRowsMark = []byte{0x81, 0}

// alone returns the end of a session whose only value is at t.
func (o *Session) alone(t int64) int64 { return opstate.Plus(t, o.Gap) }

// reach returns the session that a delta would form alone.
func (o *Session) reach(d *Delta) span { return span{d.Time, o.alone(d.Time + d.Length)} }

// Key implements plan.Operator.
func (o *Session) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) ([]byte, bool, error) {
	o.chunks = chunker{c: c, key: key}
	o.timings.Begin(o.Emit, c.Now, o.AllowedLateness)
	var err error
	if o.Custom != nil {
		err = o.placeCustom(c, old, deltas)
	} else {
		err = o.place(c, old, deltas, o.take)
	}
	if err != nil {
		return nil, false, err
	}
	for i := range o.late {
		if err := o.turnAway(c, &o.late[i]); err != nil {
			return nil, false, err
		}
	}
	if err := o.write(c, key); err != nil {
		return nil, false, err
	}
	if len(o.open) == 0 && o.indexed.count == 0 && len(o.closed) == 0 && o.forgetTime(o.closedUntil) <= c.Now {
		return nil, false, nil
	}
	o.val = o.store(o.val[:0])
	return o.val, true, nil
}

// place loads the sessions of a key, and calls take with each delta that belongs to one. It leaves the others in o.late.
func (o *Session) place(c *plan.KeyContext, old []byte, deltas [][]byte, take func(Delta) error) error {
	if err := o.load(old); err != nil {
		return opstate.Corrupt(err)
	}
	if o.indexed.count > 0 {
		if err := o.loadTouched(c, deltas); err != nil {
			return err
		}
	}
	if o.closedUntil == noClosedUntil && !o.ByBatch {
		o.closedUntil = o.inferClosedUntil(c)
	}
	var blocks sessionBlocks
	o.was = append(o.was[:0], o.open...)
	o.late = o.late[:0]
	for _, b := range deltas {
		d, err := ReadDelta(b)
		if err != nil {
			return err
		}
		if o.ByBatch {
			d.Time = c.Now
		}
		o.open = blocks.seek(o.open, o.reach(&d))
		if d.Origin != nil && (d.Time < o.closedUntil || o.timings.Closes(o.alone(d.Time))) {
			o.late = append(o.late, d)
		} else if err := take(d); err != nil {
			return err
		}
	}
	late := o.late[:0]
	for _, d := range o.late {
		o.open = blocks.seek(o.open, o.reach(&d))
		from, to := o.touched(d.Time, d.Time)
		if from == to || d.Time < min(o.open[from].start, o.closedUntil) {
			late = append(late, d)
		} else if err := take(d); err != nil {
			return err
		}
	}
	o.late = late
	o.open = blocks.join(o.open)
	return nil
}

// touched returns which open sessions a chain of values from first to last would become part of.
func (o *Session) touched(first, last int64) (from, to int) {
	from = sort.Search(len(o.open), func(i int) bool { return o.open[i].end > first })
	to = from
	for to < len(o.open) && o.open[to].start < o.alone(last) {
		to++
	}
	return from, to
}

// take makes a value part of a session.
func (o *Session) take(d Delta) error {
	last := d.Time + d.Length
	from, to := o.touched(d.Time, last)
	s := session{span: span{d.Time, o.alone(last)}, content: content{cells: d.Cells}, changed: true}
	if from < to {
		s.start, s.end = min(s.start, o.open[from].start), max(s.end, o.open[to-1].end)
		s.content = o.open[from].content
		for i := from + 1; i < to; i++ {
			if err := o.chunks.absorb(&o.Aggregate, &s.content, &o.open[i].content); err != nil {
				return err
			}
		}
		s.add(d.Cells)
	}
	o.open = slices.Replace(o.open, from, to, s)
	return nil
}

func (o *Session) turnAway(c *plan.KeyContext, d *Delta) error {
	if o.SendLate {
		o.row = AppendRow(o.row[:0], Row{Kind: Late, Start: d.Time, Cells: d.Wire})
		return c.Emit(o.row)
	}
	if o.DropLate {
		return nil
	}
	d.Reject(c, o.Step, o.Gap, time.Duration(o.AllowedLateness))
	return nil
}

// Reject records a row that is late for sessions with the given gap. It must have an Origin.
func (d *Delta) Reject(c *plan.KeyContext, step string, gap int64, allowedLateness time.Duration) {
	mark := plan.Watermark(c.Now).Less(allowedLateness)
	var from *plan.Origin
	if d.Origin.Partition.Topic != "" { // stages have none
		from = &plan.Origin{Partition: d.Origin.Partition, Offset: d.Origin.Offset}
	}
	reason := "it may belong to a session that had closed"
	if end := opstate.Plus(d.Time, gap); mark.Closed(end) {
		reason = "the session that it would begin had ended at " + plan.TimeText(end)
	}
	c.Reject(plan.Rejected{
		From: from, Kind: plan.RejectLate, Step: step, Timestamp: d.Origin.Timestamp, Key: slices.Clone(d.Origin.Key), Value: slices.Clone(d.Origin.Value),
		Cause: fmt.Sprintf("row of %s at offset %d: %s: event time %s, watermark %s",
			d.Origin.Partition, d.Origin.Offset, reason, plan.TimeText(d.Time),
			plan.TimeText(int64(mark))) + plan.LatenessNote(allowedLateness),
		Delay: mark.Delay(d.Time),
	})
}

// write updates the output and emits its changes. It also closes sessions and expires closed ones.
func (o *Session) write(c *plan.KeyContext, key []byte) error {
	// Open sessions from before HidesOpen was set have rows, which must be deleted as they grow.
	hadOpen := len(o.was) > 0 || o.indexed.count > 0
	o.hasNoOpenRows = o.HidesOpen && (o.hasNoOpenRows || !hadOpen)
	if !o.hasNoOpenRows {
		if err := o.removeOutgrown(c, key); err != nil {
			return err
		}
	}
	if err := o.publish(c, key); err != nil {
		return err
	}
	closeSessions := o.close
	if o.needsIndex() {
		o.indexOpen(c)
		closeSessions = o.closeIndexed
	}
	nextEnd, err := o.announce(c, key)
	if err != nil {
		return err
	}
	err = closeSessions(c, key)
	o.timings.NextEnd = o.timings.ToStore(nextEnd)
	return err
}

// removeOutgrown removes the rows of the open sessions that have grown or merged.
func (o *Session) removeOutgrown(c *plan.KeyContext, key []byte) error {
	for _, w := range o.was {
		if i, _ := o.touched(w.start, w.start); i == len(o.open) || o.open[i].span != w.span {
			o.key = sessionKey(o.key[:0], w.start, w.end, key)
			c.Output.Delete(o.key)
			if o.Emit&plan.EmitDeletes != 0 {
				o.row = AppendRow(o.row[:0], Row{Kind: Merged, Start: w.start, End: w.end})
				if err := c.Emit(o.row); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// publish writes the rows of the sessions in o.open that need it, and emits their updates.
func (o *Session) publish(c *plan.KeyContext, key []byte) error {
	for i := range o.open {
		s := &o.open[i]
		closes := o.timings.Closes(s.end)
		if o.HidesOpen && !closes {
			if err := s.settle(&o.Aggregate); err != nil {
				return err
			}
			continue
		}
		if s.changed || closes && (len(s.chunks) > 0 || o.HidesOpen) { // the row of a closed session is whole
			if err := o.put(c, key, s); err != nil {
				return err
			}
		}
		if !s.changed {
			continue
		}
		if timing, isSent := o.timings.OfChange(s.end); isSent {
			if err := o.send(c, Row{Kind: Update, Timing: timing, Start: s.start, End: s.end, Cells: o.cells}); err != nil {
				return err
			}
		}
	}
	return nil
}

// close closes the sessions in o.open that have ended, and expires closed ones.
func (o *Session) close(c *plan.KeyContext, key []byte) error {
	open := o.open[:0]
	for i := range o.open {
		s := &o.open[i]
		if !o.timings.Closes(s.end) {
			open = append(open, *s)
			continue
		}
		if err := o.total(s); err != nil {
			return err
		}
		row := Row{Kind: Final, Timing: o.timings.OfClosing(s.end), Start: s.start, End: s.end, Cells: o.cells}
		if err := o.send(c, row); err != nil {
			return err
		}
		o.closed = append(o.closed, s.span)
	}
	o.open = open
	return o.expire(c, key)
}

// total puts the value of a settled session without chunks into o.cells.
func (o *Session) total(s *session) (err error) {
	if o.Custom != nil {
		err = o.evaluate(s)
		o.cells = append(o.cells[:0], s.value...)
		return o.Custom.Stop(o.chunks.key, err)
	}
	o.cells, err = o.Update(o.cells[:0], nil, s.cells)
	return err
}

// put writes the row of a session, and leaves it in o.cells.
func (o *Session) put(c *plan.KeyContext, key []byte, s *session) (err error) {
	if err := o.chunks.arrange(&o.Aggregate, &s.content, o.timings.Closes(s.end)); err != nil {
		return err
	}
	o.key = sessionKey(o.key[:0], s.start, s.end, key)
	if len(s.chunks) > 0 {
		o.cells, err = o.chunks.put(o.key, &s.content)
	} else if err = o.total(s); err == nil {
		c.Output.Put(o.key, o.cells)
	}
	return err
}

func (o *Session) send(c *plan.KeyContext, r Row) error {
	if o.Emit&reasons[r.Kind] == 0 {
		return nil
	}
	o.row = AppendRow(o.row[:0], r)
	return c.Emit(o.row)
}

// Wake implements plan.Operator.
func (o *Session) Wake(val []byte) int64 {
	closedUntil, val := cutClosedUntil(val)
	nextEnd, val := cutNextEnd(val)
	first := WakeFor(nextEnd)
	val = bytes.TrimPrefix(val, noOpenRowsMark)
	if string(val) == emptySessionLists {
		return opstate.WakeAt(o.forgetTime(closedUntil))
	}
	r := enc.NewReader(val)
	for range r.Count(1) {
		r.Varint()
		first = min(first, o.closingTime(r.Varint()))
		r.Bytes()
	}
	for range r.Count(1) {
		r.Varint()
		first = min(first, o.dropTime(r.Varint()))
	}
	if indexed := readIndexed(r); indexed.count > 0 {
		first = min(first, o.closingTime(indexed.firstEnd))
	}
	return opstate.WakeAt(first)
}

// Retime implements plan.Retiming.
func (o *Session) Retime(row plan.StoredRow, _ plan.Retimed) (val []byte, wake int64, _ error) {
	if state.IsIndexKey(row.Key) || opstate.IsNode(row.Value) {
		return row.Value, plan.NoWake, nil
	}
	return row.Value, o.Wake(row.Value), nil
}

func (o *Session) store(dst []byte) []byte {
	if o.closedUntil != noClosedUntil {
		dst = binary.AppendVarint(append(dst, closedUntilMark...), o.closedUntil)
	}
	if o.AllowedLateness > 0 && o.timings.NextEnd != math.MaxInt64 {
		dst = binary.AppendVarint(append(dst, nextEndMark...), o.timings.NextEnd)
	}
	if o.hasNoOpenRows {
		dst = append(dst, noOpenRowsMark...)
	}
	dst = binary.AppendUvarint(dst, uint64(len(o.open)))
	for i := range o.open {
		s := &o.open[i]
		dst = binary.AppendVarint(binary.AppendVarint(dst, s.start), s.end)
		dst = enc.AppendBytes(dst, o.chunks.encode(&s.content))
	}
	dst = binary.AppendUvarint(dst, uint64(len(o.closed)))
	for _, s := range o.closed {
		dst = binary.AppendVarint(binary.AppendVarint(dst, s.start), s.end)
	}
	if o.indexed.count > 0 {
		dst = o.indexed.appendTo(dst)
	}
	if o.root != nil {
		dst = enc.AppendBytes(dst, o.root)
	}
	return dst
}

func (o *Session) load(b []byte) error {
	o.open = o.open[:0]
	o.closed = o.closed[:0]
	o.root = nil
	o.indexed = indexedSessions{}
	o.closedUntil, b = cutClosedUntil(b)
	o.timings.NextEnd, b = cutNextEnd(b)
	b, o.hasNoOpenRows = bytes.CutPrefix(b, noOpenRowsMark)
	if b == nil {
		return nil
	}
	r := enc.NewReader(b)
	for range r.Count(1) {
		s := span{r.Varint(), r.Varint()}
		v, err := o.chunks.load(&o.Aggregate, r.Bytes())
		if err != nil {
			return err
		}
		o.open = append(o.open, session{span: s, content: v})
	}
	for range r.Count(1) {
		o.closed = append(o.closed, span{r.Varint(), r.Varint()})
	}
	o.indexed = readIndexed(r)
	if len(r.Rest()) > 0 && len(o.closed) == 1 {
		o.root = r.Bytes()
	}
	o.chunks.lastID = max(o.chunks.lastID, o.indexed.lastChunk)
	return r.Done()
}

// Nesting implements plan.Nesting.
func (*Session) Nesting() {}

// KeyOfOutput implements plan.Rekeying.
func (*Session) KeyOfOutput(key []byte) []byte { return afterBounds(key) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *Session) DescribeRetention() (waiting, output string) {
	clock := "event"
	if o.ByBatch {
		clock = "batch"
	}
	return "while a session is open", plan.KeptFor(time.Duration(o.Retention), "of "+clock+" time after the session has closed")
}

// WaitsWith implements plan.Waiting.
func (o *Session) WaitsWith() string { return "session" }

// Waits implements plan.Waiting.
func (o *Session) Waits(val []byte) (count, until int64, err error) {
	until = math.MinInt64
	if opstate.IsNode(val) {
		return 0, until, nil
	}
	err = o.load(val)
	if o.indexed.count > 0 {
		return o.indexed.count, o.closingTime(o.indexed.lastEnd), err
	}
	for _, s := range o.open {
		count, until = count+1, max(until, o.closingTime(s.end))
	}
	return count, until, err
}
