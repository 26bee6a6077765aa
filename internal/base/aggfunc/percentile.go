package aggfunc

import (
	"fmt"
	"math"
	"strings"
)

// Percentile is SQL's percentile_cont or percentile_disc. It rounds as PostgreSQL does, unlike QuantileRank.
type Percentile struct {
	Share  float64 // from 0 to 1
	Method Method
}

// Method says what a Percentile is if it falls between two values. The values appear in stored plans.
type Method string

// The methods.
const (
	Continuous Method = "cont" // interpolates floats
	Discrete   Method = "disc" // picks a value of any type
)

// Position returns where the percentile is among n sorted values: at an index from 0, and then a fraction of the way to
// the next value.
func (p Percentile) Position(n int64) (index int64, fraction float64) {
	if p.Method == Discrete {
		return max(int64(math.Ceil(p.Share*float64(n)))-1, 0), 0
	}
	whole, fraction := math.Modf(float64(p.Share * float64(n-1)))
	return int64(whole), fraction
}

// Interpolate returns the number that is a fraction of the way from one number to another.
func Interpolate(from, to, fraction float64) float64 {
	return from + float64(fraction*(to-from)) // the conversion rules out a fused operation, which rounds differently
}

// EncodePercentiles returns the Call.Param of Percentiles.
func EncodePercentiles(all []Percentile) string {
	var texts []string
	for _, p := range all {
		texts = append(texts, fmt.Sprintf("%s %g", p.Method, p.Share))
	}
	return strings.Join(texts, ", ")
}

// DecodePercentiles reads a result of EncodePercentiles.
func DecodePercentiles(param string) (all []Percentile) {
	for text := range strings.SplitSeq(param, ", ") {
		var p Percentile
		if _, err := fmt.Sscan(text, &p.Method, &p.Share); err != nil {
			panic(fmt.Sprintf("aggfunc: percentiles %q: %v", param, err))
		}
		all = append(all, p)
	}
	return all
}
