package sqlfunc

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// A bitwise aggregate counts the values that have each bit, so it can take a value back.

// bitRules decide a bit of the result, given how many of a group's values have it.
var bitRules = map[string]func(set, all int64) bool{
	"bit_and": func(set, all int64) bool { return set == all },
	"bit_or":  func(set, _ int64) bool { return set > 0 },
	"bit_xor": func(set, _ int64) bool { return set%2 == 1 },
}

// fromBitCounts takes the number of values, and then the count of each bit from the sign down. Its parameter names the
// rule.
var fromBitCounts = helper("bits(int8) any?", perCall(func(call *scalar.Expr) kernel {
	isSet := bitRules[call.Name]
	return fnN(func(counts list) (n int64, _ error) {
		all, unused := counts[0].Int(), 65-len(counts)
		for _, set := range counts[1:] {
			n <<= 1
			if isSet(set.Int(), all) {
				n |= 1
			}
		}
		return n << unused >> unused, nullUnless(all > 0)
	})
}))

func init() {
	for name := range bitRules { // order: each name is defined by itself
		aggregate(name, (*aggregation).buildBits, "int2", "int4", "int8")
	}
}

func (a *aggregation) buildBits() (Value, error) {
	if a.Name == "bit_xor" && a.Distinct { // only there do repeated values matter
		return Value{}, a.refuseDistinct()
	}
	t, x := a.Args[0].Type, Value{X: a.Args[0].X, Type: Int8}
	counts := []*scalar.Expr{a.countIf(present(x.X)).X}
	for bit := t.Bits() - 1; bit >= 0; bit-- {
		masked := op("&", x, Constant(Int8, value.IntOf(1<<bit)))
		counts = append(counts, a.countIf(op("<>", masked, integer(0)).X).X)
	}
	return Value{X: fromBitCounts.typed(a.Name, t, counts...), Type: t}, nil
}
