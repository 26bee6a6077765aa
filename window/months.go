package window

import (
	"fmt"
	"math"
	"time"
)

// longestMonth is what the size and the slide of calendar windows count for each month.
const longestMonth = 31 * day

// shortestMonth limits the offset of calendar windows, so that each month has a boundary.
const shortestMonth = 28 * day

// mostMonths is the greatest size of calendar windows.
const mostMonths = 1200

// Months returns tumbling windows of n calendar months. They are counted from January 1970, so that Months(3) gives
// quarters and Months(12) years. They begin at midnight UTC on the first of a month, unless [Windows.Zone] or
// [Windows.Offset] moves them.
func Months(n int) Windows { return Windows{size: monthsLong(n), calendar: true} }

// SlidingMonths returns overlapping windows of n calendar months that start every slide months, aligned as for [Months].
func SlidingMonths(n, slide int) Windows {
	w := Sliding(monthsLong(n), monthsLong(slide))
	w.calendar = true
	return w
}

// monthsLong returns the size of n months. An invalid number stays invalid, and does not overflow.
func monthsLong(n int) time.Duration {
	return time.Duration(min(max(n, 0), mostMonths+1)) * longestMonth
}

// Months returns the size and the slide of calendar windows in months. The slide is 0 if they tumble. Both are 0 for
// other windows.
func (w Windows) Months() (n, slide int) {
	l := Layout{Size: int64(w.size), Slide: int64(w.slide), Calendar: w.calendar}
	return l.Months()
}

// Months is like [Windows.Months].
func (l *Layout) Months() (n, slide int) {
	if !l.Calendar {
		return 0, 0
	}
	return monthsIn(l.Size), monthsIn(l.Slide)
}

func monthsIn(nanos int64) int { return int(nanos / int64(longestMonth)) }

func (w Windows) validateMonths() error {
	n, _ := w.Months()
	switch {
	case n < 1 || n > mostMonths:
		return fmt.Errorf("a window must have from 1 to %d months", mostMonths)
	case w.slide < 0 || w.slide > w.size:
		return fmt.Errorf("the slide must be from 1 to %d months, the size of the window", n)
	case w.offset < 0 || w.offset >= shortestMonth:
		return fmt.Errorf("the offset of a window of months must be from 0 to less than 28 days, not %s", w.offset)
	}
	_, err := LoadZone(w.ZoneName())
	return err
}

// monthStart returns the start of the last calendar window that has begun by a wall-clock time, moved by some months.
// The result is clamped to the range of int64.
func (l *Layout) monthStart(wall int64, months int) int64 {
	offset := time.Duration(l.Offset)
	year, month, _ := time.Unix(0, wall).UTC().Add(-offset).Date()
	elapsed := 12*(year-1970) + int(month-time.January)
	first := Start(int64(elapsed), int64(monthsIn(l.every())), 0)
	start := time.Unix(0, 0).UTC().AddDate(0, int(first)+months, 0).Add(offset)
	switch {
	case start.Before(time.Unix(0, math.MinInt64)):
		return math.MinInt64
	case start.After(time.Unix(0, math.MaxInt64)):
		return math.MaxInt64
	}
	return start.UnixNano()
}
