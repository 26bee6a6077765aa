package vec

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// arenaChunk is the size of the blocks that an Arena takes its memory in.
const arenaChunk = 64 << 10

// Arena hands out bytes and values that live until its next Reset. The zero value is ready for use.
type Arena struct {
	chunks [][]byte // all blocks; those before current are full
	cur    int
	values []value.Value // the latest block of values
}

// Reset takes all memory back.
func (a *Arena) Reset() {
	// Huge blocks rarely fit a later request, so they would pile up.
	a.chunks = slices.DeleteFunc(a.chunks, func(c []byte) bool { return cap(c) > 16*arenaChunk })
	for i := range a.chunks {
		a.chunks[i] = a.chunks[i][:0]
	}
	a.cur = 0
	clear(a.values)
	a.values = a.values[:0]
}

// Alloc returns n bytes whose content is undefined. The slice has no spare capacity.
func (a *Arena) Alloc(n int) []byte {
	for ; a.cur < len(a.chunks); a.cur++ {
		if c := a.chunks[a.cur]; cap(c)-len(c) >= n {
			end := len(c) + n
			a.chunks[a.cur] = c[:end]
			return c[:end][len(c):end:end]
		}
	}
	a.chunks = append(a.chunks, make([]byte, n, max(n, arenaChunk)))
	return a.chunks[a.cur][:n:n]
}

// Tail returns the free rest of the current block, of length 0 and with room for at least n bytes, to append to.
// Take makes what was appended permanent.
func (a *Arena) Tail(n int) []byte {
	a.Alloc(n)
	c := a.chunks[a.cur]
	c = c[:len(c)-n]
	a.chunks[a.cur] = c
	return c[len(c):]
}

// Take returns b, which was appended to the last Tail, as bytes that live until Reset.
func (a *Arena) Take(b []byte) []byte {
	c := a.chunks[a.cur]
	if len(b) > cap(c)-len(c) { // it outgrew the block and has its own allocation
		return slices.Clip(b)
	}
	a.chunks[a.cur] = c[:len(c)+len(b)]
	return slices.Clip(b)
}

// Copy returns a copy of b.
func (a *Arena) Copy(b []byte) []byte {
	c := a.Alloc(len(b))
	copy(c, b)
	return c
}

// Values returns n null values, for the elements of a list or the members of an object.
func (a *Arena) Values(n int) []value.Value {
	if cap(a.values)-len(a.values) < n {
		// Earlier results keep the old block alive. Blocks double until one holds all values of a chunk of rows.
		const least, most = 256, 1 << 18
		a.values = make([]value.Value, 0, max(n, min(2*cap(a.values), most), least))
	}
	start := len(a.values)
	a.values = a.values[:start+n]
	return slices.Clip(a.values[start:])
}
