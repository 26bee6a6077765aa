package sliding

import (
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Schema returns the schema of the state that holds the open windows of an aggregate, given that of its results.
func Schema(results state.Schema) state.Schema {
	return state.Schema{Name: plan.RoleSlides.Of(results.Name), Kind: "opaque", Key: groupOf(results)}
}

// groupOf returns the key columns of an aggregate, without those of its windows.
func groupOf(results state.Schema) []state.Column { return results.Key[len(results.Window.Columns()):] }

// NewExchange returns the exchange that holds the open windows of an aggregate. It must directly precede the exchange of
// the results, which has the index slot and the state results. The order of the rows must not select the results of any
// function.
func NewExchange(results *plan.State, slot int) *plan.Exchange {
	windows := Number(results.Schema.Window)
	own := &plan.State{Schema: Schema(results.Schema), Clock: results.Clock, TimeSources: results.TimeSources}
	e := plan.NewExchange(own.Schema.Name, nil)
	e.Kind = &plan.Process{State: own, NewOperator: func() plan.Operator { return newOperator(windows) }}
	e.Next = func() plan.StageTask { return &closingStage{windows: windows, slot: slot} }
	e.Helper = true
	return e
}

// The maps of a group, and the part of its index that has the waiting remainders.
const (
	pendingMap = iota
	remaindersMap

	waitingPart = 1
)

// operator computes the windows of each group in order, with a constant number of merges for each. It subtracts no row,
// so it serves minima, floats and sketches as it does counts. The method is that of van Herk, Gil and Werman.
//
// The windows are divided into blocks as long as the longest span, so the span of a row reaches the end of the block in
// which it begins. Up to there, its cells are part of a running result. The rest of the span, its remainder, covers the
// first windows of the next block. When that block begins, its remainders are accumulated from the longest to the
// shortest. A window is then the running result, merged with one of those.
type operator struct {
	plan.HoldsNothing // the exchange of the results stands for its open windows

	windows Windows
	c       *plan.KeyContext
	phase   int64 // where the group's blocks begin. It varies, so that the groups do not all accumulate in one batch

	next       int64       // the windows before this one have been emitted
	running    partial     // of the spans that have begun in the current block
	counts     partial     // the sum of the differences that have begun: see operator_counts.go
	pending    opstate.Map // the partial results of the spans that have not begun, by their start and end
	remainders opstate.Map // by the end of a remainder: the result of those of the current block that are at least as long

	differences []difference
	noCounts    partial // the cells of a difference that changes nothing

	sum, result   partial
	key, buf, val []byte
}

func newOperator(w Windows) *operator {
	o := &operator{windows: w}
	o.remainders.Spare = remaindersInValue
	return o
}

// remaindersInValue is how many remainders are stored in a group's value, which each batch with its rows rewrites.
const remaindersInValue = 8

// Key implements plan.Operator.
func (o *operator) Key(c *plan.KeyContext, group, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	if err := o.load(c, group, old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	for _, b := range deltas {
		d, err := readDelta(b)
		if err != nil {
			return nil, false, err
		}
		if err := o.add(d); err != nil {
			return nil, false, err
		}
	}
	if err := o.addDifferences(); err != nil {
		return nil, false, err
	}
	open, remains, err := o.emitBefore(o.windows.FirstOpen(c.Now))
	if err != nil || !remains {
		return nil, false, err
	}
	return o.save(o.windows.End(open)), true, nil
}

func (o *operator) load(c *plan.KeyContext, group, old []byte) error {
	v, err := readValue(old)
	o.c = c
	o.phase = int64(xxhash.Sum64(group) % uint64(o.windows.perRow()))
	o.next = v.next
	o.pending.Open(c.Index, pendingMap, v.pending)
	o.remainders.Open(c.Index, remaindersMap, v.remainders)
	o.running.set(v.running)
	o.counts.set(v.counts)
	o.differences = o.differences[:0]
	return err
}

func (o *operator) save(wake int64) []byte {
	o.val = enc.AppendVarint(o.val[:0], wake)
	o.val = enc.AppendVarint(o.val, o.next)
	o.val = enc.AppendBytes(o.val, o.running.cells)
	o.val = enc.AppendBytes(o.val, o.counts.cells)
	o.val = o.pending.AppendSaved(o.val)
	o.val = o.remainders.AppendSaved(o.val)
	return o.val
}

// storedValue has the fields of a group's value.
type storedValue struct {
	wake, next                           int64
	running, counts, pending, remainders []byte
}

func readValue(b []byte) (storedValue, error) {
	if b == nil {
		return storedValue{next: math.MinInt64}, nil
	}
	r := enc.NewReader(b)
	return storedValue{r.Varint(), r.Varint(), r.Bytes(), r.Bytes(), r.Bytes(), r.Bytes()}, r.Done()
}

// boundary returns the first window of a block that is not before the given one.
func (o *operator) boundary(number int64) int64 {
	n := o.windows.perRow()
	return number + ((o.phase-number)%n+n)%n
}

func (o *operator) add(d delta) error {
	s := d.span
	for ; s.From < min(s.To, o.next); s.From++ { // a source that was added has reopened this window
		if err := o.emit(s.From, d.cells); err != nil {
			return err
		}
	}
	switch {
	case s.IsEmpty():
		return nil
	case len(d.inverse) > 0:
		return o.noteCounts(s, d)
	case s.To >= o.boundary(s.From):
		return o.addPending(s, d.cells)
	}
	for number := s.From; number < s.To; number++ { // the row has missed its first windows
		if err := o.addPending(Span{number, number + 1}, d.cells); err != nil {
			return err
		}
	}
	return nil
}

// pendingKey returns a key of o.pending, which is valid until o.key is used again.
func (o *operator) pendingKey(s Span) []byte {
	o.key = opstate.AppendTime(opstate.AppendTime(o.key[:0], s.From), s.To)
	return o.key
}

// addPending adds cells to a span that either reaches the end of its block, or has a single window.
func (o *operator) addPending(s Span, cells []byte) error {
	key := o.pendingKey(s)
	known, _ := o.pending.Get(key)
	o.sum.set(known)
	if err := o.sum.add(cells); err != nil {
		return err
	}
	o.pending.Set(key, o.sum.cells)
	return nil
}

// emitBefore emits the windows with rows whose numbers are less than end. It returns the next one, if there is one.
func (o *operator) emitBefore(end int64) (next int64, remains bool, _ error) {
	for {
		next = o.next
		if o.running.isEmpty() && o.remainders.Empty() {
			first, ok := o.pending.Front()
			if !ok {
				return 0, false, nil
			}
			next = opstate.TimeOf(first.Key)
		}
		if next >= end {
			return next, true, nil
		}
		if err := o.close(next); err != nil {
			return 0, false, err
		}
		o.next = next + 1
	}
}

// close computes and emits the next window.
func (o *operator) close(number int64) error {
	boundary := o.boundary(number)
	o.result.set(nil)
	if err := o.begin(number, boundary); err != nil {
		return err
	}
	if number == boundary {
		if err := o.accumulate(boundary); err != nil {
			return err
		}
		o.running.set(nil)
	}
	if shortest, ok := o.remainders.Front(); ok {
		if err := o.result.add(shortest.Value); err != nil {
			return err
		}
		if opstate.TimeOf(shortest.Key) == number+1 {
			o.remainders.Delete(shortest.Key)
		}
	}
	if err := o.result.add(o.running.cells); err != nil || o.result.isEmpty() {
		return err
	}
	if err := o.result.add(o.counts.cells); err != nil {
		return err
	}
	return o.emit(number, o.result.cells)
}

// begin takes the pending spans that begin with a window.
func (o *operator) begin(number, boundary int64) error {
	for e, ok := o.pending.Front(); ok && opstate.TimeOf(e.Key) == number; e, ok = o.pending.Front() {
		end := opstate.TimeOf(e.Key[opstate.TimeSize:])
		into := &o.running
		if end == number {
			into = &o.counts
		} else if end < boundary {
			into = &o.result
		}
		if err := into.add(e.Value); err != nil {
			return err
		}
		if end > boundary {
			o.key = opstate.AppendTime(o.key[:0], boundary)
			o.key = opstate.AppendTime(o.key, ^end)
			o.key = opstate.AppendTime(o.key, number)
			o.c.Index.Part(waitingPart).Set(o.key, e.Value)
		}
		o.pending.Delete(e.Key)
	}
	return nil
}

// accumulate computes the remainders of the block that begins.
func (o *operator) accumulate(boundary int64) error {
	waiting := o.c.Index.Part(waitingPart)
	block := opstate.AppendTime(nil, boundary)
	o.sum.set(nil)
	for row, remainder := range waiting.Scan(block, block) {
		if err := o.sum.add(remainder); err != nil {
			return err
		}
		o.key = opstate.AppendTime(o.key[:0], ^opstate.TimeOf(row[opstate.TimeSize:]))
		o.remainders.Set(o.key, o.sum.cells)
		waiting.Delete(row)
	}
	return nil
}

// emit emits a row of the varint number of a window and its cells.
func (o *operator) emit(number int64, cells []byte) error {
	o.buf = append(enc.AppendVarint(o.buf[:0], number), cells...)
	return o.c.Emit(o.buf)
}

// Wake implements plan.Operator.
func (*operator) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// SetsTimers implements plan.Pageable.
func (*operator) SetsTimers() bool { return true }

// DescribeRetention implements plan.RetentionDescriber.
func (*operator) DescribeRetention() (waiting, output string) {
	return "partial results until their last window closes", ""
}

// closingStage sends what an operator emits to the exchange of the results.
type closingStage struct {
	windows Windows
	slot    int
	out     *plan.Deltas
	key     []byte
}

// Begin implements plan.StageTask.
func (s *closingStage) Begin(tc *plan.TaskContext) error {
	s.out = tc.Out[s.slot]
	return nil
}

// Row implements plan.StageTask.
func (s *closingStage) Row(group, row []byte) error {
	r := enc.NewReader(row)
	s.key = s.windows.AppendRowKey(s.key[:0], r.Varint(), group)
	return s.out.Add(s.key, r.Rest())
}

// End implements plan.StageTask.
func (*closingStage) End() error { return nil }
