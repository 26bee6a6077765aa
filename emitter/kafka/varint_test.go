package kafka

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func TestVarintIsThatOfTheLibrary(t *testing.T) {
	for _, lead := range []byte{0x80, 0xff} {
		for size := range 12 {
			for last := range 256 {
				in := append(bytes.Repeat([]byte{lead}, size), byte(last))
				want, n := binary.Varint(in)
				if n <= 0 {
					n = corruptAt
				}
				if got, pos := varint(in, 0); got != want || pos != n {
					t.Fatalf("%x: %d up to %d, want %d up to %d", in, got, pos, want, n)
				}
			}
		}
	}
}
