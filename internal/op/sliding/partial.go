package sliding

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// partial is a partial result under construction. Its weight is the number of deltas that it covers, less those that
// have been cancelled. The zero value is empty.
type partial struct {
	weight int64
	cells  []byte
	spare  []byte
}

func (p *partial) reset() {
	p.weight = 0
	p.cells = p.cells[:0]
}

func (p *partial) isEmpty() bool { return len(p.cells) == 0 }

// add merges cells, which may be empty, into p.
func (p *partial) add(weight int64, cells []byte) error {
	p.weight += weight
	if p.isEmpty() || len(cells) == 0 {
		p.cells = append(p.cells, cells...)
		return nil
	}
	merged, err := aggcell.Merge(p.spare[:0], p.cells, cells)
	p.cells, p.spare = merged, p.cells
	return err
}

// addEncoded is add for the result of partial.append.
func (p *partial) addEncoded(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	r := enc.NewReader(b)
	weight := r.Varint()
	if err := r.Err(); err != nil {
		return err
	}
	return p.add(weight, r.Rest())
}

// append appends the encoding of p, which is nothing if p is empty.
func (p *partial) append(dst []byte) []byte {
	if p.isEmpty() {
		return dst
	}
	return append(enc.AppendVarint(dst, p.weight), p.cells...)
}
