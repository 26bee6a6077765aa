package join

import (
	"iter"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
)

// This file holds how an Unbounded finds the rows that can match, without reading the others of their key.

// Range has, for each side, how the Low of its rows must compare with the High of the other side's: see Ends. One limit
// is an inequality. Two say that a point lies in an interval, or that two intervals overlap.
type Range [2]Limit

// Limit is a comparison of a Range.
type Limit byte

// The limits.
const (
	Unlimited Limit = iota
	Less
	LessOrEqual
)

// region selects rows by their ends.
type region struct{ lows, highs index.Span }

// reach returns the rows of the other side that match a row of side s.
func (r *Range) reach(s int, e Ends) (matches region) {
	switch {
	case r[s] == Unlimited:
	case r[s] == Less && !isInfinite(e.Low):
		matches.highs.From = enc.PrefixEnd(e.Low)
	default:
		matches.highs.From = e.Low
	}
	switch {
	case r[1-s] == Unlimited:
	case r[1-s] == Less && !isInfinite(e.High):
		matches.lows.To = e.High
	default:
		matches.lows.To = enc.PrefixEnd(e.High)
	}
	return matches
}

// seeks reports whether the rows are ordered by values that decide their matches.
func (o *Unbounded) seeks() bool { return o.Times != nil || o.Range != nil }

// candidates yields the rows of the other side that match a row of side s, if they pass the condition.
func (o *Unbounded) candidates(s int, fields []byte) iter.Seq[copies] {
	other := &o.sides[1-s]
	if !o.seeks() {
		return other.scan()
	}
	return func(yield func(copies) bool) {
		if o.Times != nil {
			other.seek(o.timesInReach(s, fields), nil, yield)
		} else if ends, _ := splitRanged(fields); ends.canMatch() {
			other.search(o.Range.reach(s, ends), yield)
		}
	}
}

// seek yields the counted rows in a span of the index, and reports whether yield wants more. wanted, if set, selects
// among them.
func (s *side) seek(span index.Span, wanted func(fields []byte) bool, yield func(copies) bool) bool {
	for row, weight := range s.rows.Within(span) {
		if (wanted == nil || wanted(row[1:])) && !s.yieldRows(row, weight, yield) {
			return false
		}
	}
	return true
}

// search yields the rows in a region, with one seek for each class. It reports whether yield wants more.
func (s *side) search(r region, yield func(copies) bool) bool {
	if r.lows.IsEmpty() || r.highs.IsEmpty() {
		return true
	}
	reaches := func(fields []byte) bool {
		ends, _ := splitRanged(fields)
		return r.highs.Has(ends.High)
	}
	var buf [measuredBytes]byte
	for _, class := range s.lengthClasses() {
		lows := r.lows.Intersect(class.lows(r.highs, &buf))
		if !lows.IsEmpty() && !s.seek(s.spanOf(class, lows), reaches, yield) {
			return false
		}
	}
	return true
}

// spanOf returns where the index has the rows of a class with the given lows. It is valid until the next call.
func (s *side) spanOf(class lengthClass, lows index.Span) index.Span {
	s.span.From = append(append(s.span.From[:0], countedRow, byte(class)), lows.From...)
	if len(lows.To) == 0 {
		class++
	}
	s.span.To = append(append(s.span.To[:0], countedRow, byte(class)), lows.To...)
	return s.span
}

// lengthClasses lists the classes that have rows which can match.
func (s *side) lengthClasses() []lengthClass {
	if s.classified {
		return s.classes
	}
	s.classes = s.classes[:0]
	for class := s.firstClass(0); class != unmatchable; class = s.firstClass(class + 1) {
		s.classes = append(s.classes, class)
	}
	s.classified = true
	return s.classes
}

// firstClass returns the first class, from the given one on, that has rows. It is unmatchable if there is none.
func (s *side) firstClass(from lengthClass) lengthClass {
	for row := range s.rows.Scan(nil, s.spanOf(from, index.Span{}).From) {
		return lengthClass(row[1])
	}
	return unmatchable
}
