package keyedwindow

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Spans is the map-side combine of sessions. The rows of a key that are certain to end up in one session share a
// row of the combiner's list, and so become one delta.
type Spans struct {
	Gap    int64 // 0 if rows are not combined
	keys   keytable.Table
	latest []int32    // by key: its latest row of the list
	times  []timeSpan // by row of the list; only those that Add has made are set
}

type timeSpan struct{ first, last int64 }

// Reset starts a task. With a gap of 0, the caller combines no rows.
func (p *Spans) Reset(gap int64) {
	p.keys.Reset()
	p.Gap = gap
	p.latest = p.latest[:0]
	p.times = p.times[:0]
}

// Add returns the row of the list that takes a row with the given key and time, which cannot be late. It returns next
// if the list needs a new row.
func (p *Spans) Add(key []byte, at int64, next int32) int32 {
	if n := int(p.keys.Number(key)); n == len(p.latest) {
		p.latest = append(p.latest, next)
	} else if p.times[p.latest[n]].extend(at, p.Gap) {
		return p.latest[n]
	} else {
		p.latest[n] = next
	}
	p.times = append(vec.Extend(p.times, int(next)), timeSpan{at, at})
	return next
}

// extend includes a time that is less than gap away, and reports whether it has.
func (s *timeSpan) extend(at, gap int64) bool {
	wider := timeSpan{min(s.first, at), max(s.last, at)}
	length := uint64(wider.last - wider.first)
	if length-uint64(s.last-s.first) >= uint64(gap) || length > math.MaxInt64 || wider.last == math.MaxInt64 {
		return false
	}
	*s = wider
	return true
}

// AppendHead appends what precedes the cells in the delta of a row that Add has made.
func (p *Spans) AppendHead(dst []byte, row int) []byte {
	s := p.times[row]
	return AppendDelta(dst, &Delta{Time: s.first, Length: s.last - s.first})
}
