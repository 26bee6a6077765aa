package vecop

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// This file holds count_distinct of append-only rows: see stages.Operator.FiltersDistinct.

// distinctValues collects the values that a task has for all count_distinct functions of an aggregate.
type distinctValues struct {
	c        *combiner
	bucketed bool // the values go to a aggregate.Seen; otherwise each is a bucket of its own
	// windows is nil unless the values go to a sliding.Distinct.
	windows *sliding.Windows
	// A key of seen is the number of a group in 4 bytes, an offset, and its bucket in the key encoding. For a
	// sliding.Distinct, the offset says how many windows after that of the group have the value too.
	seen keytable.Table
	sets []byte // a aggregate.FunctionSet for each key of seen
	size int    // of a set

	keys    []byte
	ends    []int
	numbers []int32
	entry   []byte
}

// distinctPositions returns the positions of the count_distinct functions among those of an aggregate.
func distinctPositions(a *rel.Aggregate) (positions []int) {
	for i, v := range a.Values {
		if v.Call().OncePerValue {
			positions = append(positions, i)
		}
	}
	return positions
}

// initDistinct connects the combiner's count_distinct accumulators to its distinctValues.
func (c *combiner) initDistinct() {
	positions := distinctPositions(c.to)
	c.distinct = distinctValues{c: c, bucketed: c.to.State != nil, size: aggregate.FunctionSetSize(len(positions))}
	if w := c.to.Windows.Fixed(); c.x.FiltersDistinct && sliding.CountsBySpans(w) {
		c.distinct.windows = new(sliding.Number(w))
		c.distinct.bucketed = false
	}
	for function, i := range positions {
		c.accums[i] = &distinctAcc{values: &c.distinct, function: function, arg: c.to.Values[i].Arg}
	}
}

func (d *distinctValues) reset() {
	d.seen.Reset()
	d.sets = d.sets[:0]
}

func (d *distinctValues) set(n int) aggregate.FunctionSet { return d.sets[n*d.size:][:d.size] }

func (d *distinctValues) add(function int, arg vec.Kind, c *vec.Column, sel, groups []int32) {
	keys := d.keys[:0]
	ends := d.ends[:0]
	numbers := d.numbers[:0]
	as := c.Type
	if arg == vec.Any { // other paths may have other types
		as = vec.Type{Kind: vec.Any}
	}
	// A row is selected once for each of its windows, in order. Some may be missing while rows are deferred.
	joinsWindows := d.windows != nil && d.c.memory.deferred == nil
	for k := 0; k < len(sel); k++ {
		i, first := sel[k], k
		for joinsWindows && k+1 < len(sel) && sel[k+1] == i {
			k++
		}
		if !c.IsNull(int(i)) {
			keys = binary.BigEndian.AppendUint32(keys, uint32(groups[first]))
			if arg == vec.Int && d.bucketed {
				bucket, offset := aggregate.SplitInt(c.Int[i])
				keys = value.AppendKeyInt(binary.BigEndian.AppendUint16(keys, offset), bucket)
			} else {
				keys = appendKeyAs(binary.BigEndian.AppendUint16(keys, uint16(k-first)), c, int(i), as)
			}
			ends = append(ends, len(keys))
		}
		if len(keys) >= keysAtOnce || k == len(sel)-1 {
			numbers = d.seen.NumberAll(numbers, keys, ends)
			keys, ends = keys[:0], ends[:0]
		}
	}
	d.sets = vec.Extend(d.sets, d.seen.Len()*d.size)
	for _, n := range numbers {
		d.set(int(n)).Add(function)
	}
	d.keys = keys
	d.ends = ends
	d.numbers = numbers
}

// distinctAcc passes the values of one function to distinctValues. Its own cell counts none of them.
type distinctAcc struct {
	values   *distinctValues
	function int // among those of values
	arg      vec.Kind
}

func (*distinctAcc) Reset()                          {}
func (*distinctAcc) Grow(int)                        {}
func (*distinctAcc) Append(dst []byte, _ int) []byte { return aggcell.AppendCount(dst, 0) }

func (a *distinctAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	a.values.add(a.function, a.arg, c, sel, groups)
	return 0, nil
}

// sendDistinct sends the task's distinct values to their exchange.
func (c *combiner) sendDistinct() error {
	d := &c.distinct
	if d.windows != nil {
		return c.sendOccurrences()
	}
	for n := range d.seen.Len() {
		seen := d.seen.Key(n)
		group := binary.BigEndian.Uint32(seen)
		offset := seen[4:][:aggregate.OffsetBytes]
		bucket := seen[4+aggregate.OffsetBytes:]
		d.keys = append(append(d.keys[:0], c.groups.Key(int(group))...), bucket...)
		d.entry = d.entry[:0]
		if d.bucketed {
			d.entry = append(d.entry, offset...)
		}
		d.entry = append(d.entry, d.set(n)...)
		if err := c.t.tc.Out[c.x.DistinctSlot()].Add(d.keys, d.entry); err != nil {
			return tooLarge(phrase.Stream(c.to.Stream), err)
		}
	}
	return nil
}

// sendOccurrences is sendDistinct for a sliding.Distinct.
func (c *combiner) sendOccurrences() error {
	d, out := &c.distinct, c.t.tc.Out[c.x.DistinctSlot()]
	for n := range d.seen.Len() {
		seen := d.seen.Key(n)
		span, group, err := c.windowsOf(int(binary.BigEndian.Uint32(seen)))
		if err != nil {
			return err
		}
		span.To += int64(binary.BigEndian.Uint16(seen[4:]))
		d.keys = append(append(d.keys[:0], group...), seen[4+aggregate.OffsetBytes:]...)
		for function := range 8 * d.size {
			if !d.set(n).Has(function) {
				continue
			}
			d.entry = sliding.AppendOccurrence(d.entry[:0], function, span)
			if err := out.Add(d.keys, d.entry); err != nil {
				return tooLarge(phrase.Stream(c.to.Stream), err)
			}
		}
	}
	return nil
}

// windowsOf returns the sliding windows of a group, and the rest of its key.
func (c *combiner) windowsOf(group int) (_ sliding.Span, rest []byte, _ error) {
	if c.slides != nil {
		return c.slides.CutSpan(c.groups.Key(group))
	}
	number, rest, err := c.distinct.windows.CutRowKey(c.groups.Key(group))
	return sliding.Span{From: number, To: number + 1}, rest, err
}

// countCells returns a function that appends the cells of a group without rows, but with a count for each count_distinct.
func countCells(a *rel.Aggregate) func(dst []byte, counts []int64) []byte {
	zeros := make([][]byte, len(a.Values)) // nil for a count_distinct
	for i, v := range a.Values {
		if !v.Call().OncePerValue {
			zeros[i] = stored.ZeroCells(a.Values[i : i+1])
		}
	}
	return func(dst []byte, counts []int64) []byte {
		for _, zero := range zeros {
			if zero != nil {
				dst = append(dst, zero...)
				continue
			}
			dst = aggcell.AppendCount(dst, counts[0])
			counts = counts[1:]
		}
		return dst
	}
}

// distinctExchange builds the exchange that lets each value pass once. results is that of the aggregate.
func (c compiler) distinctExchange(x *stages.Operator, a *rel.Aggregate, states stored.States, results *plan.Exchange) *plan.Exchange {
	appendCells := countCells(a)
	isOrdered := c.ordering.operators[x].TakesKeys()
	if sliding.CountsBySpans(states.Rows.Window) {
		d := sliding.Distinct{Schema: states.Auxiliary, Results: results.Rows(), Slot: x.Slot, AppendCells: appendCells, Ordered: isOrdered}
		return d.Exchange()
	}
	e := plan.NewExchange(plan.RoleSeen.Of(a.Name), aggregate.MergeFunctionSets)
	e.Helper = true
	keyColumns, positions := len(a.Key), distinctPositions(a)
	if a.State != nil {
		keyColumns = len(states.Rows.Key)
		op := aggregate.Seen{Functions: len(positions), Window: states.Rows.Window}
		aggregate.InstallSeen(e, states.Auxiliary, op, a.Windows).TimeSources = x.TimeSources
	}
	e.Next = func() plan.StageTask {
		return &distinctStage{
			to: x, keyColumns: keyColumns, appendCells: appendCells, counts: make([]int64, len(positions)), ordered: isOrdered,
		}
	}
	return e
}

// distinctStage counts the new values of each group, and sends the counts to the aggregate.
type distinctStage struct {
	to          *stages.Operator
	keyColumns  int                                     // of a group, with those of its window
	appendCells func(dst []byte, counts []int64) []byte // see countCells
	ordered     bool                                    // see plan.Exchange.Ordered
	send        func(key, delta []byte) error

	// Keys arrive in order, so the values of a group are adjacent.
	open   bool
	group  []byte
	counts []int64 // for each count_distinct
	cells  []byte
}

// Begin implements plan.StageTask.
func (s *distinctStage) Begin(tc *plan.TaskContext) error {
	out := tc.Out[s.to.Slot]
	s.open = false
	s.send = out.Add
	if s.ordered {
		afterRows := roworder.AppendTask(nil, tc.Stage, tc.Shard)
		s.send = func(key, delta []byte) error { return out.AddOrdered(key, afterRows, delta) }
	}
	return nil
}

// Row implements plan.StageTask.
func (s *distinctStage) Row(key, functions []byte) error {
	if !s.open || !bytes.HasPrefix(key, s.group) {
		if err := s.End(); err != nil {
			return err
		}
		if err := s.openGroup(key); err != nil {
			return err
		}
	}
	for function := range s.counts {
		if aggregate.FunctionSet(functions).Has(function) {
			s.counts[function]++
		}
	}
	return nil
}

func (s *distinctStage) openGroup(key []byte) (err error) {
	rest := key
	for range s.keyColumns {
		if _, rest, err = value.ViewKey(rest); err != nil {
			err = fmt.Errorf("key %s: %w", value.KeyText(key), err)
			return batch.NewError(batch.Permanent, batch.CodeInternal, s.to.Name, err, "")
		}
	}
	s.open = true
	s.group = append(s.group[:0], key[:len(key)-len(rest)]...)
	clear(s.counts)
	return nil
}

// End implements plan.StageTask. It sends the counts of the open group.
func (s *distinctStage) End() error {
	if !s.open {
		return nil
	}
	s.open = false
	s.cells = s.appendCells(s.cells[:0], s.counts)
	if err := s.send(s.group, s.cells); err != nil {
		return tooLarge(phrase.Stream(s.to.Stream), err)
	}
	return nil
}
