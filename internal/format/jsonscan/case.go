package jsonscan

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/names"
)

// otherCases finds the members whose names differ from a field's only in case. Each goes to a slot after those of the
// fields, because the exact name may still follow.
type otherCases struct {
	slotOf   []int32   // by field; fields that differ only in case share a slot
	byLength [][]int32 // the fields, by the length of their names
}

// ambiguous is the Kind of a slot that several members have matched. No scan returns it.
const ambiguous = Object + 1

// NewExactFirst is like New, but finds the fields by the rule of names.Match: one that an object lacks gets the member
// that differs from it only in case. Several such members are an error. Nest cannot be called on the result.
func NewExactFirst(fields []string) *Scanner {
	s := New(fields)
	s.slots = make([]Span, 2*len(fields))
	s.spans = s.slots[:len(fields):len(fields)]
	c := new(otherCases)
	for i, field := range fields {
		first := slices.IndexFunc(fields, func(other string) bool { return names.SameButCase(other, field) })
		c.slotOf = append(c.slotOf, int32(len(fields)+first))
		for len(c.byLength) <= len(field) {
			c.byLength = append(c.byLength, nil)
		}
		c.byLength[len(field)] = append(c.byLength[len(field)], int32(i))
	}
	s.cases = c
	return s
}

// findOtherCase returns the slot of a name that equals no field, or -1.
func (s *Scanner) findOtherCase(name []byte) int32 {
	if len(name) >= len(s.cases.byLength) {
		return -1
	}
	for _, i := range s.cases.byLength[len(name)] {
		if names.SameButCase(s.fields[i], mem.Text(name)) {
			s.hasOtherCases = true
			return s.cases.slotOf[i]
		}
	}
	return -1
}

// takeOtherCases completes the scan of an object.
func (s *Scanner) takeOtherCases() error {
	for i, slot := range s.cases.slotOf {
		if s.spans[i].Kind != Missing {
			continue
		}
		other := &s.slots[slot]
		if other.Kind == ambiguous {
			message := "several fields differ from " + s.fields[i] + " only in case; spell it as the data does"
			return &Error{Offset: other.Start, Msg: message}
		}
		s.spans[i] = *other
	}
	return nil
}
