package sliding

import "github.com/tridentd/tridentd/internal/base/aggcell"

// partial is a partial result under construction. The zero value is empty.
type partial struct {
	cells []byte
	spare []byte
}

// set replaces the cells with a copy of others, which may be empty.
func (p *partial) set(cells []byte) { p.cells = append(p.cells[:0], cells...) }

func (p *partial) isEmpty() bool { return len(p.cells) == 0 }

// add merges cells, which may be empty, into p.
func (p *partial) add(cells []byte) error {
	if p.isEmpty() || len(cells) == 0 {
		p.cells = append(p.cells, cells...)
		return nil
	}
	merged, err := aggcell.Merge(p.spare[:0], p.cells, cells)
	p.cells, p.spare = merged, p.cells
	return err
}
