package enc_test

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// The inputs have every length and every pattern of continuation bits, so some are cut off or overflow.
func TestUvarintAgreesWithTheStandardLibrary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for size := range 13 {
		for pattern := range 1 << size {
			b := make([]byte, size)
			for i := range b {
				b[i] = byte(pattern>>i<<7 | random.IntN(0x80)>>random.IntN(8))
			}
			got, n := enc.Uvarint(b)
			want, wantN := binary.Uvarint(b)
			signed, _ := binary.Varint(b)
			if got != want || n != wantN || enc.Signed(got) != signed {
				t.Fatalf("%x is read as %d in %d bytes, want %d in %d", b, got, n, want, wantN)
			}
		}
	}
}
