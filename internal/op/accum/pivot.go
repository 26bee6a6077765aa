package accum

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// pivot is a position among the sorted values of a counted map. It stays where the last result was, so the next result
// is at most as many entries away as there have been changes. The zero value is before the first entry.
type pivot struct {
	key   []byte // the entry may since have gone
	below int64  // how many values are less than the key
}

func readPivot(r *enc.Reader) pivot { return pivot{key: r.Bytes(), below: r.Varint()} }

func (p *pivot) append(dst []byte) []byte {
	return enc.AppendVarint(enc.AppendBytes(dst, p.key), p.below)
}

// note accounts for a change to the count of a key. compare is the order of the map.
func (p *pivot) note(key []byte, weight int64, compare func(a, b []byte) int) {
	if len(p.key) > 0 && compare(key, p.key) < 0 {
		p.below += weight
	}
}

// seek moves to the value with the given index, counted from 0.
func (p *pivot) seek(values *opstate.Map, index int64) {
	if index < p.below {
		for e := range values.Before(p.key) {
			p.key = e.Key
			p.below -= e.Count
			if p.below <= index {
				return
			}
		}
	}
	var from []byte
	if len(p.key) > 0 {
		from = p.key
	}
	for e := range values.From(from) {
		p.key = e.Key
		if p.below+e.Count > index {
			return
		}
		p.below += e.Count
	}
}
