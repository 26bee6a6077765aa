package aggcell

import (
	"encoding/binary"
	"errors"
	"math"
	"math/big"
	"math/bits"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
)

// square192 is an unsigned 192-bit integer, least significant word first. It can hold the sum of 2^63 squares of 64-bit
// integers.
type square192 [3]uint64

// add adds hi<<64 | lo.
func (s *square192) add(hi, lo uint64) {
	var c uint64
	s[0], c = bits.Add64(s[0], lo, 0)
	s[1], c = bits.Add64(s[1], hi, c)
	s[2] += c
}

func (s *square192) addWide(o square192) bool {
	var c uint64
	s[0], c = bits.Add64(s[0], o[0], 0)
	s[1], c = bits.Add64(s[1], o[1], c)
	s[2], c = bits.Add64(s[2], o[2], c)
	return c == 0
}

func (s square192) big() *big.Int {
	var b [24]byte
	for i, w := range s {
		binary.BigEndian.PutUint64(b[16-8*i:], w)
	}
	return new(big.Int).SetBytes(b[:])
}

// append appends s in groups of seven bits, as a uvarint.
func (s square192) append(dst []byte) []byte {
	for s[1] != 0 || s[2] != 0 || s[0] >= 0x80 {
		dst = append(dst, byte(s[0])|0x80)
		s[0] = s[0]>>7 | s[1]<<57
		s[1] = s[1]>>7 | s[2]<<57
		s[2] = s[2] >> 7
	}
	return append(dst, byte(s[0]))
}

func readSquare(b []byte) (s square192, rest []byte, err error) {
	for i, c := range b {
		at, group := 7*i, uint64(c&0x7f)
		if i > 27 || i == 27 && c > 7 { // 192 = 27*7 + 3, so the last byte has only three bits
			break
		}
		s[at/64] |= group << (at % 64)
		if at%64 > 57 && at/64 < 2 {
			s[at/64+1] |= group >> (64 - at%64)
		}
		if c < 0x80 {
			return s, b[i+1:], nil
		}
	}
	return s, nil, ErrCut
}

// intMoments holds the exact count, sum and sum of squares of integers, from which their variance is computed.
type intMoments struct {
	n       int64
	sum     Int128
	squares square192
}

func (m *intMoments) add(i int64) {
	m.n++
	m.sum.Add(i)
	u := uint64(i)
	if i < 0 {
		u = -u
	}
	m.squares.add(bits.Mul64(u, u))
}

func (m *intMoments) addUint(u uint64) {
	m.n++
	m.sum.AddUint(u)
	m.squares.add(bits.Mul64(u, u))
}

func (m *intMoments) merge(o *intMoments) error {
	n, ok := addCount(m.n, o.n)
	if !ok {
		return errTooMany
	}
	if !m.sum.AddWide(o.sum) || !m.squares.addWide(o.squares) {
		return errWide
	}
	m.n = n
	return nil
}

// floatMoments holds the count, the mean and the sum of squared deviations (m2) of floats. They are merged by the
// method of Chan, Golub and LeVeque, which avoids the cancellation that a sum of squares suffers. The float64
// conversions prevent fused multiply-add, so that all processors give the same result.
type floatMoments struct {
	n        int64
	mean, m2 float64
}

func (m *floatMoments) add(f float64) {
	m.n++
	d := f - m.mean
	m.mean += d / float64(m.n)
	m.m2 += float64(d * (f - m.mean))
}

func (m *floatMoments) merge(o floatMoments) error {
	n, ok := addCount(m.n, o.n)
	switch {
	case !ok:
		return errTooMany
	case o.n == 0:
		return nil
	case m.n == 0:
		*m = o
		return nil
	}
	d, total := o.mean-m.mean, float64(n)
	share := float64(o.n) / total
	m.m2 = float64(m.m2+o.m2) + float64(float64(d*d)*float64(float64(m.n)*share))
	m.mean += float64(d * share)
	m.n = n
	return nil
}

// decimalMoments holds the exact count, sum and sum of squares of decimals.
type decimalMoments struct {
	n            int64
	sum, squares decimal.Decimal
}

func (m *decimalMoments) add(d decimal.Decimal) error {
	square, err := d.Mul(d)
	if err != nil {
		return err
	}
	sum, err := AddDecimal(m.sum, d)
	if err != nil {
		return err
	}
	if square, err = AddDecimal(m.squares, square); err != nil {
		return err
	}
	m.n = m.n + 1
	m.sum = sum
	m.squares = square
	return nil
}

func (m *decimalMoments) merge(o *decimalMoments) error {
	n, ok := addCount(m.n, o.n)
	if !ok {
		return errTooMany
	}
	sum, err := m.sum.Add(o.sum)
	if err != nil {
		return err
	}
	squares, err := m.squares.Add(o.squares)
	if err != nil {
		return err
	}
	m.n = n
	m.sum = sum
	m.squares = squares
	return nil
}

// Moments is the state of a variance or a standard deviation. It keeps integers, floats and decimals separately.
//
// The payload begins with a byte of flags that say which parts follow. Each part begins with its count, as a uvarint,
// and continues as follows:
//   - hasInts: the sum as a varint of up to 128 bits, and the sum of squares as a uvarint of up to 192 bits.
//   - hasFloats: the mean and the sum of squared deviations, 8 bytes each, little endian.
//   - hasDecimals: the sum and the sum of squares, as binary values.
type Moments struct {
	fault
	Tag      Tag
	ints     intMoments
	floats   floatMoments
	decimals decimalMoments
}

// MomentsTag returns the tag for the variance of a column of type typ, or for its standard deviation if root is true.
func MomentsTag(typ string, root bool) Tag {
	t := TagVarNumber
	switch typ {
	case "int":
		t = TagVarInt
	case "float":
		t = TagVarFloat
	case "decimal":
		t = TagVarDecimal
	}
	if root {
		t += TagStdInt - TagVarInt
	}
	return t
}

func (m *Moments) root() bool { return m.Tag >= TagStdInt }

// Add adds the number x, unless it is null.
func (m *Moments) Add(x, _ value.Value) error {
	switch x.Kind() {
	case value.Null:
	case value.Int:
		m.ints.add(x.Int())
	case value.Float:
		m.floats.add(x.Float())
	case value.Decimal:
		if i, ok := wideInt(x); ok && i.Hi == 0 { // an unsigned integer
			m.ints.addUint(i.Lo)
			return nil
		}
		return m.decimals.add(x.Decimal())
	default:
		return errNoNumber
	}
	return nil
}

// Append appends the cell.
func (m *Moments) Append(dst []byte) []byte { return m.append(append(dst, byte(m.Tag))) }

func (m *Moments) append(dst []byte) []byte {
	at := len(dst)
	dst = append(dst, 0)
	if m.ints.n != 0 {
		dst[at] |= hasInts
		dst = m.ints.squares.append(appendInt128(binary.AppendUvarint(dst, uint64(m.ints.n)), m.ints.sum))
	}
	if m.floats.n != 0 {
		dst[at] |= hasFloats
		dst = appendFloat(appendFloat(binary.AppendUvarint(dst, uint64(m.floats.n)), m.floats.mean), m.floats.m2)
	}
	if m.decimals.n != 0 {
		dst[at] |= hasDecimals
		dst = value.AppendBinary(binary.AppendUvarint(dst, uint64(m.decimals.n)), value.DecimalOf(m.decimals.sum))
		dst = value.AppendBinary(dst, value.DecimalOf(m.decimals.squares))
	}
	return dst
}

// Read decodes the payload at the start of b, and returns the remaining bytes.
func (m *Moments) Read(b []byte) (rest []byte, err error) {
	if len(b) == 0 || b[0] > hasInts|hasFloats|hasDecimals {
		return nil, ErrCut
	}
	parts, b := b[0], b[1:]
	if parts&hasInts != 0 {
		var s IntSum
		if s, b, err = ReadIntSum(b); err != nil {
			return nil, err
		}
		m.ints.n, m.ints.sum = s.N, s.Sum
		if m.ints.squares, b, err = readSquare(b); err != nil {
			return nil, err
		}
	}
	if parts&hasFloats != 0 {
		if m.floats.n, b, err = readCount(b); err != nil {
			return nil, err
		}
		if m.floats.mean, b, err = readFloat(b); err != nil {
			return nil, err
		}
		if m.floats.m2, b, err = readFloat(b); err != nil {
			return nil, err
		}
	}
	if parts&hasDecimals != 0 {
		if m.decimals.n, b, err = readCount(b); err != nil {
			return nil, err
		}
		if m.decimals.sum, b, err = readDecimal(b); err != nil {
			return nil, err
		}
		if m.decimals.squares, b, err = readDecimal(b); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func mergeMoments(dst []byte, a, b []byte) (merged, restA, restB []byte, err error) {
	var x, y Moments
	if restA, err = x.Read(a); err != nil {
		return dst, nil, nil, err
	}
	if restB, err = y.Read(b); err != nil {
		return dst, nil, nil, err
	}
	if err := errors.Join(x.ints.merge(&y.ints), x.floats.merge(y.floats), x.decimals.merge(&y.decimals)); err != nil {
		return dst, nil, nil, err
	}
	return x.append(dst), restA, restB, nil
}

// exact returns the count, the sum and the sum of squares of the integers and decimals together.
func (m *Moments) exact() (n int64, sum, squares *big.Rat, err error) {
	n, ok := addCount(m.ints.n, m.decimals.n)
	if !ok {
		return 0, nil, nil, errTooMany
	}
	sum, squares = new(big.Rat).SetInt(m.ints.sum.Big()), new(big.Rat).SetInt(m.ints.squares.big())
	if m.decimals.n > 0 {
		sum.Add(sum, m.decimals.sum.Rat())
		squares.Add(squares, m.decimals.squares.Rat())
	}
	// result detects impossible sums by their negative variance, but only for two or more numbers. Check smaller counts
	// here, or a corrupt cell would go unnoticed until it is merged.
	if n == 0 && (sum.Sign() != 0 || squares.Sign() != 0) || n == 1 && squares.Cmp(new(big.Rat).Mul(sum, sum)) < 0 {
		return 0, nil, nil, errors.New("it is negative")
	}
	return n, sum, squares, nil
}

// Result returns the sample variance or standard deviation, or null if there are fewer than two numbers. If no number
// is a float, the variance is computed exactly. With decimals, the result is then rounded to meanPlaces. With integers
// only, the variance is rounded to the nearest float before any square root is taken.
func (m *Moments) Result() (value.Value, error) {
	n, sum, squares, err := m.exact()
	if err != nil {
		return value.NullValue(), err
	}
	if m.floats.n > 0 {
		return m.floatResult(n, sum, squares)
	}
	if n < 2 {
		return value.NullValue(), nil
	}
	// (squares − sum²/n) / (n−1)
	v := new(big.Rat).Sub(squares, new(big.Rat).Mul(sum, new(big.Rat).Quo(sum, new(big.Rat).SetInt64(n))))
	if v.Sign() < 0 {
		return value.NullValue(), errors.New("it is negative")
	}
	v.Quo(v, new(big.Rat).SetInt64(n-1))
	if m.decimals.n > 0 {
		return decimalResult(v, m.root())
	}
	f, _ := v.Float64()
	if m.root() {
		f = math.Sqrt(f)
	}
	return value.FloatOf(f), nil
}

// floatResult returns the result if some numbers are floats. It converts the exact sums of the other numbers to
// floatMoments, and merges the two.
func (m *Moments) floatResult(n int64, sum, squares *big.Rat) (value.Value, error) {
	all := m.floats
	if n > 0 {
		part := floatMoments{n: n}
		mean := new(big.Rat).Quo(sum, new(big.Rat).SetInt64(n))
		part.mean, _ = mean.Float64()
		part.m2, _ = new(big.Rat).Sub(squares, mean.Mul(mean, sum)).Float64()
		if err := part.merge(all); err != nil {
			return value.NullValue(), err
		}
		all = part
	}
	if all.n < 2 {
		return value.NullValue(), nil
	}
	f := all.m2 / float64(all.n-1)
	if m.root() {
		f = math.Sqrt(f)
	}
	return value.FloatOf(canonical(f)), nil
}

// decimalResult rounds v or its root to meanPlaces, half to even.
func decimalResult(v *big.Rat, root bool) (value.Value, error) {
	scale := new(big.Int).Exp(big.NewInt(10), big.NewInt(meanPlaces), nil)
	num, den := new(big.Int).Mul(v.Num(), scale), new(big.Int).Set(v.Denom())
	var q, r, half *big.Int
	if root {
		// The root of num·scale/den is q and a fraction, which is a half or more if (2q+1)² ≤ 4·num·scale/den.
		num.Mul(num, scale)
		q = new(big.Int).Sqrt(new(big.Int).Quo(num, den))
		odd := new(big.Int).Add(new(big.Int).Lsh(q, 1), big.NewInt(1))
		half, r = new(big.Int).Mul(odd.Mul(odd, odd), den), num.Lsh(num, 2)
	} else {
		q, r = new(big.Int).QuoRem(num, den, new(big.Int))
		half, r = den, r.Lsh(r, 1)
	}
	if c := r.Cmp(half); c > 0 || c == 0 && q.Bit(0) == 1 {
		q.Add(q, big.NewInt(1))
	}
	d, err := decimal.FromBig(q, -meanPlaces)
	return value.DecimalOf(d), err
}
