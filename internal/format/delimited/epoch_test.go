package delimited

import (
	"math"
	"math/big"
	"testing"
	"time"
)

func TestUnitsAgreeWithExactArithmetic(t *testing.T) {
	anchors := []time.Time{
		time.Unix(0, 0), time.Unix(-86400, 0), time.Unix(0, math.MaxInt64), time.Unix(0, math.MinInt64),
		time.UnixMicro(math.MaxInt64), time.UnixMicro(math.MinInt64),
	}
	units := []time.Duration{time.Nanosecond, time.Microsecond, time.Millisecond, time.Second, 24 * time.Hour}
	for _, anchor := range anchors {
		for _, unit := range units {
			for _, shift := range []time.Duration{0, 1, -1, unit, -unit} {
				at := anchor.Add(shift)
				var want, rest big.Int
				want.Mul(big.NewInt(at.Unix()), big.NewInt(int64(time.Second)))
				want.Add(&want, big.NewInt(int64(at.Nanosecond())))
				want.DivMod(&want, big.NewInt(int64(unit)), &rest)
				n, isWhole, fits := inUnits(at, unit)
				if isWhole != (rest.Sign() == 0) || fits != want.IsInt64() || isWhole && fits && n != want.Int64() {
					t.Errorf("%s in %s: %d, whole %t, fits %t; want %s and %s", at, unit, n, isWhole, fits, &want, &rest)
				}
			}
		}
	}
}
