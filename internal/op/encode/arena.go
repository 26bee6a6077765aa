package encode

import "github.com/tridentd/tridentd/batch"

// Arena holds the keys, values and headers of the latest records. Its memory is replaced when it is full, never
// overwritten. The zero value is ready for use.
type Arena struct {
	bytes   []byte
	headers []batch.Header
	rowSize int // the size of the previous row
}

// The sizes of Arena.bytes.
const (
	minArena = 2 << 10
	maxArena = 256 << 10
)

// reserve makes room for a row like the previous one, and returns where it will start. Afterwards the bytes are not nil,
// so an empty value is not taken for null.
func (a *Arena) reserve() int {
	if cap(a.bytes)-len(a.bytes) < 2*a.rowSize+64 {
		a.bytes = make([]byte, 0, min(max(2*cap(a.bytes), minArena), maxArena))
	}
	return len(a.bytes)
}

// since returns the bytes that were appended after there were n.
func (a *Arena) since(n int) []byte { return a.bytes[n:len(a.bytes):len(a.bytes)] }

// Shrink lets go of memory that a large row has needed.
func (a *Arena) Shrink() {
	if cap(a.bytes) > maxArena {
		a.bytes, a.headers = nil, nil
	}
}
