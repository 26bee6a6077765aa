package index

import (
	"bytes"
	"iter"
)

// Span is a half-open range of rows, or of the values that they begin with. An empty To is no limit.
type Span struct{ From, To []byte }

// Has reports whether a row is in the span.
func (s Span) Has(row []byte) bool { return bytes.Compare(row, s.From) >= 0 && s.EndsAfter(row) }

// EndsAfter reports whether a row is before the end of the span.
func (s Span) EndsAfter(row []byte) bool { return len(s.To) == 0 || bytes.Compare(row, s.To) < 0 }

// IsEmpty reports whether no row can be in the span.
func (s Span) IsEmpty() bool { return !s.EndsAfter(s.From) }

// Intersect returns the rows that are in both spans.
func (s Span) Intersect(other Span) Span {
	if bytes.Compare(other.From, s.From) > 0 {
		s.From = other.From
	}
	if len(other.To) > 0 && s.EndsAfter(other.To) {
		s.To = other.To
	}
	return s
}

// Within is Scan over a span, which must not change meanwhile. Unlike a Scan that its caller ends, it does not step over
// the deleted rows that follow the span.
func (r *Rows) Within(span Span) iter.Seq2[[]byte, []byte] {
	return func(yield func(row, value []byte) bool) {
		s := r.start(nil, span.From)
		s.end = span.To
		for s.next() && yield(s.row, s.value) {
			s.key = append(s.key, 0)
		}
		r.release(s.key)
	}
}
