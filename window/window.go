// Package window assigns values to windows, either by time (including times before 1970 and across clock changes) or by
// counting the values of a key. Time windows include their start and exclude their end. They use UTC unless a zone is
// set.
package window

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Kind is the type of a window.
type Kind uint8

// The window types.
const (
	OfTime    Kind = iota // tumbling and sliding windows, with fixed boundaries
	OfSession             // session windows, separated by gaps in a key's values
	OfCount               // count windows of N values per key
)

// Windows is a window definition. Create one with Tumbling, Sliding, Months, SlidingMonths, Session, Count, SlidingCount
// or TrailingCount.
type Windows struct {
	kind                Kind
	size, slide, offset time.Duration // for sessions, size is the gap
	n, step             int64
	zone                string
	byBatch             bool
	calendar            bool // see Layout.Calendar
	trailing            bool // see TrailingCount
}

// Tumbling returns windows of one size that follow each other without gap or overlap. They are aligned to
// 1970-01-01T00:00:00Z, so that windows of 24 hours begin at midnight UTC.
func Tumbling(size time.Duration) Windows { return Windows{size: size} }

// Sliding returns overlapping windows of one size that start every slide, aligned as for Tumbling. The slide need not
// divide the size.
func Sliding(size, slide time.Duration) Windows {
	w := Windows{size: size, slide: slide}
	if slide <= 0 {
		w.slide = -1
	}
	return w
}

// Session returns session windows: a key's values that are less than gap apart share a window. A session starts at its
// first value's time and ends gap after its last value's time.
func Session(gap time.Duration) Windows { return Windows{kind: OfSession, size: gap} }

// Count returns windows of n values each: the first n of a key, the next n, and so on, in the order in which the ledger has
// them.
func Count(n int64) Windows { return Windows{kind: OfCount, n: n, step: n} }

// SlidingCount returns windows of n values, starting a new one every slide values of a key.
func SlidingCount(n, slide int64) Windows { return Windows{kind: OfCount, n: n, step: slide} }

// TrailingCount returns windows that end after every slide values of a key, and hold its last n values. The first ones
// hold fewer: with n = 5 and slide = 2, they have the values 1–2, 1–4, 2–6 and 4–8. It is Trident's slidingWindow by
// count, and Flink's countWindow(n, slide).
func TrailingCount(n, slide int64) Windows {
	return Windows{kind: OfCount, n: n, step: slide, trailing: slide != n}
}

// Offset returns w moved by offset, which is at least 0 and less than the size, or the slide if there is one. For
// calendar months, it is less than 28 days.
func (w Windows) Offset(offset time.Duration) Windows {
	w.offset = offset
	return w
}

// Zone returns w with its boundaries in the local time of a zone such as "Europe/Berlin". Day windows start at local
// midnight and last 23 or 25 hours when the clocks change. The size and the slide must each be whole days or divide a
// day. If an hour repeats, a boundary within it falls in the first occurrence. If an hour is skipped, so are the
// windows within it. Zone rules come from this machine.
func (w Windows) Zone(name string) Windows {
	w.zone = name
	return w
}

// ByBatchTime returns w using the batch timestamp (processing time) instead of event time. No value is late, and a
// window closes when the batch timestamp passes its end.
func (w Windows) ByBatchTime() Windows {
	w.byBatch = true
	return w
}

const day = 24 * time.Hour

// MaxOverlap is the maximum number of sliding windows that may contain one time, and of count windows that may contain
// one value. A value costs work and memory in each of them.
const MaxOverlap = 10_000

// Validate returns an error if w is invalid.
func (w Windows) Validate() error {
	switch w.kind {
	case OfCount:
		switch {
		case w.n < 1:
			return fmt.Errorf("a count window must hold at least one value, not %d", w.n)
		case w.step < 1 || w.step > w.n:
			return fmt.Errorf("a window of %d values must begin every 1 to %d values, not %d", w.n, w.n, w.step)
		case (w.n-1)/w.step >= MaxOverlap:
			return fmt.Errorf("with a window of %d values every %d, each value belongs to more than %d windows; increase the slide to at least %d",
				w.n, w.step, MaxOverlap, (w.n-1)/MaxOverlap+1)
		case w.offset != 0 || w.zone != "" || w.byBatch:
			return errors.New("count windows do not use time, so they take no offset, zone or batch time")
		}
		return nil
	case OfSession:
		switch {
		case w.size <= 0:
			return errors.New("the gap between sessions must be above 0, as 30m")
		case w.offset != 0 || w.zone != "":
			return errors.New("sessions start at their first value, so they take no offset or zone")
		}
		return nil
	case OfTime:
	}
	if w.calendar {
		return w.validateMonths()
	}
	every := w.size
	switch {
	case w.size <= 0:
		return errors.New("the size of a window must be above 0, as 1h")
	case w.slide < 0 || w.slide > w.size:
		return fmt.Errorf("a window must begin at least every %s, its size, and the slide must be above 0", w.size)
	case w.slide > 0 && (w.size-1)/w.slide >= MaxOverlap:
		return fmt.Errorf("with a window of %s every %s each value belongs to more than %d windows; increase the slide", w.size, w.slide, MaxOverlap)
	case w.slide > 0:
		every = w.slide
	}
	if w.offset < 0 || w.offset >= every {
		return fmt.Errorf("the offset of a window must be from 0 to less than %s, not %s", every, w.offset)
	}
	if w.zone == "" {
		return nil
	}
	if _, err := LoadZone(w.zone); err != nil {
		return err
	}
	for _, d := range []time.Duration{w.size, every} {
		if d%day != 0 && day%d != 0 {
			return fmt.Errorf("with a time zone, the size and slide must be whole days or divide a day, and %s doesn't", d)
		}
	}
	return nil
}

// Kind returns the window type.
func (w Windows) Kind() Kind { return w.kind }

// Size returns the window length, or the session gap, in nanoseconds. A calendar month counts as 31 days, here and
// in Slide.
func (w Windows) Size() int64 { return int64(w.size) }

// Slide returns the interval between window starts in nanoseconds, or 0 for tumbling windows.
func (w Windows) Slide() int64 { return int64(w.slide) }

// OffsetNanos returns the value passed to Offset, in nanoseconds.
func (w Windows) OffsetNanos() int64 { return int64(w.offset) }

// ZoneName returns the name passed to Zone, or "" for UTC. Windows have one length if it is "", so calendar months have
// "UTC" instead.
func (w Windows) ZoneName() string {
	if w.calendar {
		return cmp.Or(w.zone, "UTC")
	}
	return w.zone
}

// BatchTime reports whether the windows use the batch timestamp.
func (w Windows) BatchTime() bool { return w.byBatch }

// Values returns the size and slide of a count window.
func (w Windows) Values() (n, every int64) { return w.n, w.step }

// Trailing reports whether count windows are aligned by their ends, as those of TrailingCount are.
func (w Windows) Trailing() bool { return w.trailing }

// Start returns the start of the last window that contains the time nanos. Both are in nanoseconds since 1970. It
// applies only to tumbling and sliding windows.
func (w Windows) Start(nanos int64) int64 {
	l := w.layout()
	return l.Start(nanos)
}

// Starts returns the starts of all windows that hold a time, the earliest first.
func (w Windows) Starts(nanos int64) []int64 {
	l := w.layout()
	return l.Starts(nil, nanos)
}

// End returns the end of the window with the given start. Both are in nanoseconds since 1970.
func (w Windows) End(start int64) int64 {
	l := w.layout()
	return l.End(start)
}

func (w Windows) layout() Layout {
	l := Layout{Size: int64(w.size), Slide: int64(w.slide), Offset: int64(w.offset), Calendar: w.calendar}
	if name := w.ZoneName(); name != "" {
		zone, err := LoadZone(name)
		if err != nil {
			panic("window: " + err.Error())
		}
		l.Zone = zone
	}
	return l
}

func (w Windows) String() string {
	var s string
	switch months, slide := w.Months(); {
	case w.trailing:
		return fmt.Sprintf("count %d, every %d, trailing", w.n, w.step)
	case w.kind == OfCount && w.step == w.n:
		return fmt.Sprintf("count %d", w.n)
	case w.kind == OfCount:
		return fmt.Sprintf("count %d, every %d", w.n, w.step)
	case w.kind == OfSession:
		s = "session " + w.size.String()
	case w.calendar && slide != 0:
		s = fmt.Sprintf("months %d, every %d", months, slide)
	case w.calendar:
		s = fmt.Sprintf("months %d", months)
	case w.slide != 0:
		s = fmt.Sprintf("sliding %s, every %s", w.size, w.slide)
	default:
		s = "tumbling " + w.size.String()
	}
	if w.offset != 0 {
		s += ", offset " + w.offset.String()
	}
	if zone := w.ZoneName(); zone != "" {
		s += ", zone " + zone
	}
	if w.byBatch {
		s += ", by batch time"
	}
	return s
}
