package accum

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// slab holds one byte string for each group in a single buffer, so that a group costs no allocation and the garbage
// collector no work.
type slab struct {
	slots []slot
	data  []byte
}

type slot struct {
	at, size, room int
	has            bool
}

func (s *slab) Reset()     { s.slots, s.data = s.slots[:0], s.data[:0] }
func (s *slab) Grow(n int) { s.slots = vec.Extend(s.slots, n) }

func (s *slab) get(g int32) (b []byte, has bool) {
	p := &s.slots[g]
	return s.data[p.at:][:p.size], p.has
}

// set stores a copy of b for group g. If b does not fit, the slot moves to the end of the buffer and at least doubles,
// so the space that it has abandoned is always smaller than the slot.
func (s *slab) set(g int32, b []byte) {
	p := &s.slots[g]
	if len(b) > p.room {
		p.at, p.room = len(s.data), max(len(b), 2*p.room)
		if cap(s.data)-p.at < p.room {
			s.data = append(make([]byte, 0, 2*(p.at+p.room)), s.data...)
		}
		s.data = s.data[:p.at+p.room]
	}
	p.size, p.has = copy(s.data[p.at:], b), true
}

// textExtremeAcc is the minimum or maximum of strings or bytes.
type textExtremeAcc struct {
	max, bytes bool
	slab
}

func (a *textExtremeAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if c.IsNull(int(i)) {
			continue
		}
		v := c.Str[i]
		if best, has := a.get(groups[k]); !has || a.max && string(v) > string(best) || !a.max && string(v) < string(best) {
			a.set(groups[k], v)
		}
	}
	return 0, nil
}

func (a *textExtremeAcc) Append(dst []byte, g int) []byte {
	v := value.NullValue()
	switch best, has := a.get(int32(g)); {
	case !has:
	case a.bytes:
		v = value.BytesOf(best)
	default:
		v = value.StringOf(vec.Text(best))
	}
	return aggcell.AppendMinMax(dst, a.max, v)
}

// byAcc is min_by or max_by where an int or a timestamp decides. The first row wins ties.
type byAcc struct {
	max, time bool
	best      []value.Instant // an int is held as nanoseconds
	values    slab            // in the row encoding
	encoded   []byte
}

func newBy(c aggfunc.Call, arg, by vec.Kind) Grouped {
	if by != vec.Int && by != vec.Time {
		return newFed(c, arg, by)
	}
	return &byAcc{max: c.Func == aggfunc.MaxBy, time: by == vec.Time}
}

func (a *byAcc) Reset() {
	a.best = a.best[:0]
	a.values.Reset()
}

func (a *byAcc) Grow(n int) {
	a.best = vec.Extend(a.best, n)
	a.values.Grow(n)
}

func (a *byAcc) Add(c, by *vec.Column, sel, groups []int32) (int32, error) {
	column := []*vec.Column{c}
	for k, i := range sel {
		if by.IsNull(int(i)) {
			continue
		}
		g, v := groups[k], by.Instant(int(i))
		if a.values.slots[g].has && (v == a.best[g] || (v.Compare(a.best[g]) > 0) != a.max) {
			continue
		}
		a.best[g], a.encoded = v, vec.AppendRow(a.encoded[:0], column, int(i))
		a.values.set(g, a.encoded)
	}
	return 0, nil
}

func (a *byAcc) Append(dst []byte, g int) []byte {
	best := value.NullValue()
	encoded, has := a.values.get(int32(g))
	switch {
	case !has:
	case a.time:
		best = a.best[g].Value()
	default:
		best = value.IntOf(a.best[g].Nanos)
	}
	return aggcell.AppendBy(dst, a.max, best, encoded)
}
