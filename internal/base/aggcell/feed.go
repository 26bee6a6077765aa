package aggcell

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Feed accumulates dynamically typed values for one aggregate of one key. YAML pipelines use it for aggregates whose
// state is more than one value.
type Feed interface {
	// Add adds x; by is the second argument of two-argument aggregates. It copies what it keeps. It returns an error if
	// x is invalid for the aggregate or a limit is exceeded.
	Add(x, by value.Value) error
	// Append appends the cell.
	Append(dst []byte) []byte
}

// NewFeed returns an empty Feed for a function and a column type. param is the function's constant argument, and
// weighted selects `top` by weights. The function must be first_n, last_n, top, min_by, max_by, distinct, quantile,
// variance or stddev.
func NewFeed(fn, typ, param string, weighted bool) (Feed, error) {
	switch fn {
	case "first_n", "last_n":
		n, err := ParseLimit(param)
		return &Few{Limit: n, Last: fn == "last_n"}, err
	case "top":
		k, err := ParseLimit(param)
		return &Top{Limit: k, Weighted: weighted}, err
	case "min_by", "max_by":
		return &By{Max: fn == "max_by"}, nil
	case "distinct":
		return &HyperLogLog{}, nil
	case "quantile":
		p, err := ParseQuantile(param)
		return &Histogram{P: p}, err
	case "variance", "stddev":
		return &Moments{Tag: MomentsTag(typ, fn == "stddev")}, nil
	}
	panic(fmt.Sprintf("aggcell: %s has no feed", fn))
}
