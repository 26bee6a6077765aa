package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// MaxFlatMapRows is how many rows one flat_map step may make of one record, including the rows that earlier steps made.
const MaxFlatMapRows = 1_000_000

const tooManyRows = "flat_map makes more than 1,000,000 rows of one record"

type flatMapStep struct {
	site
	list *scalar.Program
	next *frame
	typ  vec.Type // of the element
	into *vec.Column

	lists    vec.Column
	kept     []int32 // the rows that have elements
	rows     []int32 // for each new row, the row that it comes from
	elements []int32 // and its index in lists.Elems
	all      []int32
	entries  vec.Arena // the elements that are made of the members of objects
}

func newFlatMap(at site, u *rel.Unnest) *flatMapStep {
	next := newFrame(at.f)
	return &flatMapStep{site: at, list: at.f.compile(u.List), next: next, typ: u.Element.Type.Type, into: next.define(u.Element.ID)}
}

func (s *flatMapStep) run(sel []int32) []int32 {
	n := s.admit(s.eval(s.list, sel, &s.lists))
	s.t.tc.Meter.Expand(s.label, n)
	s.t.tc.Built += n * value.Size
	s.rows = slices.Grow(s.rows[:0], n)
	if s.lists.Type.Kind == vec.List {
		s.expand(n)
	} else {
		s.expandAny(n)
	}
	next := s.next
	next.rows.N = n
	next.records, next.offsets = slices.Grow(next.records[:0], n), slices.Grow(next.offsets[:0], n)
	for _, r := range s.rows {
		next.records = append(next.records, s.f.records[r])
		next.offsets = append(next.offsets, s.f.offsets[r])
	}
	for _, c := range next.inherited {
		c[1].Share(c[0], s.rows)
	}
	s.all = vec.Iota(s.all, n)
	return s.all
}

// admit sets kept and returns the number of new rows. It rejects a record that would get too many, with all its rows.
func (s *flatMapStep) admit(sel []int32) (total int) {
	s.kept = s.kept[:0]
	for len(sel) > 0 {
		record := s.f.records[sel[0]]
		first := len(s.kept)
		rows := 0
		for ; len(sel) > 0 && s.f.records[sel[0]] == record; sel = sel[1:] {
			if n := s.count(sel[0]); n > 0 {
				s.kept = append(s.kept, sel[0])
				rows += n
			}
		}
		if rows > MaxFlatMapRows {
			s.reject(s.kept[first], tooManyRows)
			s.kept, rows = s.kept[:first], 0
		}
		total += rows
	}
	return total
}

// count returns the number of elements of a row. Null has none.
func (s *flatMapStep) count(row int32) int {
	switch {
	case s.lists.IsNull(int(row)):
		return 0
	case s.lists.Type.Kind == vec.List:
		return int(s.lists.List[row].Len)
	}
	switch v := s.lists.Any[row]; v.Kind() {
	case value.List:
		return len(v.List())
	case value.Object:
		return len(v.Pairs()) / 2
	default:
		s.reject(row, fmt.Sprintf("flat_map needs a list or an object, this is %s", vec.Type{Kind: vec.KindOf(v)}.Article()))
		return 0
	}
}

func (s *flatMapStep) expand(n int) {
	s.elements = slices.Grow(s.elements[:0], n)
	for _, r := range s.kept {
		span := s.lists.List[r]
		for k := range span.Len {
			s.rows = append(s.rows, r)
			s.elements = append(s.elements, span.Start+k)
		}
	}
	s.into.Gather(s.lists.Elems, s.elements)
}

// expandAny is expand for values whose type varies by row. Each member of an object becomes {key, value}.
func (s *flatMapStep) expandAny(n int) {
	s.into.Reset(s.typ, n)
	s.entries.Reset()
	add := func(row int32, element value.Value) {
		s.into.Any[len(s.rows)] = element
		if element.IsNull() {
			s.into.SetNull(len(s.rows))
		}
		s.rows = append(s.rows, row)
	}
	for _, r := range s.kept {
		v := s.lists.Any[r]
		if v.Kind() == value.List {
			for _, e := range v.List() {
				add(r, e)
			}
			continue
		}
		for name, member := range v.Members() {
			pairs := append(s.entries.Values(4)[:0], value.StringOf("key"), value.StringOf(name), value.StringOf("value"), member)
			entry, _ := value.ObjectOf(pairs) // the two names differ
			add(r, entry)
		}
	}
}
