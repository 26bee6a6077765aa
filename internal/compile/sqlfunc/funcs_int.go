package sqlfunc

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

var errDivision = pgerror.New(pgerror.DivisionByZero, "division by zero")

var intTypes = []Type{Int2, Int4, Int8}

func init() {
	for i, l := range intTypes {
		for j, r := range intTypes {
			w := widthOf(intTypes[max(i, j)])
			operands := fmt.Sprintf("(%s,%s) %s!", l.Kind, r.Kind, w.t.Kind)
			define("+"+operands, columns(w.add))
			define("-"+operands, columns(w.subtract))
			define("*"+operands, columns(w.multiply))
			define("/"+operands, fn2(w.divide))
		}
		defineInts(widthOf(l))
	}
	define("to_hex(int4) text", pure1(func(n int64) string { return strconv.FormatUint(uint64(uint32(n)), 16) }))
	define("to_hex(int8) text", pure1(func(n int64) string { return strconv.FormatUint(uint64(n), 16) }))
}

func defineInts(w width) {
	one, two := fmt.Sprintf("(%s) %[1]s", w.t.Kind), fmt.Sprintf("(%s,%[1]s) %[1]s", w.t.Kind)
	rewrite("+"+one, itself)
	define("-"+one+"!", fn1(func(a int64) (int64, error) { return w.divide(a, -1) }))
	define("abs"+one+"!", fn1(func(a int64) (int64, error) { return w.divide(a, a>>63|1) }))
	alias("@"+one, "abs")
	define("%"+two+"!", columns(remainders))
	alias("mod"+two, "%")
	define("&"+two, pure2(func(a, b int64) int64 { return a & b }))
	define("|"+two, pure2(func(a, b int64) int64 { return a | b }))
	define("#"+two, pure2(func(a, b int64) int64 { return a ^ b }))
	define("~"+one, pure1(func(a int64) int64 { return ^a }))

	// Like the processor, PostgreSQL takes the distance of a shift modulo the width, and shifts a smallint in 32 bits.
	shift, mask := fmt.Sprintf("(%s,int4) %[1]s", w.t.Kind), int64(max(w.t.Bits(), 32)-1)
	define("<<"+shift, pure2(func(a, n int64) int64 { return w.wrap(a << (n & mask)) }))
	define(">>"+shift, pure2(func(a, n int64) int64 { return a >> (n & mask) }))
}

func itself(args []Value) (Value, error) { return args[0], nil }

// width does the arithmetic of one integer type.
type width struct {
	t      Type
	unused uint // the high bits of an int64 that only repeat the sign
}

func widthOf(t Type) width { return width{t, uint(64 - t.Bits())} }

func (w width) wrap(n int64) int64 { return n << (w.unused & 63) >> (w.unused & 63) }

func (w width) add(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
	a := args[0].Int
	b := args[1].Int
	o := out.Int
	for _, r := range sel {
		n := a[r] + b[r]
		o[r] = n
		if (n > a[r]) != (b[r] > 0) || w.wrap(n) != n {
			c.Fail(r, outOfRange(w.t))
		}
	}
}

func (w width) subtract(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
	a := args[0].Int
	b := args[1].Int
	o := out.Int
	for _, r := range sel {
		n := a[r] - b[r]
		o[r] = n
		if (n < a[r]) != (b[r] > 0) || w.wrap(n) != n {
			c.Fail(r, outOfRange(w.t))
		}
	}
}

func (w width) multiply(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
	a := args[0].Int
	b := args[1].Int
	o := out.Int
	for _, r := range sel {
		x, y := a[r], b[r]
		high, low := bits.Mul64(uint64(x), uint64(y))
		n := int64(low)
		// The high word of the signed product is that of the unsigned one, less each operand where the other is negative.
		o[r] = n
		if int64(high)-x>>63&y-y>>63&x != n>>63 || w.wrap(n) != n {
			c.Fail(r, outOfRange(w.t))
		}
	}
}

func (w width) divide(a, b int64) (int64, error) {
	switch {
	case b == 0:
		return 0, errDivision
	case b == -1 && a == math.MinInt64>>w.unused:
		return 0, outOfRange(w.t)
	}
	return a / b, nil
}

func remainders(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
	a := args[0].Int
	b := args[1].Int
	o := out.Int
	for _, r := range sel {
		if b[r] == 0 {
			c.Fail(r, errDivision)
			continue
		}
		o[r] = a[r] % b[r]
	}
}
