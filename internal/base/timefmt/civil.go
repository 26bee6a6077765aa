package timefmt

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

// civil is a date and a time of day as they are written, with what the text says about their zone.
type civil struct {
	year, month, day           int
	hour, minute, second, nano int

	hasOffset bool
	offset    int    // seconds east of UTC
	zone      string // a name or an abbreviation; an offset takes precedence
}

var monthDays = [...]int{31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}

func (c *civil) valid() bool {
	if c.month < 1 || c.month > 12 || c.day < 1 || c.hour > 23 || c.minute > 59 || c.second > 59 {
		return false
	}
	return c.day <= monthDays[c.month-1] || c.month == 2 && c.day == 29 && isLeap(c.year)
}

func isLeap(year int) bool { return year%4 == 0 && (year%100 != 0 || year%400 == 0) }

// wall returns c as seconds since 1970, reading its date and time as UTC.
func (c *civil) wall() int64 {
	// Years begin in March here, so that the leap day is the last one. The extra 400 years keep y positive.
	y, m := int64(c.year)+400, int64(c.month)-3
	if m < 0 {
		y, m = y-1, m+12
	}
	days := 365*y + y/4 - y/100 + y/400 + (153*m+2)/5 + int64(c.day) - 1 - 719468 - 146097
	return days*86400 + int64(c.hour*3600+c.minute*60+c.second)
}

// instant validates and converts c. zone applies if c has none of its own; nil is UTC.
func (c *civil) instant(zone *time.Location) (value.Instant, error) {
	if !c.valid() {
		return value.Instant{}, errNoDate
	}
	wall := c.wall()
	offset := c.offset
	switch {
	case c.hasOffset:
	case c.zone != "":
		var ok bool
		if offset, ok = namedOffset(c.zone, wall, zone); !ok {
			return value.Instant{}, errZoneName
		}
	case zone != nil:
		offset = offsetAtWall(wall, zone)
	}
	t, err := value.Unix(wall-int64(offset), int64(c.nano))
	if err != nil {
		return t, errRange
	}
	return t, nil
}

// fractionUnits are the nanoseconds that each digit of a fraction stands for.
var fractionUnits = [...]int{1e8, 1e7, 1e6, 1e5, 1e4, 1e3, 1e2, 1e1, 1}

// readUTC is the fast path for the most common spelling, 2006-01-02T15:04:05Z, with up to nine digits of a fraction.
func (c *civil) readUTC(s string) bool {
	if len(s) < 20 || s[4] != '-' || s[7] != '-' || s[10] != 'T' || s[13] != ':' || s[16] != ':' || s[len(s)-1] != 'Z' {
		return false
	}
	if len(s) > 20 && (s[19] != '.' || len(s) == 21 || len(s) > 30) {
		return false
	}
	ok := true
	two := func(i int) int {
		hi, lo := s[i]-'0', s[i+1]-'0'
		ok = ok && hi <= 9 && lo <= 9
		return int(hi)*10 + int(lo)
	}
	c.year = two(0)*100 + two(2)
	c.month = two(5)
	c.day = two(8)
	c.hour = two(11)
	c.minute = two(14)
	c.second = two(17)
	for i := 20; i < len(s)-1; i++ {
		ok = ok && s[i]-'0' <= 9
		c.nano += int(s[i]-'0') * fractionUnits[i-20]
	}
	return ok
}

// readDate is the fast path for the most common spelling of a date, 2006-01-02.
func (c *civil) readDate(s string) bool {
	if len(s) != 10 || s[4] != '-' || s[7] != '-' {
		return false
	}
	n := 0
	for _, i := range [...]int{0, 1, 2, 3, 5, 6, 8, 9} {
		if !isDigit(s[i]) {
			return false
		}
		n = 10*n + int(s[i]-'0')
	}
	*c = civil{year: n / 10000, month: n / 100 % 100, day: n % 100}
	return true
}

// setHalf converts the hour of a 12-hour clock.
func (c *civil) setHalf(pm bool) bool {
	if c.hour > 12 {
		return false
	}
	c.hour %= 12
	if pm {
		c.hour += 12
	}
	return true
}
