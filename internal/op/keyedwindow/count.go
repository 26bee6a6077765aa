package keyedwindow

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Count is the operator of count windows: window k of a key holds N rows, starting with row number k*Every. Rows are
// numbered in ledger order: by batch, then by source, partition and offset. A window closes in the batch that brings
// its last row. A delta is the cells of one row.
type Count struct {
	Aggregate `edit:"-"`
	N, Every  int64 // 0 < Every <= N
	// Trailing makes the windows end at the multiples of Every instead. The first ones then have negative starts, which
	// their rows show as 0.
	Trailing  bool
	Retention int64     `edit:"usable"` // nanoseconds of batch time for which the rows of a closed window are kept
	Emit      plan.Emit `edit:"-"`

	seen   int64
	open   []counted
	before []counted // the open windows before a value that may be rejected
	closed []run
	chunks chunker
	wasN   int64 // the N with which rows that refer to chunks were written; 0 if there are none
	val    []byte
	key    []byte
	row    []byte
}

// counted is an open window.
type counted struct {
	start   int64
	content // its value
	changed bool
}

// run is windows that closed at about the same time: those that begin at from, from+Every, … before to.
type run struct{ from, to, until int64 }

// grains is the resolution of retention. A closed window is kept up to 1/grains longer, so that a key's windows share
// few expiry times.
const grains = 32

// Key implements plan.Operator.
func (o *Count) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) ([]byte, bool, error) {
	o.chunks = chunker{c: c, key: key}
	if err := o.load(old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	if err := o.detach(c, key); err != nil {
		return nil, false, err
	}
	o.followRetention(c.Now)
	for _, d := range deltas {
		var err error
		if o.Custom != nil {
			err = o.addCustom(c, d)
		} else {
			err = o.add(d)
		}
		if err != nil {
			return nil, false, err
		}
		for len(o.open) > 0 && o.open[0].start+o.N <= o.seen { // more than one only where N has been changed
			if err := o.close(c, key, &o.open[0]); err != nil {
				return nil, false, err
			}
			o.open = o.open[1:]
		}
	}
	for i := range o.open {
		w := &o.open[i]
		if !w.changed {
			continue
		}
		if err := o.put(c, key, w, false); err != nil {
			return nil, false, err
		}
	}
	n := 0
	for ; n < len(o.closed) && o.closed[n].until <= c.Now; n++ {
		for start := o.closed[n].from; start < o.closed[n].to; start += o.Every {
			o.key = countKey(o.key[:0], start, start+o.N, key)
			c.Output.Delete(o.key)
		}
	}
	o.closed = o.closed[n:]
	o.val = o.store(o.val[:0])
	return o.val, o.seen > 0, nil // also without windows: the numbering continues
}

// FirstStart returns the row number at which the first count window of a key starts. It is negative for trailing windows.
func FirstStart(size, every int64, trailing bool) int64 {
	if trailing {
		return every - size
	}
	return 0
}

// add adds the cells of one row to all its windows.
func (o *Count) add(cells []byte) (err error) {
	first := FirstStart(o.N, o.Every, o.Trailing)
	for start := first; o.seen == 0 && start < 0; start += o.Every {
		o.open = append(o.open, counted{start: start})
	}
	if (o.seen-first)%o.Every == 0 {
		o.open = append(o.open, counted{start: o.seen})
	}
	o.seen++
	for i := range o.open {
		w := &o.open[i]
		w.changed = true
		if o.Lists {
			w.add(cells)
		} else if w.cells, err = o.Update(nil, w.cells, cells); err != nil {
			return err
		}
	}
	return nil
}

// detach makes the rows that were written with another N whole. Their keys end elsewhere, so nothing replaces them
// before their chunks are deleted.
func (o *Count) detach(c *plan.KeyContext, key []byte) error {
	if o.wasN == o.N {
		return nil
	}
	for i := range o.open {
		if w := &o.open[i]; len(w.chunks) > 0 {
			if err := o.chunks.arrange(&o.Aggregate, &w.content, true); err != nil {
				return err
			}
			o.key = countKey(o.key[:0], w.start, w.start+o.wasN, key)
			c.Output.Put(o.key, w.cells)
		}
	}
	return nil
}

// put writes the row of a window that has changed, and emits the update.
func (o *Count) put(c *plan.KeyContext, key []byte, w *counted, closes bool) error {
	if err := o.chunks.arrange(&o.Aggregate, &w.content, closes); err != nil {
		return err
	}
	o.key = countKey(o.key[:0], w.start, w.start+o.N, key)
	row, err := o.chunks.put(o.key, &w.content)
	if err != nil {
		return err
	}
	return o.send(c, Update, plan.EmitUpdates, w.start, row)
}

// close emits a window that is full.
func (o *Count) close(c *plan.KeyContext, key []byte, w *counted) error {
	if err := o.put(c, key, w, true); err != nil {
		return err
	}
	if err := o.send(c, Final, plan.EmitCloses, w.start, w.cells); err != nil {
		return err
	}
	until := o.dropTime(c.Now)
	if n := len(o.closed); n > 0 && o.closed[n-1].until == until && o.closed[n-1].to == w.start {
		o.closed[n-1].to = w.start + o.Every
		return nil
	}
	o.closed = append(o.closed, run{w.start, w.start + o.Every, until})
	return nil
}

// dropTime returns when the rows of a window that closes now are dropped.
func (o *Count) dropTime(now int64) int64 {
	grain := max(o.Retention/grains, 1)
	until := opstate.Plus(now, o.Retention)
	if rest := until % grain; rest > 0 {
		return opstate.Plus(until, grain-rest)
	}
	return until
}

// followRetention gives the closed windows new drop times if their retention has become unlimited, or limited.
func (o *Count) followRetention(now int64) {
	until := o.dropTime(now)
	for i := range o.closed {
		if (o.closed[i].until == math.MaxInt64) != (until == math.MaxInt64) {
			o.closed[i].until = until
		}
	}
}

func (o *Count) send(c *plan.KeyContext, kind RowKind, why plan.Emit, start int64, cells []byte) error {
	if o.Emit&why == 0 {
		return nil
	}
	o.row = AppendRow(o.row[:0], Row{Kind: kind, Start: max(start, 0), End: start + o.N, Cells: cells})
	return c.Emit(o.row)
}

// Wake implements plan.Operator.
func (o *Count) Wake(val []byte) int64 {
	r := enc.NewReader(val)
	r.Varint()
	for range r.Count(1) {
		r.Varint()
		r.Bytes()
	}
	if r.Count(1) == 0 {
		return plan.NoWake
	}
	r.Varint()
	r.Varint()
	return opstate.WakeAt(r.Varint())
}

func (o *Count) store(dst []byte) []byte {
	dst = binary.AppendVarint(dst, o.seen)
	dst = binary.AppendUvarint(dst, uint64(len(o.open)))
	for i := range o.open {
		dst = binary.AppendVarint(dst, o.open[i].start)
		dst = enc.AppendBytes(dst, o.chunks.encode(&o.open[i].content))
	}
	dst = binary.AppendUvarint(dst, uint64(len(o.closed)))
	for _, r := range o.closed {
		dst = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(dst, r.from), r.to), r.until)
	}
	if slices.ContainsFunc(o.open, func(w counted) bool { return len(w.chunks) > 0 }) {
		dst = binary.AppendVarint(dst, o.N)
	}
	return dst
}

func (o *Count) load(b []byte) error {
	o.seen = 0
	o.open = nil
	o.closed = nil
	o.wasN = 0
	if b == nil {
		return nil
	}
	r := enc.NewReader(b)
	o.seen = r.Varint()
	for range r.Count(1) {
		start := r.Varint()
		v, err := o.chunks.load(&o.Aggregate, slices.Clip(r.Bytes()))
		if err != nil {
			return err
		}
		o.open = append(o.open, counted{start: start, content: v})
	}
	for range r.Count(1) {
		o.closed = append(o.closed, run{r.Varint(), r.Varint(), r.Varint()})
	}
	if o.chunks.lastID > 0 {
		o.wasN = r.Varint()
	}
	return r.Done()
}

// Grows implements plan.Growing. The number of rows that a key has had is never dropped.
func (*Count) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }

// Nesting implements plan.Nesting.
func (*Count) Nesting() {}

// KeyOfOutput implements plan.Rekeying.
func (*Count) KeyOfOutput(key []byte) []byte { return afterBounds(key) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *Count) DescribeRetention() (waiting, output string) {
	return "until a window is full; each key's count of values indefinitely", plan.KeptFor(time.Duration(o.Retention), "of batch time after the window is full")
}

// Holds implements plan.Holding.
func (o *Count) Holds(*plan.State) (plan.Holder, bool) {
	timing := fmt.Sprintf("count %d, every %d", o.N, o.Every)
	if o.Trailing {
		timing += ", trailing"
	}
	return plan.Holder{Item: "open count window", Timing: timing, IsSensitive: true, IsUntimed: true}, o.Emit.OnlyClosed()
}
