package index

import (
	"bytes"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/state"
)

// pending holds the writes of the current batch to one part of a shard, in key order. Most are appended. For the others
// the list is cut into chunks, so that an insert moves few writes.
type pending struct {
	chunks    [][]state.Write // none is empty
	chunk, at int             // the position of the last search: a chunk, and an index in it
	spare     []state.Write   // the memory of the previous shard's first chunk

	layers   []layer       // earlier writes on disk, oldest first
	top      *spill.Writer // the writer of the last layer
	hasNoOps bool          // a layer may have a write that changes nothing
	nearest  state.Write   // the result of withLayers
	weight   []byte        // the buffer for the value of nearest, if that is a sum of weights
}

// maxMoved is how many writes an insert may move.
const maxMoved = 64

// find moves to the first write whose key is not less than key or, if there is none, to the end of the last chunk.
func (p *pending) find(key []byte) {
	endsBefore := func(chunk int) bool {
		c := p.chunks[chunk]
		return bytes.Compare(c[len(c)-1].Key, key) < 0
	}
	last := len(p.chunks) - 1
	if endsBefore(last) {
		p.chunk, p.at = last, len(p.chunks[last])
		return
	}
	p.chunk = sort.Search(last, func(i int) bool { return !endsBefore(i) })
	p.at = search(p.chunks[p.chunk], p.at, key)
}

// seek returns the first write whose key is not less than key, or nil.
func (p *pending) seek(key []byte) *state.Write {
	w := p.seekHeld(key)
	if len(p.layers) > 0 {
		return p.withLayers(w, key, 1)
	}
	return w
}

// seekHeld is like seek, but searches only the writes in memory.
func (p *pending) seekHeld(key []byte) *state.Write {
	if len(p.chunks) == 0 {
		return nil
	}
	p.find(key)
	if p.at == len(p.chunks[p.chunk]) {
		return nil
	}
	return &p.chunks[p.chunk][p.at]
}

// seekBefore returns the last write whose key is less than key, or nil.
func (p *pending) seekBefore(key []byte) *state.Write {
	w := p.seekHeldBefore(key)
	if len(p.layers) > 0 {
		return p.withLayers(w, key, -1)
	}
	return w
}

func (p *pending) seekHeldBefore(key []byte) *state.Write {
	if len(p.chunks) == 0 {
		return nil
	}
	p.find(key)
	switch {
	case p.at > 0:
		return &p.chunks[p.chunk][p.at-1]
	case p.chunk > 0:
		c := p.chunks[p.chunk-1]
		return &c[len(c)-1]
	}
	return nil
}

// put returns the write of a key, and adds an empty merge operand if there is none. It keeps the key.
func (p *pending) put(key []byte) *state.Write {
	if len(p.chunks) == 0 {
		p.chunks = append(p.chunks, append(p.spare[:0], state.Write{Op: state.Merge, Key: key}))
		return &p.chunks[0][0]
	}
	if last := &p.chunks[len(p.chunks)-1]; bytes.Compare((*last)[len(*last)-1].Key, key) < 0 {
		if len(*last) == cap(*last) {
			*last = slices.Grow(*last, len(*last)) // append would copy a long list for each quarter that it grows
		}
		*last = append(*last, state.Write{Op: state.Merge, Key: key})
		return &(*last)[len(*last)-1]
	}
	if w := p.seekHeld(key); w != nil && bytes.Equal(w.Key, key) {
		return w
	}
	if c := p.chunks[p.chunk]; len(c)-p.at > maxMoved {
		p.chunks = slices.Replace(p.chunks, p.chunk, p.chunk+1, slices.Collect(slices.Chunk(c, maxMoved/2))...)
		p.find(key)
	}
	p.chunks[p.chunk] = slices.Insert(p.chunks[p.chunk], p.at, state.Write{Op: state.Merge, Key: key})
	return &p.chunks[p.chunk][p.at]
}

// held returns the number of writes in memory.
func (p *pending) held() (n int) {
	for _, c := range p.chunks {
		n += len(c)
	}
	return n
}

// take appends the writes that change something to dst, and empties the list.
func (p *pending) take(dst []state.Write) []state.Write {
	if len(p.chunks) == 0 {
		return dst
	}
	dst = slices.Grow(dst, p.held())
	for _, c := range p.chunks {
		for i := range c {
			if w := &c[i]; !isNoOp(w) {
				dst = append(dst, *w)
			}
		}
	}
	p.spare = p.chunks[0]
	clear(p.chunks)
	p.chunks = p.chunks[:0]
	return dst
}

// isNoOp reports whether a write only marks its row as touched.
func isNoOp(w *state.Write) bool { return w.Op == state.Merge && Weight(w.Value) == 0 }
