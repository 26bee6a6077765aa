package vecop

import (
	"encoding/binary"
	"fmt"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/changelog"
	"github.com/tridentd/tridentd/internal/dataflow"
	"github.com/tridentd/tridentd/internal/keytable"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/internal/vec"
)

// This file holds count_distinct in windows and batches: see dataflow.Aggregate.FiltersDistinct.

// distinctAcc collects the distinct values of each group in a task. Its own cell counts none of them.
type distinctAcc struct {
	t    *task
	seen keytable.Table // the number of a group in 4 bytes, followed by a value in the key encoding
	key  []byte
}

func (a *distinctAcc) reset()                        { a.seen.Reset() }
func (*distinctAcc) grow(int)                        {}
func (*distinctAcc) append(dst []byte, _ int) []byte { return agg.AppendCount(dst, 0) }

func (a *distinctAcc) add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if !c.IsNull(int(i)) {
			a.key = a.t.appendKeyAs(binary.BigEndian.AppendUint32(a.key[:0], uint32(groups[k])), c, int(i), c.Type)
			a.seen.Number(a.key)
		}
	}
	return 0, nil
}

// occurs is the delta of a value. It is not empty, because an exchange without a state forwards no empty deltas.
var occurs = []byte{1}

// sendDistinct sends the task's distinct values, as keys of changelog.Seen.
func (c *combiner) sendDistinct() error {
	for i, acc := range c.accums {
		a, ok := acc.(*distinctAcc)
		for n := 0; ok && n < a.seen.Len(); n++ {
			seen := a.seen.Key(n)
			a.key = append(a.key[:0], c.groups.Key(int(binary.BigEndian.Uint32(seen)))...)
			a.key = append(value.AppendKeyInt(a.key, int64(i)), seen[4:]...)
			if err := c.t.tc.Out[c.to.Slot-1].Add(a.key, occurs); err != nil {
				return tooLarge("aggregate of stream "+c.to.Stream, err)
			}
		}
	}
	return nil
}

// distinctExchange builds the exchange that lets each value pass once.
func distinctExchange(a *dataflow.Aggregate) *plan.Exchange {
	e := plan.NewExchange(a.Name+plan.SeenSuffix, nil)
	keyColumns := len(a.Key)
	if s := a.State; s != nil {
		keyColumns = len(s.Schema.Key)
		e.State = &plan.State{Schema: s.Auxiliary, TimeSources: s.TimeSources}
		if !a.Windows.ByEventTime() {
			e.State.Clock = plan.ClockBatch
		}
		e.Operator = func() plan.Operator { return &changelog.Seen{Window: s.Schema.Window} }
	}
	ones := make([][]byte, len(a.Values))
	for i, v := range a.Values {
		if v.CountsDistinct() {
			ones[i] = append(agg.AppendCount(zeroCells(a.Values[:i]), 1), zeroCells(a.Values[i+1:])...)
		}
	}
	e.Next = func() plan.StageTask { return &distinctStage{to: a, keyColumns: keyColumns, ones: ones} }
	return e
}

// distinctStage adds one to the count of each value that is new.
type distinctStage struct {
	to         *dataflow.Aggregate
	keyColumns int      // of a group, with those of its window
	ones       [][]byte // by function: the delta that adds one to it, and nothing to the others
	out        *plan.Deltas
}

// Begin implements plan.StageTask.
func (s *distinctStage) Begin(tc *plan.TaskContext) error {
	s.out = tc.Out[s.to.Slot]
	return nil
}

// Row implements plan.StageTask.
func (s *distinctStage) Row(key, _ []byte) (err error) {
	var function value.Value
	group, rest := key, key
	for range s.keyColumns + 1 {
		group = key[:len(key)-len(rest)]
		if function, rest, err = value.DecodeKey(rest); err != nil {
			err = fmt.Errorf("key %s: %w", value.KeyText(key), err)
			return batch.NewError(batch.Permanent, batch.CodeInternal, s.to.Name, err, "")
		}
	}
	if err := s.out.Add(group, s.ones[function.Int()]); err != nil {
		return tooLarge("aggregate of stream "+s.to.Stream, err)
	}
	return nil
}

// End implements plan.StageTask.
func (*distinctStage) End() error { return nil }
