package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

// This file limits the output of steps that expand records. No limit depends on how records are grouped into blocks.

const (
	// maxRecordRows is how many bytes the rows that flat_map makes of one record may take in an operator. The rows share
	// the record's other fields, but the operator copies them for each row.
	maxRecordRows = 32 << 20
	// freeGrowth is how many times its own size a record may take in a sink before it counts towards outputGrowth.
	freeGrowth = 16
	// defaultMaxGrowth limits outputGrowth in a pipeline without a memory limit.
	defaultMaxGrowth = 512 << 20
)

// withinRowLimit rejects each record whose rows take more than maxRecordRows in the columns, and returns the other rows.
func (s *site) withinRowLimit(sel []int32, columns []*vec.Column) []int32 {
	if s.f == s.t.root || !exceedsRowLimit(sel, columns) {
		return sel
	}
	var kept []int32
	for len(sel) > 0 {
		n := 1
		for n < len(sel) && s.f.records[sel[n]] == s.f.records[sel[0]] {
			n++
		}
		if exceedsRowLimit(sel[:n], columns) {
			s.reject(sel[0], "the rows that flat_map makes of one record take more than 32 MiB in this step")
		} else {
			kept = append(kept, sel[:n]...)
		}
		sel = sel[n:]
	}
	return kept
}

// exceedsRowLimit reports whether the strings, lists and objects of the rows take more than maxRecordRows.
func exceedsRowLimit(sel []int32, columns []*vec.Column) bool {
	room := maxRecordRows
	for _, c := range columns {
		if c == nil {
			continue
		}
		switch c.Type.Kind {
		case vec.String, vec.Bytes:
			nulls := c.HasNulls()
			for _, i := range sel {
				if !nulls || !c.Null[i] {
					room -= len(c.Str[i])
				}
			}
		case vec.Any, vec.List:
			for k := 0; k < len(sel) && room >= 0; k++ {
				size, _ := value.Measure(c.Value(int(sel[k])), room+value.Size)
				room -= size - value.Size
			}
		default:
		}
	}
	return room < 0
}

// rowLimitStep applies maxRecordRows to the rows for a rel.Shuffler.
type rowLimitStep struct {
	site
	columns []*vec.Column
}

func newRowLimit(at site, d *stages.Step) *rowLimitStep {
	return &rowLimitStep{at, slices.Concat(at.f.columns(d.Input.Key), at.f.columns(d.Input.Order), at.f.carried(d.To, d.Input))}
}

func (s *rowLimitStep) run(sel []int32) []int32 { return s.withinRowLimit(sel, s.columns) }

// outputGrowth counts the bytes by which a task's records for sinks exceed freeGrowth. Sinks hold a whole batch in
// memory.
type outputGrowth struct {
	bytes   int64
	first   int64 // the offset of the first record that has counted
	several bool  // another record has counted too, so a smaller batch helps
}

// wrote notes that a record takes size bytes in a sink, and fails the batch if the output has grown too much.
func (s *writeStep) wrote(record int32, size int) {
	t, g := s.t, &s.t.growth
	if t.costs == nil || record < 0 {
		return
	}
	r := &t.records[record]
	// The size of an operator's row is not known here, so a small allowance keeps ordinary rows from counting.
	if size -= freeGrowth * max(len(r.Key)+len(r.Value), 256); size <= 0 {
		return
	}
	if g.bytes == 0 {
		g.first = r.Offset
	}
	g.bytes, g.several = g.bytes+int64(size), g.several || r.Offset != g.first
	limit := int64(defaultMaxGrowth)
	if t.catalog.MemoryLimit > 0 {
		limit = t.catalog.MemoryLimit / 4
	}
	if g.several && g.bytes > limit && t.unusable == nil {
		t.unusable = tooLarge(s.label, fmt.Errorf("the steps enlarge the batch's output by more than %d MiB", limit>>20))
	}
}
