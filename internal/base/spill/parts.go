package spill

import "slices"

// PartReader reads whole parts of many runs. A part of one run is often only a few entries, so it reads ahead in each
// run, using Space.Piece bytes for all runs together. It is fastest if the parts ascend.
type PartReader struct {
	runs  []runWindow
	ahead int64 // the number of bytes to read ahead in each run
	part  int
	size  int64 // the bytes that the selected part takes in the file
}

// runWindow is a PartReader's position in one run.
type runWindow struct {
	*Run
	from, to int    // the blocks of the current part
	data     []byte // the bytes that have been read ahead
	offset   int64  // the position of data in the file
}

// NewPartReader returns a reader of some runs.
func (s *Space) NewPartReader(runs []*Run) *PartReader {
	p := &PartReader{ahead: int64(min(s.Piece()/max(len(runs), 1), maxBlock))}
	for _, r := range runs {
		r.assertNotFreed()
		p.runs = append(p.runs, runWindow{Run: r})
	}
	return p
}

// Select moves to a part, and returns how much memory Read would take.
func (p *PartReader) Select(part int) int64 {
	p.size = 0
	for i := range p.runs {
		w := &p.runs[i]
		if part < p.part {
			w.from, _ = w.span(part)
		}
		for w.from < len(w.blocks) && int(w.blocks[w.from].part) < part {
			w.from++
		}
		for w.to = w.from; w.to < len(w.blocks) && int(w.blocks[w.to].part) == part; w.to++ {
			p.size += int64(w.blocks[w.to].size)
		}
	}
	p.part = part
	return p.size
}

// Read returns the entries of the selected part in new memory, in the order of the runs. Entry.Decode reads them.
func (p *PartReader) Read() ([]byte, error) {
	all := make([]byte, 0, p.size)
	for i := range p.runs {
		w := &p.runs[i]
		for at := w.from; at < w.to; at++ {
			entries, err := w.readBlock(all[len(all):], at, p.ahead)
			if err != nil {
				return nil, err
			}
			all = append(all, entries...)
		}
	}
	return all, nil
}

// readBlock returns the entries of a block. One that is too large to read ahead goes into buf.
func (w *runWindow) readBlock(buf []byte, at int, ahead int64) ([]byte, error) {
	b := w.blocks[at]
	if int64(b.size) > ahead/2 {
		return w.readInto(buf, b)
	}
	if b.offset < w.offset || b.offset >= w.offset+int64(len(w.data)) {
		var size int64
		for _, next := range w.blocks[at:] {
			if next.offset != b.offset+size || size+int64(next.size) > ahead {
				break
			}
			size += int64(next.size)
		}
		w.data = slices.Grow(w.data[:0], int(size))[:size]
		w.offset = b.offset
		if err := w.space.readAt(w.data, w.offset); err != nil {
			return nil, err
		}
	}
	return w.entriesOf(w.data[b.offset-w.offset:][:b.size])
}
