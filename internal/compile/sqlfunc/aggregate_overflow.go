package sqlfunc

import "math"

// A sum of floats may be infinite because one of its terms is, and fails only if it has overflowed. The accumulators
// cannot tell the two apart, so the aggregate also counts the terms that are not finite.

var (
	notFinite = helper("not_finite(float8) bool", pure1(isNotFinite))
	// checkedTotal takes a result, and the number of its inputs that are not finite.
	checkedTotal = helper("check_overflow(float8,int8) float8!", fn2(func(total float64, special int64) (float64, error) {
		if isNotFinite(total) && special == 0 {
			return 0, errOverflow
		}
		return total, nil
	}))
)

func isNotFinite(f float64) bool { return math.IsInf(f, 0) || math.IsNaN(f) }

// checked returns a sum, mean or variance of the call's argument that fails if it has overflowed. Those of reals
// cannot, because they are computed in double precision.
func (a *aggregation) checked(total Value) Value {
	x := a.Args[0]
	if x.Type != Float8 {
		return total
	}
	total.X = checkedTotal.node(total.X, a.countIf(notFinite.node(x.X)).X)
	return total
}
