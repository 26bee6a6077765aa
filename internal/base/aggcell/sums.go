package aggcell

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

// meanPlaces is the minimum number of decimal places to which a mean of decimals is computed.
const meanPlaces = 16

// IntSum is the payload of sums and means of integers. n counts the values; with none the sum is 0.
type IntSum struct {
	N   int64
	Sum Int128
}

func (s *IntSum) merge(o IntSum) error {
	n, ok := addCount(s.N, o.N)
	if !ok {
		return errTooMany
	}
	if !s.Sum.AddWide(o.Sum) {
		return errWide
	}
	s.N = n
	return nil
}

// Append appends the payload.
func (s IntSum) Append(dst []byte) []byte {
	return appendInt128(binary.AppendUvarint(dst, uint64(s.N)), s.Sum)
}

// Result returns the sum or the mean, or null if there was no value.
func (s IntSum) Result(mean bool) value.Value {
	switch {
	case s.N == 0:
		return value.NullValue()
	case mean:
		return value.FloatOf(s.Sum.divide(s.N))
	}
	return value.WideIntOf(s.Sum.Hi, s.Sum.Lo)
}

// ReadIntSum decodes the payload at the start of b.
func ReadIntSum(b []byte) (s IntSum, rest []byte, err error) {
	if s.N, b, err = readCount(b); err != nil {
		return s, nil, err
	}
	var w int
	s.Sum, w = ReadInt128(b)
	if w <= 0 {
		return s, nil, ErrCut
	}
	return s, b[w:], nil
}

func readCount(b []byte) (n int64, rest []byte, err error) {
	u, w := binary.Uvarint(b)
	if w <= 0 || u > math.MaxInt64 {
		return 0, nil, ErrCut
	}
	return int64(u), b[w:], nil
}

// FloatSum is the payload of sums and means of floats.
type FloatSum struct {
	N   int64
	Sum float64
}

func (s *FloatSum) merge(o FloatSum) error {
	n, ok := addCount(s.N, o.N)
	if !ok {
		return errTooMany
	}
	switch {
	case s.N == 0: // assign instead of adding, because 0 + -0 would lose the sign
		s.Sum = o.Sum
	case o.N != 0:
		s.Sum += o.Sum
	}
	s.N = n
	return nil
}

// Append appends the payload.
func (s FloatSum) Append(dst []byte) []byte {
	return appendFloat(binary.AppendUvarint(dst, uint64(s.N)), s.Sum)
}

func appendFloat(dst []byte, f float64) []byte {
	if f != f {
		f = math.NaN()
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f))
}

// Result returns the sum or the mean, or null if there was no value.
func (s FloatSum) Result(mean bool) value.Value {
	switch {
	case s.N == 0:
		return value.NullValue()
	case mean:
		return value.FloatOf(s.Sum / float64(s.N))
	}
	return value.FloatOf(s.Sum)
}

// ReadFloatSum decodes the payload at the start of b.
func ReadFloatSum(b []byte) (s FloatSum, rest []byte, err error) {
	if s.N, b, err = readCount(b); err != nil {
		return s, nil, err
	}
	if len(b) < 8 {
		return s, nil, ErrCut
	}
	s.Sum = math.Float64frombits(binary.LittleEndian.Uint64(b))
	return s, b[8:], nil
}

// maxSumDigits limits the digits before the decimal point in the sum of one partition in one batch. The total of fewer
// than 10^20 such sums stays within decimal.MaxDigits, so merging them later in the store cannot fail.
const maxSumDigits = decimal.MaxDigits - 20

var errSumDigits = pgerror.Errorf(pgerror.NumericValueOutOfRange,
	"the sum has more than %d digits before the decimal point", maxSumDigits)

// AddDecimal adds d to a combiner's sum for one partition, for AppendSumDecimal and AppendAvgDecimal. It fails before
// the sum becomes too large for a state to merge.
func AddDecimal(sum, d decimal.Decimal) (decimal.Decimal, error) {
	sum, err := sum.Add(d)
	if err != nil {
		return sum, err
	}
	if _, exp, small := sum.Small(); small && exp <= maxSumDigits-20 {
		return sum, nil // no int64 has 20 digits
	}
	if sum.IntDigits() > maxSumDigits {
		return sum, errSumDigits
	}
	return sum, nil
}

// DecimalSum is the payload of sums and means of decimals.
type DecimalSum struct {
	N   int64
	Sum decimal.Decimal
	// nans counts the values that are NaN. They are among N, but not in Sum, so that they can be retracted.
	nans int64
}

func (s *DecimalSum) merge(o DecimalSum) error {
	n, ok := addCount(s.N, o.N)
	if !ok {
		return errTooMany
	}
	sum, err := s.Sum.Add(o.Sum)
	if err != nil {
		return err
	}
	s.N = n
	s.Sum = sum
	s.nans = s.nans + o.nans
	return nil
}

// Append writes the count and the sum. If there are NaNs, a NaN and their number come before the sum of the others.
func (s DecimalSum) Append(dst []byte) []byte {
	if s.Sum.IsNaN() { // the caller has not counted them
		s.Sum, s.nans = decimal.Decimal{}, 1
	}
	dst = binary.AppendUvarint(dst, uint64(s.N))
	if s.nans != 0 {
		dst = binary.AppendUvarint(value.AppendBinary(dst, value.DecimalOf(decimal.NaN())), uint64(s.nans))
	}
	return value.AppendBinary(dst, value.DecimalOf(s.Sum))
}

// Result returns the sum or the mean, or null if there was no value.
func (s DecimalSum) Result(mean bool) (value.Value, error) {
	switch {
	case s.N == 0:
		return value.NullValue(), nil
	case s.nans != 0:
		return value.DecimalOf(decimal.NaN()), nil
	case mean:
		q, err := s.Sum.Quo(decimal.FromInt(s.N), max(meanPlaces, -s.Sum.Exponent()))
		return value.DecimalOf(q), err
	}
	return value.DecimalOf(s.Sum), nil
}

// ReadDecimalSum decodes the payload at the start of b.
func ReadDecimalSum(b []byte) (s DecimalSum, rest []byte, err error) {
	if s.N, b, err = readCount(b); err != nil {
		return s, nil, err
	}
	if s.Sum, b, err = readDecimal(b); err != nil || !s.Sum.IsNaN() {
		return s, b, err
	}
	if s.nans, b, err = readCount(b); err != nil {
		return s, nil, err
	}
	s.Sum, rest, err = readDecimal(b)
	return s, rest, err
}

func readDecimal(b []byte) (d decimal.Decimal, rest []byte, err error) {
	v, rest, err := value.ViewBinary(b)
	switch {
	case err != nil:
		return d, nil, err
	case v.Kind() != value.Decimal:
		return d, nil, fmt.Errorf("it holds a %s, not a decimal", v.Kind())
	}
	return v.Decimal(), rest, nil
}

// NumberSum sums numbers whose types are known only at run time, such as undeclared JSON fields. It keeps integers and
// decimals separately from floats, so the sum is exact unless a float is added. The zero value is empty.
type NumberSum struct {
	ints     IntSum
	floats   FloatSum
	decimals DecimalSum
}

// AddInt adds an integer.
func (s *NumberSum) AddInt(i int64) error {
	return s.ints.merge(IntSum{N: 1, Sum: Int128{Hi: i >> 63, Lo: uint64(i)}})
}

// AddFloat adds a float.
func (s *NumberSum) AddFloat(f float64) error { return s.floats.merge(FloatSum{N: 1, Sum: f}) }

// AddDecimal adds a decimal.
func (s *NumberSum) AddDecimal(d decimal.Decimal) error {
	sum, err := AddDecimal(s.decimals.Sum, d)
	if err != nil {
		return err
	}
	s.decimals.N++
	s.decimals.Sum = sum
	return nil
}

// Add adds a number of any kind and ignores null. Anything else is an error.
func (s *NumberSum) Add(v value.Value) error {
	switch v.Kind() {
	case value.Null:
		return nil
	case value.Int:
		return s.AddInt(v.Int())
	case value.Float:
		return s.AddFloat(v.Float())
	case value.Decimal:
		return s.AddDecimal(v.Decimal())
	default:
		return fmt.Errorf("a %s can't be added up", v.Kind())
	}
}

// Merge adds the numbers of o, which come after those of s.
func (s *NumberSum) Merge(o *NumberSum) error {
	if err := s.ints.merge(o.ints); err != nil {
		return err
	}
	if err := s.floats.merge(o.floats); err != nil {
		return err
	}
	return s.decimals.merge(o.decimals)
}

// These flags in the first byte of a NumberSum's payload say which parts follow. Parts without values are left out.
const (
	hasInts byte = 1 << iota
	hasFloats
	hasDecimals
)

func (s *NumberSum) append(dst []byte) []byte {
	at := len(dst)
	dst = append(dst, 0)
	if s.ints.N != 0 {
		dst[at] |= hasInts
		dst = s.ints.Append(dst)
	}
	if s.floats.N != 0 {
		dst[at] |= hasFloats
		dst = s.floats.Append(dst)
	}
	if s.decimals.N != 0 {
		dst[at] |= hasDecimals
		dst = s.decimals.Append(dst)
	}
	return dst
}

func readNumberSum(b []byte) (s NumberSum, rest []byte, err error) {
	if len(b) == 0 || b[0] > hasInts|hasFloats|hasDecimals {
		return s, nil, ErrCut
	}
	parts, b := b[0], b[1:]
	if parts&hasInts != 0 {
		if s.ints, b, err = ReadIntSum(b); err != nil {
			return s, nil, err
		}
	}
	if parts&hasFloats != 0 {
		if s.floats, b, err = ReadFloatSum(b); err != nil {
			return s, nil, err
		}
	}
	if parts&hasDecimals != 0 {
		if s.decimals, b, err = ReadDecimalSum(b); err != nil {
			return s, nil, err
		}
	}
	return s, b, nil
}

// result returns the sum or the mean. The sum is a float if any number was a float, or else a decimal if any was a
// decimal, or else an integer. Each kind is summed separately, and the three sums are combined only here.
func (s *NumberSum) result(mean bool) (value.Value, error) {
	switch {
	case s.floats.N != 0:
		sum, err := s.exact()
		if err != nil {
			return value.NullValue(), err
		}
		f := FloatSum{N: s.ints.N + s.decimals.N, Sum: sum.Float64()}
		if err := f.merge(s.floats); err != nil {
			return value.NullValue(), err
		}
		return f.Result(mean), nil
	case s.decimals.N != 0:
		sum, err := s.exact()
		if err != nil {
			return value.NullValue(), err
		}
		return DecimalSum{N: s.ints.N + s.decimals.N, Sum: sum}.Result(mean)
	}
	return s.ints.Result(mean), nil
}

// exact is the sum of the integers and decimals.
func (s *NumberSum) exact() (decimal.Decimal, error) {
	i, err := decimal.FromBig(s.ints.Sum.Big(), 0)
	if err != nil {
		return i, err
	}
	if s.decimals.nans != 0 {
		return decimal.NaN(), nil
	}
	return i.Add(s.decimals.Sum)
}
