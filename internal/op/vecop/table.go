package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

type tableLookupStep struct {
	site
	lookup *rel.TableLookup
	key    *scalar.Program
	index  int           // of the table in the plan
	from   []int         // for each of lookup.Reads, its column in the table
	into   []*vec.Column // and in the frame

	table   *staticTable
	keys    vec.Column
	encoded []byte
	hits    []int32 // for each row of the frame, the matching row of the table, or -1
	kept    []int32
}

func newTableLookup(at site, d *rel.TableLookup) *tableLookupStep {
	s := &tableLookupStep{site: at, lookup: d, key: at.f.compile(d.Key), index: slices.Index(at.t.tables, d.Table)}
	for _, r := range d.Reads {
		s.from = append(s.from, slices.IndexFunc(d.Table.Columns, func(c rel.SourceColumn) bool { return c.ID == r.From }))
		s.into = append(s.into, at.f.define(r.ID))
	}
	return s
}

func (s *tableLookupStep) begin(tc *plan.TaskContext) {
	table, ok := tc.Statics[s.index].(*staticTable)
	if !ok {
		panic("vecop: the static table " + s.lookup.Table.Name + " was not built")
	}
	for i, from := range s.from {
		s.t.widen(s.lookup.Reads[i].ID, table.Widest[from])
	}
	s.table = table
	if table.Conflict != nil {
		s.t.unusable = table.Conflict
	}
}

func (s *tableLookupStep) run(sel []int32) []int32 {
	sel = s.eval(s.key, sel, &s.keys)
	s.hits = slices.Grow(s.hits[:0], s.f.rows.N)[:s.f.rows.N]
	for i := range s.hits {
		s.hits[i] = -1
	}
	as := s.table.Keys.Type
	for _, r := range sel {
		if s.keys.IsNull(int(r)) {
			continue // null equals nothing
		}
		s.encoded = appendKeyAs(s.encoded[:0], &s.keys, int(r), as)
		if n, ok := s.table.Find(s.encoded); ok {
			s.hits[r] = n
		}
	}
	sel = s.rejectMistyped(sel)
	s.checkMiss(sel)
	for i, from := range s.from {
		s.into[i].Gather(s.table.Columns[from], s.hits)
	}
	if !s.lookup.Inner {
		return sel
	}
	s.kept = s.kept[:0]
	for _, r := range sel {
		if s.hits[r] >= 0 {
			s.kept = append(s.kept, r)
		}
	}
	s.t.tc.Filtered += int64(len(sel) - len(s.kept))
	return s.kept
}
