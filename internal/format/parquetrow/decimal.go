package parquetrow

import (
	"encoding/binary"
	"fmt"
	"math/big"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/decimal"
)

// In a row, a decimal is its unscaled value as a big-endian two's complement integer of decimalBytes, which is enough
// for Precision digits.
const decimalBytes = 16

// The digits that always fit into an integer of 32 and of 64 bits.
const (
	int32Digits = 9
	int64Digits = 18
)

var modulus = new(big.Int).Lsh(big.NewInt(1), 8*decimalBytes)

// powersOfTen has those up to the exponent Precision.
var powersOfTen = func() (all [Precision + 1]big.Int) {
	for i := range all {
		all[i].Exp(big.NewInt(10), big.NewInt(int64(i)), nil)
	}
	return all
}()

// appendUnscaled appends d * 10^scale. It fails unless that is a whole number of at most precision digits.
func appendUnscaled(dst []byte, d decimal.Decimal, precision, scale int) ([]byte, error) {
	if small, ok := smallUnscaled(d, precision, scale); ok {
		return appendWide(dst, small), nil
	}
	up := int(d.Exponent()) + scale
	if up < 0 {
		return nil, fmt.Errorf("%s has more than %d digits behind the point", d, scale)
	}
	n := d.Coefficient()
	if up <= Precision {
		n.Mul(n, &powersOfTen[up])
	}
	if (up > Precision && n.Sign() != 0) || n.CmpAbs(&powersOfTen[precision]) >= 0 {
		return nil, fmt.Errorf("%s has more than %d digits before the point, where %d are kept behind it", d, precision-scale, scale)
	}
	if n.Sign() < 0 {
		n.Add(n, modulus)
	}
	dst = appendWide(dst, 0)
	n.FillBytes(dst[len(dst)-decimalBytes:])
	return dst, nil
}

// smallUnscaled returns d * 10^scale, if that is a whole number of at most precision digits and of at most int64Digits.
func smallUnscaled(d decimal.Decimal, precision, scale int) (_ int64, ok bool) {
	coefficient, exponent, isSmall := d.Small()
	up := int(exponent) + scale
	room := min(precision, int64Digits) - up
	if !isSmall || up < 0 || room < 0 {
		return 0, false
	}
	limit := powersOfTen[room].Int64()
	return coefficient * powersOfTen[up].Int64(), -limit < coefficient && coefficient < limit
}

// appendWide appends an integer as a decimal of a row.
func appendWide(dst []byte, n int64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(n>>63))
	return binary.BigEndian.AppendUint64(dst, uint64(n))
}

// decimalType returns the physical type of the field's decimals.
func (f *Field) decimalType() parquet.Type {
	switch {
	case !f.isIceberg():
		return parquet.FixedLenByteArrayType(decimalBytes)
	case f.precision() <= int32Digits:
		return parquet.Int32Type
	case f.precision() <= int64Digits:
		return parquet.Int64Type
	}
	return parquet.FixedLenByteArrayType(powersOfTen[f.precision()].BitLen()/8 + 1)
}

// storedDecimal converts a decimal of a row to a physical type.
func storedDecimal(wide []byte, t parquet.Type) parquet.Value {
	low := int64(binary.BigEndian.Uint64(wide[8:]))
	switch t.Kind() {
	case parquet.Int32:
		return parquet.Int32Value(int32(low))
	case parquet.Int64:
		return parquet.Int64Value(low)
	default:
		return parquet.FixedLenByteArrayValue(wide[decimalBytes-t.Length():])
	}
}

// appendStoredDecimal is the inverse of storedDecimal.
func appendStoredDecimal(dst []byte, v parquet.Value) []byte {
	switch v.Kind() {
	case parquet.Int32:
		return appendWide(dst, int64(v.Int32()))
	case parquet.Int64:
		return appendWide(dst, v.Int64())
	default:
		stored := v.ByteArray()
		dst = appendWide(dst, int64(int8(stored[0])>>7))
		copy(dst[len(dst)-len(stored):], stored)
		return dst
	}
}
