package vecop

import (
	"github.com/tridentd/tridentd/internal/dataflow"
	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/internal/vec"
)

type flatMapStep struct {
	site
	list    *expr.Program
	next    *frame
	carried [][2]*vec.Column // the columns that are copied to the next frame: from, into
	typ     vec.Type         // of the element
	into    *vec.Column

	lists    vec.Column
	rows     []int32 // for each new row, the row that it comes from
	elements []int32 // and its index in lists.Elems
	all      []int32
}

func (t *task) newFlatMap(d *dataflow.FlatMap) *flatMapStep {
	s := &flatMapStep{site: t.site(d.Site), list: compiled(expr.Compile(d.List, d.Scope)), next: t.frame(d.Next)}
	s.typ, s.into = d.Next.Columns[d.Into].Type.Type, s.next.rows.Cols[d.Into]
	for i, c := range d.Next.Columns {
		if c.Origin == dataflow.FromParent && c.Used {
			s.carried = append(s.carried, [2]*vec.Column{s.f.rows.Cols[c.Parent], s.next.rows.Cols[i]})
		}
	}
	return s
}

func (s *flatMapStep) run(sel []int32) []int32 {
	sel = s.eval(s.list, sel, &s.lists)
	s.rows, s.elements = s.rows[:0], s.elements[:0]
	if s.lists.Type.Kind == vec.List {
		s.expand(sel)
	} else {
		s.expandAny(sel)
	}
	n := len(s.rows)
	s.next.rows.N = n
	s.next.records, s.next.offsets = s.next.records[:0], s.next.offsets[:0]
	for _, r := range s.rows {
		s.next.records = append(s.next.records, s.f.records[r])
		s.next.offsets = append(s.next.offsets, s.f.offsets[r])
	}
	for _, c := range s.carried {
		c[1].Gather(c[0], s.rows)
	}
	s.all = vec.Iota(s.all, n)
	return s.all
}

const nullList = "flat_map needs a list, this is null"

func (s *flatMapStep) expand(sel []int32) {
	for _, r := range sel {
		if s.lists.IsNull(int(r)) {
			s.reject(r, nullList)
			continue
		}
		span := s.lists.List[r]
		for k := range span.Len {
			s.rows = append(s.rows, r)
			s.elements = append(s.elements, span.Start+k)
		}
	}
	s.into.Gather(s.lists.Elems, s.elements)
}

// expandAny is expand for values whose type varies by row.
func (s *flatMapStep) expandAny(sel []int32) {
	s.into.Reset(s.typ, 0)
	for _, r := range sel {
		if s.lists.IsNull(int(r)) {
			s.reject(r, nullList)
			continue
		}
		v := s.lists.Value(int(r))
		if v.Kind() != value.List {
			s.reject(r, "flat_map needs a list, this is a "+v.Kind().String())
			continue
		}
		for _, e := range v.List() {
			s.rows = append(s.rows, r)
			s.into.AppendAny(e)
		}
	}
}
