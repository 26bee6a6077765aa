package sqlfunc

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

type timeOfDay = pgtext.TimeOfDay

// timeOfStamp is null for an infinite timestamp.
var timeOfStamp = helper("time(timestamp) time?", pure1(func(s stamp) timeOfDay { return wrapped(int64(s)) }))

func init() {
	define("+(time,interval) time", pure2(func(t timeOfDay, v interval) timeOfDay { return wrapped(int64(t) + v.Micros%pgtext.Day) }))
	commuted("+(interval,time) time", "+")
	define("-(time,interval) time", pure2(func(t timeOfDay, v interval) timeOfDay { return wrapped(int64(t) - v.Micros%pgtext.Day) }))
	define("-(time,time) interval", pure2(func(a, b timeOfDay) interval { return interval{Micros: int64(a - b)} }))
	define("+(date,time) timestamp!", pure2(func(day stamp, t timeOfDay) stamp { return day + stamp(t) }))
	commuted("+(time,date) timestamp", "+")
	define("make_time(int4,int4,float8) time!", fnN(func(a list) (timeOfDay, error) {
		s, err := makeTimestamp(append(list{value.IntOf(1970), value.IntOf(1), value.IntOf(1)}, a...))
		return timeOfDay(s), err
	}))
}

func parseTimeOfDay(s string) timeOfDay {
	t, _ := pgtext.ParseTimeOfDay(s) // a kernel has written it
	return t
}

// wrapped returns the time of day that is some microseconds after a midnight.
func wrapped(micros int64) timeOfDay { return timeOfDay((micros%pgtext.Day + pgtext.Day) % pgtext.Day) }

// hasTimeOfDay reports whether a type can be cast to time.
func hasTimeOfDay(t Type) bool { return t.Is(Timestamp) || t.Is(Timestamptz) || t == Interval }

// castToTime converts a value of a type that hasTimeOfDay.
func castToTime(v value.Value, from Type) value.Value {
	switch {
	case from == Interval:
		return value.StringOf(wrapped(decodeInterval(v.Str()).Micros).String())
	case v.Instant().IsInfinite():
		return value.NullValue()
	}
	return value.StringOf(wrapped(int64(stampOf(v.Instant()))).String())
}

// roundTimeOfDay rounds to the digits of a type, with halves upwards.
func roundTimeOfDay(t timeOfDay, to Type) timeOfDay {
	unit := timeOfDay(resolution(to).Microseconds())
	return (t + unit/2) / unit * unit
}
