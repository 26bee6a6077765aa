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
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// This file holds count_distinct of append-only rows: see stages.Operator.FiltersDistinct.

// distinctValues collects the values that a task has for all count_distinct functions of an aggregate.
type distinctValues struct {
	t        *task
	bucketed bool // the values go to a aggregate.Seen; otherwise each is a bucket of its own
	// A key of seen is the number of a group in 4 bytes, an offset, and its bucket in the key encoding.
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
	c.distinct = distinctValues{t: c.t, bucketed: c.to.State != nil, size: aggregate.FunctionSetSize(len(positions))}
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
	for k, i := range sel {
		if !c.IsNull(int(i)) {
			keys = binary.BigEndian.AppendUint32(keys, uint32(groups[k]))
			if arg == vec.Int && d.bucketed {
				bucket, offset := aggregate.SplitInt(c.Int[i])
				keys = value.AppendKeyInt(binary.BigEndian.AppendUint16(keys, offset), bucket)
			} else {
				keys = appendKeyAs(binary.BigEndian.AppendUint16(keys, 0), c, int(i), as)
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
		if err := c.t.tc.Out[c.x.Slot-1].Add(d.keys, d.entry); err != nil {
			return tooLarge(phrase.Stream(c.to.Stream), err)
		}
	}
	return nil
}

// distinctExchange builds the exchange that lets each value pass once.
func (c compiler) distinctExchange(x *stages.Operator, a *rel.Aggregate, states stored.States) *plan.Exchange {
	e := plan.NewExchange(plan.RoleSeen.Of(a.Name), aggregate.MergeFunctionSets)
	e.Helper = true
	keyColumns, positions := len(a.Key), distinctPositions(a)
	if a.State != nil {
		keyColumns = len(states.Rows.Key)
		op := aggregate.Seen{Functions: len(positions), Window: states.Rows.Window}
		aggregate.InstallSeen(e, states.Auxiliary, op, a.Windows).TimeSources = x.TimeSources
	}
	zeros := make([][]byte, len(a.Values))
	for i := range a.Values {
		zeros[i] = stored.ZeroCells(a.Values[i : i+1])
	}
	e.Next = func() plan.StageTask {
		return &distinctStage{
			to: x, keyColumns: keyColumns, positions: positions, zeros: zeros, counts: make([]int64, len(zeros)),
			ordered: c.ordering.operators[x].TakesKeys(),
		}
	}
	return e
}

// distinctStage counts the new values of each group, and sends the counts to the aggregate.
type distinctStage struct {
	to         *stages.Operator
	keyColumns int      // of a group, with those of its window
	positions  []int    // see distinctPositions
	zeros      [][]byte // by function: the cell that adds nothing
	ordered    bool     // see plan.Exchange.Ordered
	send       func(key, delta []byte) error

	// Keys arrive in order, so the values of a group are adjacent.
	open   bool
	group  []byte
	counts []int64 // by function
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
	for function, i := range s.positions {
		if aggregate.FunctionSet(functions).Has(function) {
			s.counts[i]++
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
	s.open, s.cells = false, s.cells[:0]
	for i, n := range s.counts {
		if n > 0 {
			s.cells = aggcell.AppendCount(s.cells, n)
		} else {
			s.cells = append(s.cells, s.zeros[i]...)
		}
	}
	if err := s.send(s.group, s.cells); err != nil {
		return tooLarge(phrase.Stream(s.to.Stream), err)
	}
	return nil
}
