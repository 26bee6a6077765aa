package engine

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Rows that pass between tasks unaggregated are concatenated by key. A group holds the rows of one key in one batch, in
// task order (sources by id, topic and partition, then stages in pipeline and shard order) and then in the order of
// sending. It has one block per task:
//
//	block  source, topic (each its length, its bytes), partition (varint), length of the rows, rows
//	row    flags, side (uvarint), offset (varint), partition (as of a block; if flagPassed), event time (varint; if flagTimed),
//	       valueOrder.carried (its length, its bytes; if flagOrdered), the record's timestamp (varint; if flagStamped), value.Wire
const (
	flagTimed   = 1 << iota // the row has an event time
	flagRecord              // the event time comes from a source record, so the row can be late
	flagRead                // the partition and offset locate the row's source record
	flagPassed              // the row has a partition of its own, which overrides the block's
	flagOrdered             // the row has an order key or an origin
	flagStamped             // the row has the timestamp of its record
)

// outbox collects the rows that one task has for one exchange.
type outbox struct {
	index int // of the exchange
	parts int // the number of partitions, each of which is a shard; 0 to choose the shard by key, as for a state
	slots map[string]int
	keys  [][]byte
	rows  [][]byte
	block []byte

	keepsTimestamps bool // see forwardTimestamps

	bytes   int
	account spill.Account
}

// outboxOf returns the task's outbox for exchange e, and creates it on the first call. index is the position of e in
// the plan.
func outboxOf(b *builder, e *plan.Exchange, index, parts int) *outbox {
	if o, ok := b.memo[e]; ok {
		return o.(*outbox)
	}
	o := &outbox{index: index, parts: parts, slots: map[string]int{}}
	b.memo[e] = o
	b.begin = append(b.begin, o.reset)
	b.end = append(b.end, o.flush)
	return o
}

func (o *outbox) reset(rc *rec) {
	o.account = rc.tc.Space.Account()
	o.clear()
}

func (o *outbox) clear() {
	o.bytes = 0
	clear(o.slots)
	o.keys, o.rows = o.keys[:0], o.rows[:0]
}

// begin appends the header of a new row to the buffer of key, and returns that buffer. The caller appends the value and
// passes the result to end. If it does not call end, the row is discarded.
func (o *outbox) begin(rc *rec, key []byte, side int) (slot int, row []byte) {
	o.relieve(rc)
	slot, ok := o.slots[string(key)]
	if !ok {
		o.bytes += 2*len(key) + 128
		slot = len(o.keys)
		o.slots[string(key)] = slot
		if slot < cap(o.keys) { // reuse the buffers of the previous batch
			o.keys, o.rows = o.keys[:slot+1], o.rows[:slot+1]
		} else {
			o.keys = append(o.keys, nil)
			o.rows = append(o.rows, nil)
		}
		o.keys[slot] = append(o.keys[slot][:0], key...)
		o.rows[slot] = o.rows[slot][:0]
	}
	return slot, appendRowHeader(o.rows[slot], rc, side, o.keepsTimestamps)
}

// appendRowHeader appends the part of a row that precedes the current value.
func appendRowHeader(dst []byte, rc *rec, side int, keepsTimestamp bool) []byte {
	var flags byte
	if rc.time != txstate.NoTime {
		flags |= flagTimed
		if rc.canBeLate() {
			flags |= flagRecord
		}
	}
	if rc.order.carried != nil {
		flags |= flagOrdered
	}
	if keepsTimestamp && rc.timestamp() != 0 {
		flags |= flagStamped
	}
	offset := rc.offset
	if rc.r != nil {
		flags |= flagRead
	} else if rc.from != nil && rc.from.record {
		flags, offset = flags|flagRead|flagPassed, rc.from.offset
	}
	row := binary.AppendUvarint(append(dst, flags), uint64(side))
	row = binary.AppendVarint(row, offset)
	if flags&flagPassed != 0 {
		row = appendPartition(row, rc.from.part)
	}
	if flags&flagTimed != 0 {
		row = binary.AppendVarint(row, rc.time)
	}
	if flags&flagOrdered != 0 {
		row = enc.AppendBytes(row, rc.order.carried)
	}
	if flags&flagStamped != 0 {
		row = binary.AppendVarint(row, rc.timestamp())
	}
	return row
}

func (o *outbox) end(slot int, row []byte) {
	o.bytes += 2 * (len(row) - len(o.rows[slot]))
	o.rows[slot] = row
}

// relieve sends the rows early if memory is short.
func (o *outbox) relieve(rc *rec) {
	if o.account.Over(o.bytes) {
		o.flush(rc)
		o.slots = map[string]int{}
		o.keys = nil
		o.rows = nil
		o.bytes = 0
	}
}

func (o *outbox) flush(rc *rec) {
	o.account.Release()
	out := rc.tc.Out[o.index]
	p := rc.tc.Partition
	if len(o.keys) > 0 && out.Shards() < o.parts {
		rc.fail(batch.NewError(batch.Permanent, batch.CodeConfiguration, "exchange", fmt.Errorf("%d partitions in a store of %d shards", o.parts, out.Shards()), "use fewer partitions"))
		return
	}
	for slot, key := range o.keys {
		rows := o.rows[slot]
		if len(rows) == 0 {
			continue // none of the key's rows could be encoded
		}
		b := appendPartition(o.block[:0], p)
		o.block = append(binary.AppendUvarint(b, uint64(len(rows))), rows...)
		var err error
		if o.parts == 0 {
			err = out.Add(key, o.block)
		} else {
			err = out.AddAt(partOf(key), key, o.block)
		}
		if err != nil {
			rc.fail(tooLarge("exchange", err))
			return
		}
	}
}

// partKeys returns the keys of n partitions.
func partKeys(n int) [][]byte {
	keys := make([][]byte, n)
	for i := range keys {
		keys[i] = value.AppendKey(nil, value.IntOf(int64(i)))
	}
	return keys
}

func partOf(key []byte) int {
	v, _, err := value.DecodeKey(key)
	if err != nil {
		panic(err) // the key comes from partKeys, so it is valid
	}
	return int(v.Int())
}

func appendPartition(b []byte, p batch.Partition) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(p.Source))), p.Source...)
	b = append(binary.AppendUvarint(b, uint64(len(p.Topic))), p.Topic...)
	return binary.AppendVarint(b, int64(p.Number))
}

// rowsTask is the task after an exchange of rows. take applies the operator to each group.
type rowsTask struct {
	chains
	stage *plan.Exchange
	sides []side
	take  func(t *rowsTask, key []byte, rows []row) error
	begin func() // if not nil, Begin calls it
	group groupReader
	sent  int64 // rows emitted
}

func (t *rowsTask) Begin(tc *plan.TaskContext) error {
	tc.Careful = true // there is no source record here, so a panic is attributed to its step and key
	tc.Partition = batch.Partition{Source: t.stage.Name, Number: int32(tc.Shard)}
	t.sent = 0
	if t.begin != nil {
		t.begin()
	}
	return t.start(tc)
}

func (t *rowsTask) Row(key, group []byte) error {
	rows, err := t.group.read(t.sides, group)
	if err != nil {
		return batch.NewError(batch.Permanent, batch.CodeInternal, t.stage.Name, fmt.Errorf("key %s: %w", value.KeyText(key), err), "")
	}
	t.rc.key = key
	t.rc.offset = t.sent
	t.rc.time = txstate.NoTime
	t.rc.mayBeLate = false
	if err := t.take(t, key, rows); err != nil {
		return err
	}
	return t.rc.err
}

func (t *rowsTask) End() error { return t.finish() }

// beginResult describes the next result of the task.
func (t *rowsTask) beginResult(time int64, mayBeLate bool) {
	t.rc.offset = t.sent
	t.rc.time = time
	t.rc.mayBeLate = mayBeLate
	t.sent++
}

// emitTimed emits a result with the given event time.
func emitTimed[R any](t *rowsTask, v R, time int64, mayBeLate bool) {
	t.beginResult(time, mayBeLate)
	forward(&t.chains, v)
}

// passOn forwards a row from another task, with its origin.
func passOn[R any](t *rowsTask, v R, r *row) {
	t.rc.from, t.rc.wire = r.from, r.wire
	t.rc.order.inherited = r.order
	emitTimed(t, v, r.time, r.mayBeLate)
	t.rc.order.inherited = nil
	t.rc.from, t.rc.wire = nil, nil
}

// rowsStage returns the stream after a new exchange of rows.
func rowsStage[R any](p *Pipeline, kind, suffix string) (out Stream[R], e *plan.Exchange, index int) {
	out.n = newNode[R]("")
	out.flow, e, index = p.addRowsExchange(&out.n.stepName, kind, suffix)
	return out, e, index
}

// addRowsExchange names a step that begins with an exchange of rows, and returns the flow after it.
func (p *Pipeline) addRowsExchange(n *stepName, kind, suffix string) (out *flow, e *plan.Exchange, index int) {
	n.named(p, kind, suffix)
	e = plan.NewExchange(n.step, nil)
	n.stage = e
	index = len(p.exchanges)
	p.exchanges = append(p.exchanges, e)
	out = &flow{p: p, at: []*int{&e.Parallel}, trail: &trail{step: &n.step}}
	p.rowSteps = append(p.rowSteps, rowStep{e, out.trail})
	return out, e, index
}

// rowStep is an exchange of rows, and the lineage of its results.
type rowStep struct {
	exchange *plan.Exchange
	trail    *trail
}

// after records that s is an input of out. out inherits the sources of s, and has event times only if all of its inputs
// do.
func after(out, s *flow) {
	first := len(out.trail.from) == 0
	out.trail.from = append(out.trail.from, s.trail)
	out.timed = s.timed && (first || out.timed)
	for _, d := range s.sources {
		if !slices.Contains(out.sources, d) {
			out.sources = append(slices.Clip(out.sources), d)
		}
	}
}

// placer calls put with each key to which a boxed value is sent. put returns false if the value cannot be sent.
type placer func(rc *rec, box any, put func(key []byte) bool)

// sendRows sends the values of s to an exchange of rows.
func (s anyStream) sendRows(e *plan.Exchange, index, side, parts int, wire *value.AnyWire, place func(b *builder) placer) {
	s.p.noteSent(e, s.n.of.Type)
	s.sendBoxed(index, func(b *builder, variable any) func(*rec) {
		o, keys := outboxOf(b, e, index, parts), place(b)
		o.keepsTimestamps = slices.Contains(s.p.stamping.forwarders, &e.Parallel)
		current := wire.Bind(variable)
		var of *rec
		put := func(key []byte) bool {
			slot, row := o.begin(of, key, side)
			row, err := current.Append(row)
			if err != nil {
				of.bad(e.Name, err)
				return false
			}
			o.end(slot, row)
			of.tc.Keys.Row(index, key)
			return true
		}
		return func(rc *rec) {
			of = rc
			keys(rc, variable, put)
		}
	})
}

// byKey places values by their key.
func (g *group) byKey(b *builder) placer {
	key := g.newWriter(b)
	return func(rc *rec, box any, put func([]byte) bool) {
		if key.encode(rc, "group by", box) {
			put(key.encoded)
		}
	}
}
