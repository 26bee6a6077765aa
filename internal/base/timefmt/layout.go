package timefmt

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Layout is a spelling of times in the notation of strftime, such as "%d/%m/%Y %H:%M". It is immutable.
type Layout struct {
	text     string
	items    []item
	mismatch error
}

// item is a directive, or a literal byte if verb is 0.
type item struct {
	verb    byte
	literal byte
	flag    byte // '-' for no padding, ':' for an offset with a colon, or the number of digits of %f
}

const (
	verbs      = "YymdejHIMSfpbBaAuGVzZ"
	writeVerbs = "uGV" // weeks cannot be read
)

var shorthands = map[byte]string{'F': "%Y-%m-%d", 'T': "%H:%M:%S"}

// NewLayout compiles a layout for writing times.
func NewLayout(text string) (*Layout, error) {
	l := &Layout{text: text, mismatch: &settingError{fmt.Sprintf("does not match the layout %q", text), ErrNeedsLayout}}
	if !strings.Contains(text, "%") {
		return nil, fmt.Errorf("the layout %q has no directive; write it like %q", text, "%d/%m/%Y %H:%M:%S")
	}
	if err := l.compile(text); err != nil {
		return nil, err
	}
	return l, nil
}

// NewParseLayout compiles a layout for reading times, which must determine the year and the hour.
func NewParseLayout(text string) (*Layout, error) {
	l, err := NewLayout(text)
	switch {
	case err != nil:
		return nil, err
	case l.has(writeVerbs):
		return nil, errors.New("%u, %G and %V can be written but not read")
	case !l.has("Yy"):
		return nil, fmt.Errorf("the layout %q has no year (%%Y)", text)
	case l.has("de") && !l.has("mbB"):
		return nil, fmt.Errorf("the layout %q has a day but no month (%%m; %%M is the minute)", text)
	case l.has("I") && !l.has("p"):
		return nil, fmt.Errorf("the layout %q has a 12-hour clock (%%I) without AM or PM (%%p)", text)
	}
	seen := map[byte]bool{}
	for _, it := range l.items {
		if it.verb != 0 && seen[it.verb] {
			return nil, fmt.Errorf("the layout %q has %%%c twice (%%m is the month, %%M the minute)", text, it.verb)
		}
		seen[it.verb] = true
	}
	return l, nil
}

func (l *Layout) compile(text string) error {
	for r := (reader{text}); !r.done(); r.s = r.s[1:] {
		start := r.s
		if !r.accept('%') || r.peek() == '%' {
			l.items = append(l.items, item{literal: r.peek()})
			continue
		}
		var it item
		if c := r.peek(); c == '-' || c == ':' || c >= '1' && c <= '9' {
			it.flag, r.s = c, r.s[1:]
		}
		it.verb = r.peek()
		flagFits := it.flag == 0 || it.flag == '-' || it.flag == ':' && it.verb == 'z' || isDigit(it.flag) && it.verb == 'f'
		switch long, ok := shorthands[it.verb]; {
		case ok && it.flag == 0:
			if err := l.compile(long); err != nil {
				return err
			}
		case flagFits && strings.IndexByte(verbs, it.verb) >= 0:
			l.items = append(l.items, it)
		default:
			return fmt.Errorf("the layout has an unknown directive at %.4q", start)
		}
	}
	return nil
}

func (l *Layout) has(verbs string) bool {
	for _, it := range l.items {
		if strings.IndexByte(verbs, it.verb) >= 0 {
			return true
		}
	}
	return false
}

// String returns the layout as it was written.
func (l *Layout) String() string { return l.text }

// reading is what Layout.read has found so far.
type reading struct {
	civil
	yearDay     int // -1 if there is none
	hasHalf, pm bool
}

func (l *Layout) read(s string) (civil, error) {
	r, t := reader{s}, reading{civil: civil{month: 1, day: 1}, yearDay: -1}
	for i := 0; i < len(l.items); i++ {
		it := l.items[i]
		if it.literal == '.' && r.peek() != '.' && i+1 < len(l.items) && l.items[i+1].verb == 'f' {
			i++ // Python and Java omit a fraction of zero
			continue
		}
		if it.literal == ' ' && i > 0 && l.items[i-1].literal == ' ' {
			continue
		}
		if !t.read(&r, it) {
			return civil{}, l.mismatch
		}
	}
	if !r.done() || t.hasHalf && !t.setHalf(t.pm) {
		return civil{}, l.mismatch
	}
	if t.yearDay >= 0 {
		d := time.Date(t.year, time.January, t.yearDay, 0, 0, 0, 0, time.UTC)
		if d.Year() != t.year {
			return civil{}, errNoDate
		}
		t.month, t.day = int(d.Month()), d.Day()
	}
	return t.civil, nil
}

func (t *reading) read(r *reader, it item) bool {
	switch it.verb {
	case 'Y':
		return r.field(&t.year, 4, 4)
	case 'y': // 1969 to 2068, as in POSIX
		ok := r.field(&t.year, 2, 2)
		t.year = 1969 + (t.year+31)%100
		return ok
	case 'm':
		return r.field(&t.month, 1, 2)
	case 'd', 'e':
		r.accept(' ')
		return r.field(&t.day, 1, 2)
	case 'j':
		return r.field(&t.yearDay, 1, 3)
	case 'H', 'I':
		return r.field(&t.hour, 1, 2)
	case 'M':
		return r.field(&t.minute, 1, 2)
	case 'S':
		return r.field(&t.second, 1, 2)
	case 'f':
		ok := isDigit(r.peek())
		t.nano = r.fraction()
		return ok
	case 'p':
		t.pm, t.hasHalf = r.half()
		return t.hasHalf
	case 'b', 'B':
		return r.monthName(&t.month)
	case 'a', 'A':
		return r.weekdayName()
	case 'z', 'Z':
		return r.zone(&t.civil)
	}
	if it.literal == ' ' {
		return r.space()
	}
	return r.accept(it.literal)
}

// Append appends t, in its own zone.
func (l *Layout) Append(dst []byte, t time.Time) []byte {
	for _, it := range l.items {
		switch it.verb {
		case 0:
			dst = append(dst, it.literal)
		case 'f':
			digits := 6
			if isDigit(it.flag) {
				digits = int(it.flag - '0')
			}
			dst = appendPadded(dst, t.Nanosecond(), 9, '0')
			dst = dst[:len(dst)-9+digits]
		case 'z':
			if it.flag == ':' {
				dst = t.AppendFormat(dst, "-07:00")
			} else {
				dst = t.AppendFormat(dst, "-0700")
			}
		case 'p', 'b', 'B', 'a', 'A', 'Z':
			dst = t.AppendFormat(dst, nameLayouts[it.verb])
		default:
			n, width := numberOf(t, it.verb)
			pad := byte('0')
			if it.verb == 'e' {
				pad = ' '
			}
			if it.flag == '-' {
				width = 0
			}
			dst = appendPadded(dst, n, width, pad)
		}
	}
	return dst
}

var nameLayouts = [...]string{'p': "PM", 'b': "Jan", 'B': "January", 'a': "Mon", 'A': "Monday", 'Z': "MST"}

// numberOf returns the value of a numeric directive and its number of digits.
func numberOf(t time.Time, verb byte) (n, width int) {
	switch verb {
	case 'Y':
		return t.Year(), 4
	case 'y':
		return t.Year() % 100, 2
	case 'm':
		return int(t.Month()), 2
	case 'd', 'e':
		return t.Day(), 2
	case 'j':
		return t.YearDay(), 3
	case 'H':
		return t.Hour(), 2
	case 'I':
		return (t.Hour()+11)%12 + 1, 2
	case 'M':
		return t.Minute(), 2
	case 'S':
		return t.Second(), 2
	case 'u':
		return (int(t.Weekday())+6)%7 + 1, 1
	}
	year, week := t.ISOWeek()
	if verb == 'G' {
		return year, 4
	}
	return week, 2
}

func appendPadded(dst []byte, n, width int, pad byte) []byte {
	for limit := 10; width > 1; width, limit = width-1, limit*10 {
		if n < limit {
			dst = append(dst, pad)
		}
	}
	return strconv.AppendInt(dst, int64(n), 10)
}
