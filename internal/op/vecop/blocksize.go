package vecop

import (
	"math/bits"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

// blockMemory is how much memory the steps of a stage may need for one block. The limits of expressions and of flat_map
// apply to each record, so a block of records that each stay within them could still exhaust memory.
const blockMemory = 32 << 20

// recordCosts estimates the memory that a stage needs for a record of n bytes, at index bits.Len(n). It is pessimistic,
// which only makes blocks smaller. It is nil if the need is proportional to the input, which is bounded anyway.
type recordCosts []int

func newRecordCosts(s *stages.Stage) recordCosts {
	const proportional = 16
	costs, needed := make(recordCosts, 28), false
	for i := range costs {
		size := float64(int(1) << i)
		e := estimate{input: size, rows: 1, sizes: map[rel.ColumnID]float64{}}
		memory := e.steps(s.Steps)
		if s.Scan != nil && s.Scan.TimeExpr != nil {
			memory += s.Scan.TimeExpr.Cost(e.size).Memory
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
func expands(s *stages.Stage) bool { return newRecordCosts(s) != nil }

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
	input float64                  // the size of the record, which bounds that of each of its fields
	rows  float64                  // how many there are
	sizes map[rel.ColumnID]float64 // of the fields that steps have computed
}

func (e estimate) size(column rel.ColumnID) float64 {
	if size, ok := e.sizes[column]; ok {
		return size
	}
	return e.input
}

// steps returns the memory that the given steps and all after them need.
func (e estimate) steps(all []*stages.Step) (memory float64) {
	for _, s := range all {
		after := e
		for i, x := range s.Uses().Exprs {
			c := x.Cost(e.size)
			memory += min(e.rows*c.Memory, scalar.MaxMemory)
			switch n := s.Node.(type) {
			case *rel.Project:
				e.sizes[n.Into[i].ID] = c.Size
			case *rel.Unnest:
				after.rows, e.sizes[n.Element.ID] = min(e.rows*max(c.Size, 1), MaxFlatMapRows), c.Size
				memory += after.rows * 2 * value.Size
			default:
			}
		}
		memory += after.steps(s.Next)
	}
	return memory
}
