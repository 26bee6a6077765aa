package enc

import (
	"encoding/binary"
	"math/bits"
)

// continues has the bit of each byte of a word that says that a varint goes on.
const continues = 0x8080808080808080

// Uvarint is binary.Uvarint. It needs no loop if b has at least nine bytes, so varying lengths cause no mispredictions.
func Uvarint(b []byte) (v uint64, n int) {
	if len(b) < 9 {
		return binary.Uvarint(b)
	}
	word := binary.LittleEndian.Uint64(b)
	if ends := ^word & continues; ends != 0 {
		return joinGroups(word & (ends ^ (ends - 1))), bits.TrailingZeros64(ends)>>3 + 1
	}
	if b[8] < 0x80 { // a time since 1972, in nanoseconds
		return joinGroups(word) | uint64(b[8])<<56, 9
	}
	return binary.Uvarint(b)
}

// Signed converts the result of Uvarint to the number that AppendVarint has written.
func Signed(v uint64) int64 { return int64(v>>1) ^ -int64(v&1) }

// joinGroups concatenates the low seven bits of each byte.
func joinGroups(w uint64) uint64 {
	w = w&0x007f007f007f007f | w&0x7f007f007f007f00>>1
	w = w&0x00003fff00003fff | w&0x3fff00003fff0000>>2
	return w&0x000000000fffffff | w&0x0fffffff00000000>>4
}
