package pgtext

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// TimeOfDay is a value of the type time, in microseconds from 0 to Day.
type TimeOfDay int64

// String writes the time as in 04:05:06.7. These texts sort as their times do.
func (t TimeOfDay) String() string { return Interval{Micros: int64(t)}.String() }

// ParseTimeOfDay reads a time such as 04:05, 04:05:06.7 or 4:05 PM. As in PostgreSQL, it ignores a date before the time
// and an offset after it.
func ParseTimeOfDay(s string) (TimeOfDay, error) {
	r := cursor{rest: strings.ToUpper(strings.Trim(s, Spaces))}
	afterDate := r
	if strings.IndexByte(r.rest, '-') == len("2006") {
		if _, ok := afterDate.date(); ok && afterDate.skip(" ") {
			r = afterDate
		}
	}
	ok := r.rest != "" && isDigit(r.rest[0])
	micros, valid := r.timeOfDay()
	r.rest = strings.TrimLeft(r.rest, " ")
	if afternoon := r.skip("PM"); afternoon || r.skip("AM") {
		ok = ok && r.require(micros < 13*Hour, pgerror.DatetimeFieldOverflow)
		micros %= 12 * Hour
		if afternoon {
			micros += 12 * Hour
		}
	}
	r.rest = strings.TrimLeft(r.rest, " ")
	if ok && r.rest != "" && !strings.Contains(r.rest, "/") {
		_, ok = r.zone()
	}
	if !ok || !valid || r.rest != "" {
		return 0, pgerror.Errorf(r.code(), "%.60q is not a time of the form 23:59:59.999999", s)
	}
	return TimeOfDay(micros), nil
}
