package timefmt

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

var errDurationForm = errors.New(`a duration is a number and a unit, as in "500ms", "10s", "24h" or "7d"`)

// ParseDuration is time.ParseDuration with days of 24 hours, as in "7d", "1.5d" or "-1d12h".
func ParseDuration(s string) (time.Duration, error) {
	const day = 24 * time.Hour
	number, rest, hasDays := strings.Cut(s, "d")
	if !hasDays {
		number, rest = "0", s
	} else if rest == "" {
		rest = "0"
	}
	days, err := strconv.ParseFloat(number, 64)
	if err != nil || strings.Trim(number, "+-.0123456789") != "" {
		return 0, errDurationForm
	}
	d, err := time.ParseDuration(rest)
	if err != nil || hasDays && d < 0 {
		return 0, errDurationForm
	}
	if !hasDays {
		return d, nil
	}
	if math.Abs(days) > float64((math.MaxInt64-d)/day) {
		return 0, fmt.Errorf("%s is longer than 292 years", s)
	}
	if math.Signbit(days) {
		d = -d
	}
	return time.Duration(days*float64(day)) + d, nil
}
