package over

import (
	"cmp"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Timed computes an OVER window of an append-only stream in the order of event time. A row waits until the watermark
// has passed its time, and is then emitted once, as a Framed. Rows with the same time keep the order of their arrival,
// unless there is a Sorting. Only what later frames need is kept, and the cost of a row does not depend on the size of
// its frame.
//
// A row is its time, the arguments of all functions and its fields, in the row encoding. The sender rejects late rows.
// Unless the frame is cumulative, all aggregates must retract. Without a Sorting, an origin may precede a row: see
// AppendOrigin.
type Timed struct {
	values  frameValues
	sorting Sorting // may be zero

	head    timeOverHeader
	waiting opstate.Map // rows by time, by their values if there is a Sorting, and by arrival; see also originIn
	past    opstate.Map // the time and the arguments of emitted rows, by number

	key, entry, val, out, cells []byte
}

// timeOverHeader begins the value of a Timed. Emitted rows are numbered from 0.
type timeOverHeader struct {
	wake    int64
	latest  int64  // the latest time of any row
	arrived uint64 // the number of rows that have arrived
	emitted uint64
	first   uint64 // the accumulators hold the emitted rows from this one on
	oldest  uint64 // and the map of past rows from this one on
}

func readTimeOverHeader(r *enc.Reader) timeOverHeader {
	return timeOverHeader{r.Varint(), r.Varint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()}
}

func (h *timeOverHeader) append(dst []byte) []byte {
	dst = enc.AppendVarint(enc.AppendVarint(dst, h.wake), h.latest)
	for _, n := range [...]uint64{h.arrived, h.emitted, h.first, h.oldest} {
		dst = enc.AppendUvarint(dst, n)
	}
	return dst
}

// Key implements plan.Operator.
func (o *Timed) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if err = o.load(c, old); err == nil {
		err = o.receive(c)
	}
	if err == nil {
		err = o.release(c)
	}
	h := &o.head
	if err == nil && o.waiting.Empty() && o.sorting.ClosesKeys {
		return nil, false, accum.Failure(key, "over", o.dropPast())
	}
	if err == nil && o.waiting.Empty() && o.forgets() {
		// After this time, only a late row could have the key's last row in its frame.
		h.wake = opstate.Plus(opstate.Plus(h.latest, o.values.Range), 1)
		if h.wake <= c.Now {
			return nil, false, accum.Failure(key, "over", o.evict(math.MaxInt64))
		}
	}
	if err != nil {
		return nil, false, accum.Failure(key, "over", err)
	}
	return o.save(), true, nil
}

func (o *Timed) save() []byte {
	o.val = o.values.save(o.past.AppendSaved(o.waiting.AppendSaved(o.head.append(o.val[:0]))))
	return o.val
}

// forgets reports whether a key without recent rows needs no state.
func (o *Timed) forgets() bool { return o.values.Range > 0 && o.values.maxLag == 0 }

func (o *Timed) load(c *plan.KeyContext, old []byte) error {
	if old == nil {
		o.head = timeOverHeader{latest: math.MinInt64}
		o.waiting.Open(c.Index, 0, nil)
		o.past.Open(c.Index, 1, nil)
		return o.values.load(c.Index, nil)
	}
	r := enc.NewReader(old)
	o.head = readTimeOverHeader(r)
	o.waiting.Open(c.Index, 0, r.Bytes())
	o.past.Open(c.Index, 1, r.Bytes())
	return cmp.Or(o.values.load(c.Index, r), r.Done())
}

func (o *Timed) receive(c *plan.KeyContext) error {
	for change := range c.Changes.All() {
		first, row, origin, err := splitOrigin(change.Row)
		if err != nil {
			return err
		}
		at, sorts := first.Nanos(), o.sorting.Descending != nil
		if sorts {
			at = opstate.LastInstant(at, o.sorting.Closes)
		}
		o.key = opstate.AppendTime(o.key[:0], at)
		if sorts {
			o.key = opstate.ByValues(o.sorting.Descending).AppendSortKey(o.key, row)
		}
		o.key = append(enc.AppendUint64(o.key, o.head.arrived), origin...)
		o.waiting.Set(o.key, row)
		o.head.arrived++
		o.head.latest = max(o.head.latest, at)
	}
	return nil
}

// release emits the rows that the watermark has passed, and sets the timer for the next one.
func (o *Timed) release(c *plan.KeyContext) error {
	entered := o.head.emitted // the number of the next row to enter the frame
	for e, ok := o.waiting.Front(); ok; e, ok = o.waiting.Front() {
		at := opstate.TimeOf(e.Key)
		o.head.wake = opstate.Plus(at, 1)
		if o.head.wake > c.Now {
			return nil
		}
		if entered == o.head.emitted {
			for peer := range o.waiting.All() { // a range includes the later rows with the same time
				if opstate.TimeOf(peer.Key) != at {
					break
				}
				if err := o.enter(at, peer.Value, entered); err != nil {
					return err
				}
				entered++
				if o.values.Range == 0 {
					break
				}
			}
		}
		o.waiting.Delete(e.Key)
		if err := o.emit(c, at, e.Value, o.originIn(e.Key)); err != nil {
			return err
		}
	}
	o.head.wake = math.MaxInt64
	return nil
}

// numberKey returns the key of an emitted row in o.past. It is valid until the next call.
func (o *Timed) numberKey(n uint64) []byte {
	o.key = enc.AppendUint64(o.key[:0], n)
	return o.key
}

// enter adds a row to the frame.
func (o *Timed) enter(at int64, row []byte, number uint64) error {
	args, err := skipValues(row, max(len(o.sorting.Descending), 1))
	if err != nil {
		return err
	}
	fields, err := skipValues(args, o.values.args)
	if err != nil {
		return err
	}
	o.entry = append(opstate.AppendTime(o.entry[:0], at), args[:len(args)-len(fields)]...)
	o.past.Set(o.numberKey(number), o.entry)
	return o.values.add(args, value.IntOf(int64(number)), false)
}

// emit emits the next row, which has entered the frame.
func (o *Timed) emit(c *plan.KeyContext, at int64, row, origin []byte) (err error) {
	h := &o.head
	h.emitted++
	if err := o.evict(at); err != nil {
		return err
	}
	if at < c.Cutoff { // its frame is incomplete
		return nil
	}
	o.cells, err = o.values.appendCells(o.cells[:0], func(n int64) []byte {
		if b, ok := o.past.Get(o.numberKey(h.emitted - 1 - uint64(n))); ok { // a negative number wraps around
			return b[opstate.TimeSize:]
		}
		return nil
	})
	if err != nil {
		return err
	}
	o.out = (&Framed{Number: h.emitted, Row: row, Origin: origin, Cells: o.cells}).append(o.out[:0])
	return c.Emit(o.out)
}

// evict takes the rows out of the accumulators that are not in the frame of the last emitted row, whose time is at. It
// drops those that lag does not need either.
func (o *Timed) evict(at int64) error {
	h, v := &o.head, &o.values
	if v.Cumulative() {
		h.first = h.emitted
	}
	for ; h.first < h.emitted; h.first++ {
		b, ok := o.past.Get(o.numberKey(h.first))
		if !ok {
			return index.ErrNotInserted
		}
		if v.Rows > 0 && h.emitted-h.first <= uint64(v.Rows) || v.Range > 0 && opstate.Plus(opstate.TimeOf(b), v.Range) >= at {
			break
		}
		if err := v.add(b[opstate.TimeSize:], value.IntOf(int64(h.first)), true); err != nil {
			return err
		}
	}
	for ; h.oldest < h.first && (v.maxLag == 0 || h.oldest+uint64(v.maxLag)+1 < h.emitted); h.oldest++ {
		o.past.Delete(o.numberKey(h.oldest))
	}
	return nil
}

// dropPast removes all emitted rows from the accumulators and from the index.
func (o *Timed) dropPast() error {
	for n := o.head.oldest; n < o.head.emitted; n++ {
		b, ok := o.past.Get(o.numberKey(n))
		if !ok {
			return index.ErrNotInserted
		}
		if n >= o.head.first {
			if err := o.values.add(b[opstate.TimeSize:], value.IntOf(int64(n)), true); err != nil {
				return err
			}
		}
		o.past.Delete(o.numberKey(n))
	}
	return nil
}

// Wake implements plan.Operator.
func (*Timed) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// SetsTimers implements plan.Pageable.
func (*Timed) SetsTimers() bool { return true }

// Holds implements plan.Holding.
func (o *Timed) Holds(own *plan.State) (plan.Holder, bool) {
	return own.ClockHolder(o.WaitsWith()), true
}

// WaitsWith implements plan.Waiting.
func (*Timed) WaitsWith() string { return "row" }

// Waits implements plan.Waiting.
func (*Timed) Waits(val []byte) (count, until int64, err error) {
	r := enc.NewReader(val)
	h := readTimeOverHeader(r)
	if h.arrived == h.emitted {
		return 0, math.MinInt64, r.Err()
	}
	return int64(h.arrived - h.emitted), opstate.Plus(h.latest, 1), r.Err()
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *Timed) DescribeRetention() (waiting, output string) {
	if o.sorting.ClosesKeys {
		return "until its window closes", ""
	}
	if o.forgets() {
		return "each row until the watermark is " + plan.Duration(time.Duration(o.values.Range)) + " past it", ""
	}
	return "each row until the watermark has passed it; the last frame of each key indefinitely", ""
}

// Grows implements plan.Growing.
func (o *Timed) Grows(keyed bool) string {
	if o.values.Cumulative() {
		return accum.Growth(o.values.Functions, keyed)
	}
	return plan.GrowsWithKeys(keyed && !o.forgets() && !o.sorting.ClosesKeys)
}
