package vecop

import (
	"math/bits"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

// BlockRows is the most rows that are processed at once: few enough for the columns to stay in the processor's cache.
// No result depends on it.
const BlockRows = 2048

// maxBlockMemory is how much memory the steps of a stage may need for one block. The limits of expressions and of
// flat_map apply to each record, so a block of records that each stay within them could still exhaust memory.
const maxBlockMemory = 32 << 20

// wideFactor is the weight with which a byte counts towards maxBlockMemory if it may be repeated in every row of a
// block, as after a join or a lookup. Sinks and operators copy it for each row, outside any account until the block
// ends.
const wideFactor = 16

// blockCosts estimates the memory that a stage needs for a record of n bytes, at index bits.Len(n). It is pessimistic,
// which only makes blocks smaller. It is nil if the need is proportional to the input, which is bounded anyway.
type blockCosts []int

// newBlockCosts returns the costs of a stage. widest has the size of the largest value of the columns that come from
// static tables, as far as that is known.
func newBlockCosts(s *stages.Stage, widest map[rel.ColumnID]int) blockCosts {
	const proportional = 16
	costs, needed := make(blockCosts, 28), false
	for i := range costs {
		size := float64(int(1) << i)
		e := estimate{input: size, rows: 1, sizes: map[rel.ColumnID]float64{}, elements: map[rel.ColumnID]bool{}, widest: widest}
		memory := e.steps(s.Steps)
		if s.Scan != nil && s.Scan.TimeExpr != nil {
			memory += s.Scan.TimeExpr.Cost(e.size).Memory
		}
		costs[i] = int(min(memory, maxBlockMemory))
		needed = needed || memory > max(proportional*size, maxBlockMemory/BlockRows)
	}
	if !needed {
		return nil
	}
	return costs
}

// stageCosts remembers the costs of the stages of a plan, which take longer to estimate than a task takes to build. It
// is safe for concurrent use.
type stageCosts struct{ known sync.Map }

// of returns the costs of a stage while no static table is known.
func (c *stageCosts) of(s *stages.Stage) blockCosts {
	costs, ok := c.known.Load(s)
	if !ok {
		costs, _ = c.known.LoadOrStore(s, newBlockCosts(s, nil))
	}
	return costs.(blockCosts)
}

// Of returns the cost of a record of the given size.
func (c blockCosts) Of(size int) int { return c[min(bits.Len(uint(size)), len(c)-1)] }

// Block returns how many of the first records make a block.
func (c blockCosts) Block(records []batch.Record) int {
	n := min(len(records), BlockRows)
	if c == nil {
		return n
	}
	memory := 0
	for i := range n {
		memory += c.Of(len(records[i].Key) + len(records[i].Value))
		if memory >= maxBlockMemory {
			return i + 1
		}
	}
	return n
}

// OfResult returns the cost of a row of the given size that an operator emits. Such a row has a cost even if c is nil,
// because the total size of an operator's results, unlike that of a batch's records, has no limit.
func (c blockCosts) OfResult(size int) int {
	if c == nil {
		return wideFactor * size
	}
	return max(wideFactor*size, c.Of(size))
}

// OfRow is OfResult for a row of values.
func (c blockCosts) OfRow(row []value.Value) int {
	size, _ := value.Measure(value.ListOf(row), maxBlockMemory)
	return c.OfResult(size)
}

// estimate describes the rows that one record has become at some step of a branch.
type estimate struct {
	input float64                  // the size of the record, which bounds that of each of its fields
	rows  float64                  // how many there are
	sizes map[rel.ColumnID]float64 // of the fields that steps have computed
	// elements are the columns in which each row has its own part of a list.
	elements map[rel.ColumnID]bool

	widest map[rel.ColumnID]int // see newBlockCosts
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
				memory, e.elements[n.Element.ID] = memory+after.rows*2*value.Size, true
			case *rel.TableLookup:
				for _, r := range n.Reads {
					width := float64(e.widest[r.ID])
					memory, e.sizes[r.ID] = memory+e.rows*width*wideFactor, max(width, e.input)
				}
			default:
			}
		}
		if _, writes := s.Node.(*rel.Write); e.rows > 1 && (writes || s.Input != nil) {
			memory += e.copies(s.Uses().Columns)
		}
		memory += after.steps(s.Next)
	}
	return memory
}

// copies returns the memory of a copy of some columns for each row. Before that, the rows of a record share them.
func (e estimate) copies(columns []rel.ColumnID) float64 {
	var record, computed float64
	for _, c := range columns {
		if size, ok := e.sizes[c]; !ok {
			record = e.input // all fields of the record together
		} else if !e.elements[c] {
			computed += size
		}
	}
	return e.rows * (record + computed)
}
