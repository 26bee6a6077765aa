package vecop

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// This file holds the aggregates that hide their open sliding windows. In their combiners, a group stands for all open
// windows of its rows, and its key begins with their span.

// withOpenSpan is withoutLate for such an aggregate.
func (s *combineStep) withOpenSpan(sel []int32) []int32 {
	kept := s.kept[:0]
	for _, i := range sel {
		record := s.f.records[i]
		at := s.times.Int[record]
		if at >= int64(s.c.mark) { // all its windows end later
			kept = append(kept, i)
			continue
		}
		span := s.c.slides.Of(at)
		if span.To <= s.c.firstOpen {
			s.tooLate(i, s.c.slides.Start(span.To-1))
			continue
		}
		if span.From < s.c.firstOpen && len(s.late.branches) == 0 {
			s.t.notePartlyLate(record, s.to.WindowLabel, s.c.mark, s.c.slides.Start(span.From), at)
		}
		kept = append(kept, i)
	}
	s.kept = kept
	return kept
}

// appendOpenSpan appends the span of the open windows of row i.
func (s *combineStep) appendOpenSpan(dst []byte, i int32) []byte {
	span := s.c.slides.Of(s.rowTime(i, s.c.batchTime))
	span.From = max(span.From, s.c.firstOpen)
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
