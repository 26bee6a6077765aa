package vecop

import (
	"maps"
	"math/bits"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
)

// blockMemory is how much memory the steps of a stage may need for one block. The limits of expressions and of flat_map
// apply to each record, so a block of records that each stay within them could still exhaust memory.
const blockMemory = 32 << 20

// recordCosts estimates the memory that a stage needs for a record of n bytes, at index bits.Len(n). It is pessimistic,
// which only makes blocks smaller. It is nil if the need is proportional to the input, which is bounded anyway.
type recordCosts []int

func newRecordCosts(s *dataflow.Stage) recordCosts {
	const proportional = 16
	costs, needed := make(recordCosts, 28), false
	for i := range costs {
		size := float64(int(1) << i)
		e := estimate{input: size, rows: 1, sizes: map[string]float64{}}
		memory := e.branches(s.Branches)
		if s.Source != nil && s.Source.Time != nil {
			memory += e.step(s.Source.Time)
		}
		costs[i] = int(min(memory, blockMemory))
		needed = needed || memory > max(proportional*size, blockMemory/BlockRows)
	}
	if !needed {
		return nil
	}
	return costs
}

// expands reports whether a stage can make much more of a record than it is, and so can meet the limits.
func expands(s *dataflow.Stage) bool { return newRecordCosts(s) != nil }

func (c recordCosts) of(size int) int { return c[min(bits.Len(uint(size)), len(c)-1)] }

// block returns how many of the first records make a block.
func (c recordCosts) block(records []batch.Record) int {
	n := min(len(records), BlockRows)
	if c == nil {
		return n
	}
	memory := 0
	for i := range n {
		if memory += c.of(len(records[i].Key) + len(records[i].Value)); memory >= blockMemory {
			return i + 1
		}
	}
	return n
}

// ofRow returns the cost of a row that an operator emits.
func (c recordCosts) ofRow(row []value.Value) int {
	if c == nil {
		return 0
	}
	size, _ := value.Measure(value.ListOf(row), blockMemory)
	return c.of(size)
}

// estimate describes the rows that one record has become at some step of a branch.
type estimate struct {
	input float64            // the size of the record, which bounds that of each of its fields
	rows  float64            // how many there are
	sizes map[string]float64 // of the fields that steps have computed
}

func (e estimate) size(field string) float64 {
	for i := range len(field) + 1 {
		if i == len(field) || field[i] == '.' {
			if size, ok := e.sizes[field[:i]]; ok {
				return size
			}
		}
	}
	return e.input
}

// branches returns the memory that the steps of all branches need.
func (e estimate) branches(all []dataflow.Branch) (memory float64) {
	for _, b := range all {
		own := e
		own.sizes = maps.Clone(e.sizes)
		for _, s := range b {
			memory += own.step(s)
		}
	}
	return memory
}

// step returns the memory that a step needs, and advances e to the rows after it.
func (e *estimate) step(s dataflow.Step) (memory float64) {
	eval := func(exprs ...*expr.Expr) (sizes []float64) {
		for _, x := range exprs {
			if x != nil {
				c := x.Cost(e.size)
				memory, sizes = memory+min(e.rows*c.Memory, expr.MaxMemory), append(sizes, c.Size)
			}
		}
		return sizes
	}
	switch s := s.(type) {
	case *dataflow.Filter:
		eval(s.Condition)
	case *dataflow.Set:
		for i, size := range eval(s.Exprs...) {
			e.sizes[s.Frame.Columns[s.Into[i]].Name] = size
		}
	case *dataflow.FlatMap:
		size := eval(s.List)[0]
		e.rows, e.sizes[s.Next.Columns[s.Into].Name] = min(e.rows*max(size, 1), MaxFlatMapRows), size
		memory += e.rows * 2 * value.Size
	case *dataflow.TableLookup:
		eval(s.Key)
	case *dataflow.Fork:
		memory = e.branches(s.Branches)
	case *dataflow.Combine:
		for _, v := range s.To.Values {
			eval(v.Call.Args...)
		}
		memory += e.branches(s.Late)
	case *dataflow.Upsert:
		eval(s.To.KeyExprs...)
		eval(s.To.Remove)
	case *dataflow.Send:
		memory = e.branches(s.Late)
	case *dataflow.Write:
		if eval(s.Key, s.Remove); s.Envelope != nil {
			eval(s.Envelope.Topic, s.Envelope.Timestamp)
			for _, h := range s.Envelope.Headers {
				eval(h.Value)
			}
		}
	default:
	}
	return memory
}
