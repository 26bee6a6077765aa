package aggcell

import (
	"encoding/binary"
	"math"
	"math/big"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Totals computes sum, avg, variance or stddev with support for retractions. It is exact even for floats, so its result
// depends only on the numbers that it holds: it does not drift, and it recovers when a NaN or an infinity is retracted.
type Totals struct {
	tag     Tag
	squared bool // the function needs the sum of the squares

	ints     exactSums // count, sum and sum of squares
	floats   exactSums // the same for the finite floats
	decimals decimalMoments
	special  [3]int64 // how many NaNs, +Infs and -Infs there are
	nans     int64    // how many of the decimals are NaN; their sums leave those out
}

// NewTotals returns empty Totals for a function and the type of its argument, as state.Column names it.
func NewTotals(fn, typ string) Totals {
	t := MomentsTag(typ, fn == "stddev")
	switch fn {
	case "sum":
		return Totals{tag: t - TagVarInt + TagSumInt}
	case "avg":
		return Totals{tag: t - TagVarInt + TagAvgInt}
	}
	return Totals{tag: t, squared: true}
}

// Add adds a number or, with retract, removes one that was added. It ignores null.
func (t *Totals) Add(x value.Value, retract bool) error {
	sign := int64(1)
	if retract {
		sign = -1
	}
	switch x.Kind() {
	case value.Null:
	case value.Int:
		t.ints.add(x.Int(), 0, sign, t.squared)
	case value.Float:
		t.addFloat(x.Float(), sign)
	case value.Decimal:
		return t.addDecimal(x.Decimal(), sign)
	default:
		return errNoNumber
	}
	return nil
}

// AddCell adds or retracts all numbers that are summed in the first cell, and returns the remaining cells. That cell
// must be a sum or a mean of integers or decimals, or one of floats that is added.
func (t *Totals) AddCell(cells []byte, retract bool) (rest []byte, err error) {
	if len(cells) == 0 {
		return nil, ErrCut
	}
	switch Tag(cells[0]) {
	case TagSumInt, TagAvgInt:
		s, rest, err := ReadIntSum(cells[1:])
		sum := s.Sum.Big()
		if retract {
			s.N = -s.N
			sum.Neg(sum)
		}
		t.ints.n += s.N
		t.ints.sum.add(sum, 0)
		return rest, err
	case TagSumDecimal, TagAvgDecimal:
		s, rest, err := ReadDecimalSum(cells[1:])
		if err != nil {
			return nil, err
		}
		if retract {
			s.N = -s.N
			s.Sum = s.Sum.Neg()
			s.nans = -s.nans
		}
		t.nans += s.nans
		t.decimals.n += s.N
		t.decimals.sum, err = t.decimals.sum.Add(s.Sum) // AddDecimal's limit would depend on the cells' order
		return rest, err
	case TagSumFloat, TagAvgFloat:
		s, rest, err := ReadFloatSum(cells[1:])
		if s.N > 0 {
			t.addFloat(s.Sum, 1)
			t.floats.n += s.N - 1
		}
		return rest, err
	default:
		return nil, errNoNumber
	}
}

func (t *Totals) addFloat(f float64, sign int64) {
	switch {
	case math.IsNaN(f):
		t.special[0] += sign
	case math.IsInf(f, 1):
		t.special[1] += sign
	case math.IsInf(f, -1):
		t.special[2] += sign
	default:
		fraction, exp := math.Frexp(f)
		t.floats.add(int64(math.Ldexp(fraction, 53)), exp-53, sign, t.squared)
	}
}

func (t *Totals) addDecimal(d decimal.Decimal, sign int64) (err error) {
	m, signed := &t.decimals, d
	if sign < 0 {
		signed = d.Neg()
	}
	m.n += sign
	if d.IsNaN() {
		t.nans += sign
		return nil
	}
	if m.sum, err = AddDecimal(m.sum, signed); err != nil || !t.squared {
		return err
	}
	square, err := d.Mul(signed)
	if err == nil {
		m.squares, err = AddDecimal(m.squares, square)
	}
	return err
}

// AppendCell appends the aggregate's cell for the numbers that t currently holds.
func (t *Totals) AppendCell(dst []byte) []byte {
	ints := IntSum{t.ints.n, int128Of(t.ints.sum.integer())}
	floats := t.floats.n + t.special[0] + t.special[1] + t.special[2]
	if t.squared {
		m := Moments{Tag: t.tag, ints: intMoments{n: ints.N, sum: ints.Sum}, decimals: t.decimals}
		var squares [24]byte
		t.ints.squares.integer().FillBytes(squares[:])
		for i := range m.ints.squares {
			m.ints.squares[i] = binary.BigEndian.Uint64(squares[16-8*i:])
		}
		m.floats = t.floats.moments()
		if floats > t.floats.n {
			m.floats = floatMoments{floats, math.NaN(), math.NaN()}
		}
		if t.nans != 0 {
			m.decimals.sum, m.decimals.squares = decimal.NaN(), decimal.NaN()
		}
		return m.Append(dst)
	}
	s := NumberSum{ints, FloatSum{floats, t.floatSum()}, DecimalSum{t.decimals.n, t.decimals.sum, t.nans}}
	dst = append(dst, byte(t.tag))
	switch t.tag {
	case TagSumInt, TagAvgInt:
		return s.ints.Append(dst)
	case TagSumFloat, TagAvgFloat:
		return s.floats.Append(dst)
	case TagSumDecimal, TagAvgDecimal:
		return s.decimals.Append(dst)
	default:
		return s.append(dst)
	}
}

func (t *Totals) floatSum() float64 {
	nan := t.special[0] > 0
	plus := t.special[1] > 0
	minus := t.special[2] > 0
	switch {
	case nan || plus && minus:
		return math.NaN()
	case plus:
		return math.Inf(1)
	case minus:
		return math.Inf(-1)
	case t.floats.sum.mantissa.Sign() == 0: // as in each sum of other numbers, which then needs no allocation
		return 0
	}
	f, _ := t.floats.sum.float().Float64()
	return f
}

// Save appends the state: a byte that says which of integers, floats and decimals follow, and those parts.
func (t *Totals) Save(dst []byte) []byte {
	at := len(dst)
	dst = append(dst, 0)
	if t.ints.n != 0 {
		dst[at] |= hasInts
		dst = t.ints.append(dst)
	}
	if t.floats.n != 0 || t.special != [3]int64{} {
		dst[at] |= hasFloats
		dst = t.floats.append(dst)
		for _, n := range t.special {
			dst = enc.AppendVarint(dst, n)
		}
	}
	if t.decimals.n != 0 {
		dst[at] |= hasDecimals
		dst = DecimalSum{t.decimals.n, t.decimals.sum, t.nans}.Append(dst)
		dst = value.AppendBinary(dst, value.DecimalOf(t.decimals.squares))
	}
	return dst
}

// Load reads into empty Totals what Save has appended. An empty b leaves them empty.
func (t *Totals) Load(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	r := enc.NewReader(b[1:])
	if b[0]&hasInts != 0 {
		t.ints.read(r)
	}
	if b[0]&hasFloats != 0 {
		t.floats.read(r)
		t.special = [3]int64{r.Varint(), r.Varint(), r.Varint()}
	}
	if b[0]&hasDecimals == 0 || r.Err() != nil {
		return r.Done()
	}
	s, rest, err := ReadDecimalSum(r.Rest())
	if err == nil {
		t.decimals.n = s.N
		t.decimals.sum = s.Sum
		t.nans = s.nans
		t.decimals.squares, _, err = readDecimal(rest)
	}
	return err
}

// exactSums are the count, the sum and the sum of the squares of binary fractions.
type exactSums struct {
	n            int64
	sum, squares dyadic
}

// add adds mantissa * 2^exp, or subtracts it if sign is -1.
func (s *exactSums) add(mantissa int64, exp int, sign int64, squared bool) {
	var m, signed big.Int
	m.SetInt64(mantissa)
	signed.Set(&m)
	if sign < 0 {
		signed.Neg(&m)
	}
	s.n += sign
	if squared {
		s.squares.add(m.Mul(&m, &signed), 2*exp)
	}
	s.sum.add(&signed, exp)
}

// moments computes the mean and the sum of squared deviations exactly, and rounds each to a float.
func (s *exactSums) moments() floatMoments {
	m := floatMoments{n: s.n}
	if s.n > 0 {
		sum, _ := s.sum.float().Rat(nil)
		squares, _ := s.squares.float().Rat(nil)
		mean := new(big.Rat).Quo(sum, big.NewRat(s.n, 1))
		m.mean, _ = mean.Float64()
		m.m2, _ = squares.Sub(squares, sum.Mul(sum, mean)).Float64()
	}
	return m
}

func (s *exactSums) append(dst []byte) []byte {
	return s.squares.append(s.sum.append(enc.AppendVarint(dst, s.n)))
}

func (s *exactSums) read(r *enc.Reader) {
	s.n = r.Varint()
	s.sum.read(r)
	s.squares.read(r)
}

// dyadic is the number mantissa * 2^exp. The mantissa is odd, except that zero has mantissa 0 and exponent 0.
type dyadic struct {
	mantissa big.Int
	exp      int
}

// add adds m * 2^exp. It changes m.
func (d *dyadic) add(m *big.Int, exp int) {
	if exp < d.exp {
		d.mantissa.Lsh(&d.mantissa, uint(d.exp-exp))
		d.exp = exp
	}
	d.mantissa.Add(&d.mantissa, m.Lsh(m, uint(exp-d.exp)))
	if d.mantissa.Sign() == 0 {
		d.exp = 0
	}
	zeros := d.mantissa.TrailingZeroBits()
	d.mantissa.Rsh(&d.mantissa, zeros)
	d.exp += int(zeros)
}

// integer returns d as an integer. d must be a sum of integers, so that its exponent is not negative.
func (d *dyadic) integer() *big.Int { return new(big.Int).Lsh(&d.mantissa, uint(d.exp)) }

// float returns the number without rounding it.
func (d *dyadic) float() *big.Float {
	f := new(big.Float).SetInt(&d.mantissa)
	return f.SetMantExp(f, d.exp)
}

func (d *dyadic) append(dst []byte) []byte {
	return enc.AppendBytes(enc.AppendBool(enc.AppendVarint(dst, int64(d.exp)), d.mantissa.Sign() < 0), d.mantissa.Bytes())
}

func (d *dyadic) read(r *enc.Reader) {
	exp, negative := r.Int32(), r.Bool()
	d.exp = int(exp)
	if d.mantissa.SetBytes(r.Bytes()).Sign() != 0 && negative {
		d.mantissa.Neg(&d.mantissa)
	}
}
