package aggcell

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"
)

// Int128 is a signed 128-bit integer in two's complement. It holds the sum of 2^64 int64s, so a sum over records cannot
// overflow it. The zero value is 0.
type Int128 struct {
	Hi int64
	Lo uint64
}

// Add adds i. On overflow it returns false and changes nothing.
func (s *Int128) Add(i int64) bool { return s.AddWide(Int128{Hi: i >> 63, Lo: uint64(i)}) }

// AddUint is like Add, for an unsigned integer.
func (s *Int128) AddUint(u uint64) bool { return s.AddWide(Int128{Lo: u}) }

// AddWide is like Add, for a 128-bit integer.
func (s *Int128) AddWide(o Int128) bool {
	lo, carry := bits.Add64(s.Lo, o.Lo, 0)
	hi := int64(uint64(s.Hi) + uint64(o.Hi) + carry)
	// The sum has overflowed if both operands have the same sign and the result has the opposite sign.
	if (s.Hi < 0) == (o.Hi < 0) && (hi < 0) != (s.Hi < 0) {
		return false
	}
	s.Hi, s.Lo = hi, lo
	return true
}

// Int64 returns s as an int64; ok = false if it is out of range.
func (s Int128) Int64() (i int64, ok bool) { return int64(s.Lo), s.Hi == int64(s.Lo)>>63 }

// Big returns s as a big.Int.
func (s Int128) Big() *big.Int {
	b := new(big.Int).Lsh(big.NewInt(s.Hi), 64)
	return b.Or(b, new(big.Int).SetUint64(s.Lo))
}

// Float64 returns the float nearest to s, half to even.
func (s Int128) Float64() float64 {
	if i, ok := s.Int64(); ok {
		return float64(i)
	}
	f, _ := new(big.Float).SetInt(s.Big()).Float64()
	return f
}

// maxExact is the greatest integer up to which floats hold every integer.
const maxExact = 1 << 53

// divide returns the float nearest to s/n, half to even, for n > 0.
func (s Int128) divide(n int64) float64 {
	if i, ok := s.Int64(); ok && i >= -maxExact && i <= maxExact && n <= maxExact {
		return float64(i) / float64(n)
	}
	f, _ := new(big.Rat).SetFrac(s.Big(), big.NewInt(n)).Float64()
	return f
}

// appendInt128 appends s as a zigzag varint of up to 19 bytes. If s fits an int64, the encoding is that of
// binary.AppendVarint.
func appendInt128(dst []byte, s Int128) []byte {
	if i, ok := s.Int64(); ok {
		return binary.AppendVarint(dst, i)
	}
	sign := uint64(s.Hi >> 63)
	hi, lo := (uint64(s.Hi)<<1|s.Lo>>63)^sign, s.Lo<<1^sign
	for hi != 0 || lo >= 0x80 {
		dst = append(dst, byte(lo)|0x80)
		lo = lo>>7 | hi<<57
		hi >>= 7
	}
	return append(dst, byte(lo))
}

// ReadInt128 decodes the encoding of appendInt128. n is the number of bytes read, and is 0 or less if b is truncated or
// malformed.
func ReadInt128(b []byte) (s Int128, n int) {
	var hi, lo uint64
	for shift, c := range b {
		if shift == 18 && c > 3 { // 128 = 18*7 + 2, so the last byte has only two bits
			return Int128{}, -1
		}
		group := uint64(c & 0x7f)
		switch at := uint(shift) * 7; {
		case at < 64:
			lo |= group << at
			if at > 57 {
				hi |= group >> (64 - at)
			}
		default:
			hi |= group << (at - 64)
		}
		if c < 0x80 {
			sign := -(lo & 1)
			return Int128{Hi: int64(hi>>1 ^ sign), Lo: (lo>>1 | hi<<63) ^ sign}, shift + 1
		}
	}
	return Int128{}, 0
}

// addCount adds two counts of values; false on overflow.
func addCount(a, b int64) (int64, bool) {
	if b > 0 && a > math.MaxInt64-b || b < 0 && a < math.MinInt64-b {
		return 0, false
	}
	return a + b, true
}

// int128Of converts b, which must fit 128 bits.
func int128Of(b *big.Int) Int128 {
	if b.IsInt64() {
		return Int128{Hi: b.Int64() >> 63, Lo: uint64(b.Int64())}
	}
	lo := new(big.Int).And(b, new(big.Int).SetUint64(math.MaxUint64))
	return Int128{Hi: new(big.Int).Rsh(b, 64).Int64(), Lo: lo.Uint64()}
}
