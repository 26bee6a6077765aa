package delimited

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
)

// AppendEpoch appends a time as a whole number of units since 1970. It fails if no such number of 64 bits is exact. The
// unit must divide a second, or be a multiple of one.
func AppendEpoch(dst []byte, at value.Instant, unit time.Duration) ([]byte, error) {
	if at.IsInfinite() {
		return dst, fmt.Errorf("%s cannot be written as a number", at.Value())
	}
	n, isWhole, fits := inUnits(at.Time(), unit)
	switch {
	case !isWhole:
		return dst, batch.WithRemedy(fmt.Errorf("%s is not a whole number of units of %s", at.Value(), unit),
			"truncate the time to that unit before the sink, or write a smaller unit")
	case !fits:
		return dst, batch.WithRemedy(fmt.Errorf("%s is too far from 1970 to count in units of %s", at.Value(), unit), "write a larger unit")
	}
	return strconv.AppendInt(dst, n, 10), nil
}

// inUnits returns the number of units from 1970 to t. It is valid only if it is whole and fits in 64 bits.
func inUnits(t time.Time, unit time.Duration) (n int64, isWhole, fits bool) {
	seconds := t.Unix()
	nanos := time.Duration(t.Nanosecond())
	if unit >= time.Second {
		perUnit := int64(unit / time.Second)
		return seconds / perUnit, nanos == 0 && seconds%perUnit == 0, true
	}
	perSecond := int64(time.Second / unit)
	fraction := int64(nanos / unit)
	if seconds < 0 { // with the same sign for both parts, the bound below cannot overflow
		seconds++
		fraction -= perSecond
		fits = seconds >= (math.MinInt64-fraction)/perSecond
	} else {
		fits = seconds <= (math.MaxInt64-fraction)/perSecond
	}
	return seconds*perSecond + fraction, nanos%unit == 0, fits
}
