package sliding

import (
	"math"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// minDistinctWindows is the least number of windows for each row with which a Distinct costs less than an entry for each
// window. It decides what is stored, so a change needs a conversion.
const minDistinctWindows = 4

// CountsBySpans reports whether a count_distinct in some windows, which may be nil, uses a Distinct.
func CountsBySpans(w *state.Window) bool {
	return plan.SlidesRegularly(w) && w.Size/w.Slide >= minDistinctWindows
}

// Span holds the windows whose numbers are at least From and less than To.
type Span struct{ From, To int64 }

// IsEmpty reports whether the span has no window.
func (s Span) IsEmpty() bool { return s.From >= s.To }

// lengthBits is enough for the number of windows that hold one instant.
const lengthBits = 16

// Pack returns the span of one row as a single number.
func (s Span) Pack() int64 { return s.From<<lengthBits | (s.To - s.From) }

// Unpack is the inverse of Span.Pack.
func Unpack(packed int64) Span {
	from := packed >> lengthBits
	return Span{from, from + packed&(1<<lengthBits-1)}
}

// spanSet is a set of windows. Its spans are in order, and neither overlap nor touch.
type spanSet []Span

// add adds the windows of a span. It appends those that were not in the set to fresh.
func (set *spanSet) add(s Span, fresh []Span) []Span {
	all := *set
	first := sort.Search(len(all), func(i int) bool { return all[i].To >= s.From })
	end := first
	union := s
	for ; end < len(all) && all[end].From <= s.To; end++ {
		if s.From < all[end].From {
			fresh = append(fresh, Span{s.From, all[end].From})
		}
		s.From = max(s.From, all[end].To)
		union = Span{min(union.From, all[end].From), max(union.To, all[end].To)}
	}
	if !s.IsEmpty() {
		fresh = append(fresh, s)
	}
	*set = slices.Replace(all, first, end, union)
	return fresh
}

// Windows numbers sliding windows. Window k starts k slides after the offset.
type Windows struct {
	layout *state.Window
	// first and last are the numbers of the earliest and the latest instant. As in window.Start, the first window starts
	// at the earliest instant, even if that is not a regular start.
	first, last int64
}

// Number returns the numbering of windows for which plan.SlidesRegularly is true.
func Number(layout *state.Window) Windows {
	w := Windows{layout: layout}
	w.first = w.Latest(math.MinInt64)
	w.last = w.Latest(math.MaxInt64)
	return w
}

// Latest returns the number of the last window that has started by a time.
func (w *Windows) Latest(at int64) int64 {
	number := at / w.layout.Slide
	into := at % w.layout.Slide
	if into < 0 {
		number--
		into += w.layout.Slide
	}
	if into < w.layout.Offset {
		number--
	}
	return number
}

// Start returns the start of a window.
func (w *Windows) Start(number int64) int64 {
	switch {
	case number <= w.first:
		return math.MinInt64
	case number > w.last:
		return math.MaxInt64
	}
	return number*w.layout.Slide + w.layout.Offset
}

// End returns the end of a window, or the largest time.
func (w *Windows) End(number int64) int64 { return w.layout.End(w.Start(number)) }

// FirstOpen returns the number of the first window that ends after a time.
func (w *Windows) FirstOpen(at int64) int64 {
	if at < math.MinInt64+w.layout.Size {
		return w.first
	}
	return w.Latest(at-w.layout.Size) + 1
}

// Of returns the windows that hold a time.
func (w *Windows) Of(at int64) Span {
	s := Span{w.FirstOpen(at), w.Latest(at) + 1}
	if s.From == w.first && s.To-s.From > 1 && w.Start(w.first+1)-w.layout.Slide != math.MinInt64 {
		s.From++ // an irregular first window has only the instants before the second
	}
	return s
}

// perRow returns the largest number of windows that hold one instant.
func (w *Windows) perRow() int64 { return (w.layout.Size-1)/w.layout.Slide + 1 }

// AppendRowKey appends the key of a group's row in a window.
func (w *Windows) AppendRowKey(dst []byte, number int64, group []byte) []byte {
	dst = value.AppendKeyTime(dst, w.Start(number))
	dst = value.AppendKeyTime(dst, w.End(number))
	return append(dst, group...)
}

// CutRowKey is the inverse of AppendRowKey.
func (w *Windows) CutRowKey(key []byte) (number int64, group []byte, _ error) {
	start, _, group, err := cutTimes(key)
	return w.Latest(start), group, err
}

// AppendSpan appends a span as the first two columns of a key: the starts of its first and its last window.
func (w *Windows) AppendSpan(dst []byte, s Span) []byte {
	dst = value.AppendKeyTime(dst, w.Start(s.From))
	return value.AppendKeyTime(dst, w.Start(s.To-1))
}

// CutSpan is the inverse of AppendSpan. It also returns the rest of the key.
func (w *Windows) CutSpan(key []byte) (_ Span, group []byte, _ error) {
	first, last, group, err := cutTimes(key)
	return Span{w.Latest(first), w.Latest(last) + 1}, group, err
}

func cutTimes(key []byte) (first, second int64, rest []byte, _ error) {
	a, rest, err := value.ViewKey(key)
	if err != nil {
		return 0, 0, nil, err
	}
	b, rest, err := value.ViewKey(rest)
	return a.Nanos(), b.Nanos(), rest, err
}
