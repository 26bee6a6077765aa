package index

import (
	"bytes"
	"sort"

	"github.com/tridentd/tridentd/state"
)

// scan is the position of an iteration. Each step looks its key up in all layers, so no write can invalidate it. The
// layers remember their last positions, which makes a step cheap.
type scan struct {
	rows       *Rows
	key        []byte // where the next step starts
	common     int    // the length of the prefix that all keys share with key
	end        []byte // if set, next stops before this row
	row, value []byte
}

func (r *Rows) start(prefix, from []byte) scan {
	if len(from) == 0 {
		from = prefix
	}
	r.index.reads++
	return scan{rows: r, key: r.borrow(from), common: len(r.prefix) + len(prefix)}
}

// next moves to the first row whose key is not less than s.key.
func (s *scan) next() bool {
	for {
		found, stored := s.rows.first(s.key)
		if !s.moveTo(found) || s.isPastEnd() {
			return false
		}
		if s.load(stored) {
			return true
		}
		s.key = append(s.key, 0)
	}
}

// previous moves to the last row whose key is less than s.key.
func (s *scan) previous() bool {
	for {
		found, stored := s.rows.last(s.key)
		if !s.moveTo(found) {
			return false
		}
		if s.load(stored) {
			return true
		}
	}
}

func (s *scan) moveTo(key []byte) bool {
	if !bytes.HasPrefix(key, s.key[:s.common]) {
		return false
	}
	s.key = append(s.key[:s.common], key[s.common:]...)
	return true
}

func (s *scan) isPastEnd() bool {
	return len(s.end) > 0 && bytes.Compare(s.key[len(s.rows.prefix):], s.end) >= 0
}

func (s *scan) load(stored []byte) (exists bool) {
	s.rows.index.Meter.Examine(1)
	s.row = s.key[len(s.rows.prefix):len(s.key):len(s.key)]
	s.value, exists = s.rows.resolve(s.key, stored, withPending)
	return exists
}

// first returns the least key of any layer that is not less than from, or nil. stored is its committed value, or nil.
func (r *Rows) first(from []byte) (key, stored []byte) {
	x := r.index
	if c := r.open(); c != nil {
		var err error
		if key, stored, err = c.Seek(x.shard, from); err != nil {
			x.Fail(err)
			return nil, nil
		}
	}
	consider := func(w *state.Write) {
		if w != nil && (key == nil || bytes.Compare(w.Key, key) < 0) {
			key, stored = w.Key, nil
		}
	}
	r.nearest = r.sorted().seek(from)
	consider(r.nearest)
	for i, o := range x.Overlays {
		writes := o[x.shard]
		r.below[i] = search(writes, r.below[i], from)
		if r.below[i] < len(writes) {
			consider(&writes[r.below[i]])
		}
	}
	return key, stored
}

// last is like first, but returns the greatest key that is less than to.
func (r *Rows) last(to []byte) (key, stored []byte) {
	x := r.index
	if c := r.open(); c != nil {
		var err error
		if key, stored, err = c.SeekBefore(x.shard, to); err != nil {
			x.Fail(err)
			return nil, nil
		}
	}
	consider := func(w *state.Write) {
		if w != nil && bytes.Compare(w.Key, key) > 0 {
			key, stored = w.Key, nil
		}
	}
	r.nearest = r.sorted().seekBefore(to)
	consider(r.nearest)
	for i, o := range x.Overlays {
		writes := o[x.shard]
		r.below[i] = search(writes, r.below[i], to)
		if r.below[i] > 0 {
			r.below[i]--
			consider(&writes[r.below[i]])
		}
	}
	return key, stored
}

func (r *Rows) open() Cursor {
	if r.cursor == nil && r.index.Open != nil {
		r.cursor = r.index.Open()
	}
	return r.cursor
}

// These values of resolve's argument top say whether the pending writes are included. A value from 0 on is the index of
// the first overlay to read.
const withPending, withoutPending = -1, 0

// resolve returns the value of the key that first or last has just returned. It reads the layer top and all layers
// below it.
func (r *Rows) resolve(key, stored []byte, top int) (value []byte, exists bool) {
	var weight int64
	weighted := false
	for i := top; i < len(r.below); i++ {
		var w *state.Write
		if i == withPending {
			w = r.nearest
		} else if writes := r.index.Overlays[i][r.index.shard]; r.below[i] < len(writes) {
			w = &writes[r.below[i]]
		}
		if w == nil || !bytes.Equal(w.Key, key) {
			continue
		}
		if w.Op != state.Merge {
			stored = w.Value
			break
		}
		weight, weighted = weight+Weight(w.Value), true
	}
	if !weighted {
		return stored, stored != nil
	}
	weight += Weight(stored)
	r.weight = AppendWeight(r.weight[:0], weight)
	return r.weight, weight != 0
}

// search returns the position of the first of the sorted writes whose key is not less than key. It is fastest if that
// is the hint or the position after it.
func search(writes []state.Write, hint int, key []byte) int {
	before := func(i int) bool { return bytes.Compare(writes[i].Key, key) < 0 }
	hint = min(hint, len(writes))
	if hint > 0 && !before(hint-1) {
		return sort.Search(hint, func(i int) bool { return !before(i) })
	}
	low, step := hint, 1
	for low+step <= len(writes) && before(low+step-1) {
		low, step = low+step, 2*step
	}
	return low + sort.Search(min(step-1, len(writes)-low), func(i int) bool { return !before(low + i) })
}
