package jsonscan

import (
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/names"
)

// otherCases finds the members whose names differ from a field's only in case, or have the same words. Each goes to a
// slot after those of the fields, because a better match may still follow.
type otherCases struct {
	index   *names.Index
	slotsOf [][2]int32 // by field: its slot for another case, and that for the same words; fields can share them
}

// ambiguous is the Kind of a slot that several members have matched. No scan returns it.
const ambiguous = Object + 1

// NewExactFirst is like New, but finds the fields by the rule of names.Match: one that an object lacks gets the member
// that differs from it only in case, or else the one with the same words. Several such members are an error. Nest cannot
// be called on the result.
func NewExactFirst(fields []string) *Scanner {
	s := New(fields)
	s.slots = make([]Span, 3*len(fields))
	s.spans = s.slots[:len(fields):len(fields)]
	c := &otherCases{index: names.NewIndex(fields)}
	for _, field := range fields {
		byCase := len(fields) + c.index.ByCase(field)
		byWords := 2*len(fields) + c.index.ByWords(field)
		c.slotsOf = append(c.slotsOf, [2]int32{int32(byCase), int32(byWords)})
	}
	s.cases = c
	return s
}

// findOtherCase returns the slot of a name that equals no field, or -1.
func (s *Scanner) findOtherCase(name []byte) int32 {
	field, isByWords := s.cases.index.Find(mem.Text(name))
	if field < 0 {
		return -1
	}
	s.hasOtherCases = true
	if isByWords {
		return s.cases.slotsOf[field][1]
	}
	return s.cases.slotsOf[field][0]
}

// takeOtherCases completes the scan of an object.
func (s *Scanner) takeOtherCases() error {
	for i, slots := range s.cases.slotsOf {
		for _, slot := range slots {
			if s.spans[i].Kind != Missing {
				break
			}
			other := &s.slots[slot]
			if other.Kind == ambiguous {
				message := "several fields differ from " + s.fields[i] + " only in case or in underscores; spell it as the data does"
				return &Error{Offset: other.Start, Msg: message}
			}
			s.spans[i] = *other
		}
	}
	return nil
}
