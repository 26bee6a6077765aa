package vecop

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// This file holds the aggregates that hide their open sliding windows. In their combiners, a group stands for all open
// windows of its rows, and its key begins with their span.

// withoutLateSpans is withoutLate for such an aggregate.
func (s *combineStep) withoutLateSpans(sel []int32) []int32 {
	kept := s.kept[:0]
	for _, i := range sel {
		at := s.times.Int[s.f.records[i]]
		if at >= int64(s.c.mark) { // all its windows end later
			kept = append(kept, i)
			continue
		}
		if span := s.c.slides.Of(at); span.From < s.c.firstOpen {
			s.tooLate(i, s.c.slides.Start(min(span.To, s.c.firstOpen)-1))
			continue
		}
		kept = append(kept, i)
	}
	s.kept = kept
	return kept
}

// appendSpan appends the span of the windows of row i.
func (s *combineStep) appendSpan(dst []byte, i int32) []byte {
	span := s.c.slides.Of(s.rowTime(i, s.c.batchTime))
	return s.c.slides.AppendSpan(dst, span)
}

// sendSpans is send for such an aggregate.
func (c *combiner) sendSpans() error {
	for n := range c.groups.Len() {
		c.cells = c.cells[:0]
		for _, a := range c.accums {
			c.cells = a.Append(c.cells, n)
		}
		if err := c.slides.Send(c.groups.Key(n), c.cells); err != nil {
			return tooLarge(phrase.Stream(c.to.Stream), err)
		}
	}
	return c.sendDistinct()
}
