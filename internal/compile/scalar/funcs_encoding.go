package scalar

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func init() {
	encoder := func(name string, f func(dst, src []byte) []byte) *Function {
		run := recode(2, func(dst, src []byte) ([]byte, error) { return f(dst, src), nil })
		return extra(name,
			overload{params: params(tBytes), result: tString, run: run},
			overload{params: params(tString), result: tString, run: run})
	}
	registerExtra(
		encoder("to_base64", base64.StdEncoding.AppendEncode).builds(times(2)),
		encoder("to_hex", hex.AppendEncode).builds(times(2)),
		extra("from_base64", overload{params: params(tString), result: tBytes, run: recode(1, decodeBase64)}).builds(times(1)),
		extra("from_hex", overload{params: params(tString), result: tBytes, run: recode(1, decodeHex)}).builds(times(1)),
		extra("unscaled_decimal",
			overload{params: params(tBytes, tInt), result: tDecimal, run: map2(strs, ints, decs, unscaledBytes)},
			overload{params: params(tString, tInt), result: tDecimal, run: map2(strs, ints, decs, unscaledBase64)},
			overload{params: params(tInt, tInt), result: tDecimal, run: map2(ints, ints, decs, unscaledInt)}),
	)
}

// recode makes a loop of a function that appends at most about growth bytes for each byte of its argument.
func recode(growth int, f func(dst, src []byte) ([]byte, error)) loop {
	return func(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
		for _, r := range sel {
			src := args[0].Str[r]
			size := growth*len(src) + 4
			if !m.charge(r, size, out) {
				continue
			}
			dst, err := f(m.arena.Tail(size), src)
			if err != nil {
				c.fail(r, err)
				continue
			}
			out.Str[r] = m.arena.Take(dst)
		}
	}
}

// decodeBase64 accepts the standard and the URL alphabet, with or without padding.
func decodeBase64(dst, src []byte) ([]byte, error) {
	encoding := base64.RawStdEncoding
	if bytes.ContainsAny(src, "-_") {
		encoding = base64.RawURLEncoding
	}
	dst, err := encoding.AppendDecode(dst, bytes.TrimRight(src, "=\r\n"))
	if err != nil {
		return nil, fmt.Errorf("%s is not base64", quote(value.StringOf(vec.Text(src))))
	}
	return dst, nil
}

// decodeHex accepts the prefixes 0x and \x, which SQL databases write.
func decodeHex(dst, src []byte) ([]byte, error) {
	digits := src
	if len(src) >= 2 && (src[0] == '0' || src[0] == '\\') && src[1]|0x20 == 'x' {
		digits = src[2:]
	}
	dst, err := hex.AppendDecode(dst, digits)
	if err != nil {
		return nil, fmt.Errorf("%s is not an even number of hexadecimal digits", quote(value.StringOf(vec.Text(src))))
	}
	return dst, nil
}

var (
	errUnscaledSize = fmt.Errorf("an unscaled value has 1 to %d bytes", decimal.MaxDigits)
	errUnscaledExp  = errors.New("the scale must be between -1000 and 1000")
)

func unscaledInt(n, scale int64) (decimal.Decimal, error) {
	if scale < -decimal.MaxDigits || scale > decimal.MaxDigits {
		return decimal.Decimal{}, errUnscaledExp
	}
	return decimal.New(n, int32(-scale))
}

// unscaledBytes reads a big-endian two's complement integer, as Kafka Connect, Avro and Java's BigDecimal write it.
func unscaledBytes(b []byte, scale int64) (decimal.Decimal, error) {
	switch {
	case len(b) == 0 || len(b) > decimal.MaxDigits:
		return decimal.Decimal{}, errUnscaledSize
	case scale < -decimal.MaxDigits || scale > decimal.MaxDigits:
		return decimal.Decimal{}, errUnscaledExp
	case len(b) <= 8:
		n := int64(int8(b[0]))
		for _, c := range b[1:] {
			n = n<<8 | int64(c)
		}
		return decimal.New(n, int32(-scale))
	}
	n := new(big.Int).SetBytes(b)
	if b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	return decimal.FromBig(n, int32(-scale))
}

func unscaledBase64(text []byte, scale int64) (decimal.Decimal, error) {
	var buf [24]byte
	b, err := decodeBase64(buf[:0], text)
	if err != nil {
		return decimal.Decimal{}, err
	}
	return unscaledBytes(b, scale)
}
