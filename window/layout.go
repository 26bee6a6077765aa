package window

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/zones"
)

// Layout defines the boundaries of time windows. Size, Slide and Offset are in nanoseconds. Size is above 0, Slide is
// from 0 (meaning Size) to Size, and Offset is at least 0 and less than the slide. A Layout is not safe for concurrent
// use.
type Layout struct {
	Size, Slide, Offset int64
	Zone                *time.Location // nil: UTC
	// Calendar says that the windows are calendar months. Size and Slide then count 31 days for each month, Offset is less
	// than 28 days, and Zone is not nil.
	Calendar bool

	// last caches the latest result of zoned, because looking up a zone's rules is slow. It is valid for the times in
	// [from, to).
	last     []int64
	from, to int64
}

// every returns the interval between the starts of consecutive windows.
func (l *Layout) every() int64 {
	if l.Slide > 0 {
		return l.Slide
	}
	return l.Size
}

// Start returns the start of the last window that holds the time nanos.
func (l *Layout) Start(nanos int64) int64 {
	if l.Zone == nil {
		return Start(nanos, l.every(), l.Offset)
	}
	return l.reached(l.wallStart(nanos))
}

// End returns the end of the window with the given start, or the maximum int64 on overflow.
func (l *Layout) End(start int64) int64 {
	if l.Zone == nil {
		return add(start, l.Size)
	}
	return l.reached(l.after(l.wallStart(start), l.Size))
}

// Starts appends the starts of all windows that hold the time nanos, the earliest first.
func (l *Layout) Starts(dst []int64, nanos int64) []int64 {
	if l.Zone != nil {
		return append(dst, l.zoned(nanos)...)
	}
	n, every := len(dst), l.every()
	start := Start(nanos, every, l.Offset)
	for {
		dst = append(dst, start)
		if start < math.MinInt64+every || add(start-every, l.Size) <= nanos {
			break
		}
		start -= every
	}
	slices.Reverse(dst[n:])
	return dst
}

// zoned implements Starts for a layout with a time zone. The result is valid until the next call.
func (l *Layout) zoned(nanos int64) []int64 {
	if len(l.last) > 0 && nanos >= l.from && nanos < l.to {
		return l.last
	}
	every := l.every()
	wall := l.wallStart(nanos)
	l.last = l.last[:0]
	l.from, l.to = l.reached(wall), l.reached(l.after(wall, every))
	for {
		end := l.reached(l.after(wall, l.Size))
		if end <= nanos {
			l.from = max(l.from, end)
			break
		}
		l.to = min(l.to, end)
		// If a clock change skips the start of a window, that window can begin at the same instant as the next one.
		if start := l.reached(wall); len(l.last) == 0 || start != l.last[len(l.last)-1] {
			l.last = append(l.last, start)
		}
		if wall < math.MinInt64+every {
			break
		}
		wall = l.after(wall, -every)
	}
	slices.Reverse(l.last)
	return l.last
}

// wallStart returns the start of the last window that has begun by the time nanos, in the zone's wall-clock time.
func (l *Layout) wallStart(nanos int64) int64 {
	_, off := time.Unix(0, nanos).In(l.Zone).Zone()
	every := l.every()
	wall := l.floor(add(nanos, int64(off)*int64(time.Second)))
	// After the clocks were set back, a window with a later wall-clock start may have begun already.
	for n := l.after(wall, every); n > wall && l.reached(n) <= nanos; n = l.after(n, every) {
		wall = n
	}
	return wall
}

// floor returns the last start of a window that is not after wall. Both are wall-clock times.
func (l *Layout) floor(wall int64) int64 {
	if l.Calendar {
		return l.monthStart(wall, 0)
	}
	return Start(wall, l.every(), l.Offset)
}

// after returns the wall-clock time that is a size or a slide after the start of a window. length may be negative.
func (l *Layout) after(start, length int64) int64 {
	if l.Calendar {
		return l.monthStart(start, monthsIn(length))
	}
	return add(start, length)
}

// furthest is an upper bound on the UTC offset of any time zone.
const furthest = 24 * int64(time.Hour)

// reached returns the first instant at which the zone's wall-clock time is wall or later. If a clock change skips wall,
// that is the instant of the change.
func (l *Layout) reached(wall int64) int64 {
	if wall <= math.MinInt64+furthest || wall >= math.MaxInt64-furthest {
		return wall
	}
	at := time.Unix(0, wall-furthest).In(l.Zone)
	for {
		_, off := at.Zone()
		_, end := at.ZoneBounds()
		if !end.IsZero() && !end.After(at) {
			// In years that a recurring rule covers, ZoneBounds ends the year after 365 days. On the last day of a leap
			// year that end has already passed, so use the real end of the year.
			end = time.Date(at.UTC().Year()+1, time.January, 1, 0, 0, 0, 0, time.UTC).In(l.Zone)
		}
		hit := time.Unix(0, wall-int64(off)*int64(time.Second))
		if end.IsZero() || hit.Before(end) {
			return max(hit.UnixNano(), at.UnixNano())
		}
		at = end
	}
}

// add returns a + b, clamped to the range of int64.
func add(a, b int64) int64 {
	if b > 0 && a > math.MaxInt64-b {
		return math.MaxInt64
	}
	if b < 0 && a < math.MinInt64-b {
		return math.MinInt64
	}
	return a + b
}

// Start returns the start of the window that contains the time nanos: the largest offset + k*size, for any integer k,
// that is not above it. All values are in nanoseconds, with size > 0 and 0 <= offset < size. If the start underflows
// int64 (in the year 1677), Start returns the minimum int64.
func Start(nanos, size, offset int64) int64 {
	// into is how far nanos is into its window. The two corrections keep it in [0, size), since both the remainder and
	// the difference can be negative.
	into := nanos % size
	if into < 0 {
		into += size
	}
	into -= offset
	if into < 0 {
		into += size
	}
	if start := nanos - into; start <= nanos {
		return start
	}
	return -1 << 63
}

// LoadZone returns a time zone by its IANA name. It rejects the local zone, because results would differ between
// machines.
func LoadZone(name string) (*time.Location, error) {
	if name == "" || name == "Local" {
		return nil, fmt.Errorf("%q is not a valid time zone; use a name such as Europe/Berlin", name)
	}
	if name[0] == '+' || name[0] == '-' {
		return nil, fmt.Errorf("the time zone of a window must be a name such as Asia/Shanghai, not an offset from UTC such as %q", name)
	}
	z, err := zones.Load(name)
	if err != nil {
		return nil, fmt.Errorf("time zone %q: %w", name, err)
	}
	return z, nil
}
