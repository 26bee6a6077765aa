package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

// This file limits the output of steps that expand records. No limit depends on how records are grouped into blocks.

// withinRowLimit rejects each record whose rows take too much memory in the columns, and returns the other rows.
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

// rowLimitStep applies withinRowLimit to the rows for a rel.Shuffler.
type rowLimitStep struct {
	site
	columns []*vec.Column
}

func newRowLimit(at site, d *stages.Step) *rowLimitStep {
	return &rowLimitStep{at, slices.Concat(at.f.columns(d.Input.Key), at.f.columns(d.Input.Order), at.f.carried(d.To, d.Input))}
}

func (s *rowLimitStep) run(sel []int32) []int32 { return s.withinRowLimit(sel, s.columns) }

// maxRecordRows is how many bytes the rows that flat_map makes of one record may take in an operator. The rows share
// the record's other fields, but the operator copies them for each row.
const maxRecordRows = 32 << 20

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
		case vec.Null, vec.Bool, vec.Int, vec.Float, vec.Decimal, vec.Time:
		}
	}
	return room < 0
}
