package sqlfunc

import (
	"math"
	"math/big"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

func init() {
	define("width_bucket(float8,float8,float8,int4) int4!", bucketKernel(floatBucket))
	define("width_bucket(numeric,numeric,numeric,int4) int4!", bucketKernel(numericBucket))
	define("width_bucket(any,any[]) int4!", generically(func(t Type) kernel {
		return fn2(func(x value.Value, bounds list) (int64, error) {
			if slices.ContainsFunc(bounds, value.Value.IsNull) {
				return 0, pgerror.New(pgerror.NullValueNotAllowed, "the bounds of the buckets cannot be null")
			}
			return int64(sort.Search(len(bounds), func(i int) bool { return compare(x, bounds[i], t) < 0 })), nil
		})
	}))
}

// bucketKernel is width_bucket for buckets of equal width. within gets the values that are between the bounds.
func bucketKernel(within func(x, from, to value.Value, count int64) int64) kernel {
	return fnN(func(args list) (int64, error) {
		x := args[0]
		from := args[1]
		to := args[2]
		count := args[3].Int()
		direction := value.Compare(to, from)
		switch {
		case count <= 0:
			return 0, pgerror.New(pgerror.InvalidArgumentForWidthBucket, "the number of buckets must be above zero")
		case slices.ContainsFunc(args, isNaNValue):
			return 0, pgerror.New(pgerror.InvalidArgumentForWidthBucket, "the value and the bounds cannot be NaN")
		case direction == 0, x.Kind() == value.Float && (isNotFinite(from.Float()) || isNotFinite(to.Float())):
			return 0, pgerror.New(pgerror.InvalidArgumentForWidthBucket, "the bounds must be finite, and must differ")
		case direction*value.Compare(x, from) < 0:
			return 0, nil
		case direction*value.Compare(x, to) >= 0:
			return toInt(value.IntOf(count+1), Int4)
		}
		return within(x, from, to, count), nil
	})
}

func isNaNValue(v value.Value) bool {
	return v.Kind() == value.Float && math.IsNaN(v.Float()) || v.Kind() == value.Decimal && v.Decimal().IsNaN()
}

func floatBucket(x, from, to value.Value, count int64) int64 {
	n := float64(count)
	v := x.Float()
	a := from.Float()
	b := to.Float()
	if math.IsInf(n*(b-a), 0) {
		return min(int64(n*((v/2-a/2)/(b/2-a/2)))+1, count)
	}
	return int64(n*(v-a)/(b-a) + 1)
}

func numericBucket(x, from, to value.Value, count int64) int64 {
	exact := func(v value.Value) *big.Rat {
		r, _ := new(big.Rat).SetString(v.Decimal().String()) // it is not NaN
		return r
	}
	start := exact(from)
	position := new(big.Rat).Sub(exact(x), start)
	position.Mul(position, big.NewRat(count, 1))
	position.Quo(position, new(big.Rat).Sub(exact(to), start))
	return new(big.Int).Quo(position.Num(), position.Denom()).Int64() + 1
}
