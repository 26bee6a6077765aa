package timefmt

import (
	"strings"
	"time"
	"unicode"
)

// reader consumes the parts of a time from the start of a text. A method that fails consumes nothing.
type reader struct{ s string }

func isDigit(c byte) bool  { return c-'0' <= 9 }
func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }

func (r *reader) done() bool { return r.s == "" }

// peek returns the next byte, or 0 at the end.
func (r *reader) peek() byte {
	if r.done() {
		return 0
	}
	return r.s[0]
}

func (r *reader) accept(c byte) bool {
	if r.done() || r.s[0] != c {
		return false
	}
	r.s = r.s[1:]
	return true
}

// space skips white space, including the no-break spaces that Java and spreadsheets write.
func (r *reader) space() bool {
	if c := r.peek(); c > ' ' && c < 0x80 || r.done() {
		return false
	}
	before := len(r.s)
	r.s = strings.TrimLeftFunc(r.s, unicode.IsSpace)
	return len(r.s) < before
}

// sign reads a sign as 1 or -1. It returns 0 if there is none.
func (r *reader) sign() int {
	switch {
	case r.accept('+'):
		return 1
	case r.accept('-'):
		return -1
	}
	return 0
}

// number reads at most the given number of digits. With 19 digits, n is negative if it overflows.
func (r *reader) number(most int) (n int64, digits int) {
	for digits < most && digits < len(r.s) && isDigit(r.s[digits]) {
		n = n*10 + int64(r.s[digits]-'0')
		digits++
	}
	r.s = r.s[digits:]
	return n, digits
}

// field reads a number of least to most digits into n.
func (r *reader) field(n *int, least, most int) bool {
	try := *r
	v, digits := try.number(most)
	if digits < least {
		return false
	}
	*r, *n = try, int(v)
	return true
}

func (r *reader) skipDigits() (digits int) {
	for isDigit(r.peek()) {
		r.s, digits = r.s[1:], digits+1
	}
	return digits
}

// fraction reads the digits after a decimal point as billionths, and drops the others.
func (r *reader) fraction() int {
	n, digits := r.number(9)
	for ; digits < 9; digits++ {
		n *= 10
	}
	r.skipDigits()
	return int(n)
}

// word reads ASCII letters.
func (r *reader) word() string {
	n := 0
	for n < len(r.s) && isLetter(r.s[n]) {
		n++
	}
	w := r.s[:n]
	r.s = r.s[n:]
	return w
}

// prefix consumes p in any letter case.
func (r *reader) prefix(p string) bool {
	if len(r.s) < len(p) || !strings.EqualFold(r.s[:len(p)], p) {
		return false
	}
	r.s = r.s[len(p):]
	return true
}

// name reads an English name, or its first three letters.
func (r *reader) name(full string) bool { return r.prefix(full) || r.prefix(full[:3]) }

func (r *reader) monthName(month *int) bool {
	if !isLetter(r.peek()) {
		return false
	}
	for m := time.January; m <= time.December; m++ {
		if r.name(m.String()) {
			if m == time.September {
				r.accept('t')
			}
			*month = int(m)
			return true
		}
	}
	return false
}

func (r *reader) weekdayName() bool {
	if !isLetter(r.peek()) {
		return false
	}
	for d := time.Sunday; d <= time.Saturday; d++ {
		if r.name(d.String()) {
			return true
		}
	}
	return false
}

// half reads AM or PM.
func (r *reader) half() (pm, ok bool) {
	if c := r.peek() | 0x20; c != 'a' && c != 'p' {
		return false, false
	}
	try := *r
	pm = try.prefix("PM") || try.prefix("p.m.")
	if !pm && !try.prefix("AM") && !try.prefix("a.m.") || isLetter(try.peek()) {
		return false, false
	}
	*r = try
	return pm, true
}

// offset reads an offset from UTC: +1, +01, +0100, +01:00 or +01:00:00.
func (r *reader) offset(c *civil) bool {
	try := *r
	var h, m, s int
	sign := try.sign()
	if sign == 0 || !try.field(&h, 1, 2) {
		return false
	}
	if try.accept(':') {
		if !try.field(&m, 2, 2) || try.accept(':') && !try.field(&s, 2, 2) {
			return false
		}
	} else if len(r.s)-len(try.s) == len("+01") {
		try.field(&m, 2, 2)
	}
	if h > 24 || m > 60 || s > 59 { // the bounds of time.Parse
		return false
	}
	*r = try
	c.hasOffset = true
	c.offset = sign * (h*3600 + m*60 + s)
	return true
}

// zone reads an offset, Z, UTC or GMT with an optional offset, an abbreviation, or a name such as Europe/Paris.
func (r *reader) zone(c *civil) bool {
	if !isLetter(r.peek()) {
		return r.offset(c)
	}
	all := r.s
	w := r.word()
	if r.peek() == '/' {
		for b := r.peek(); isLetter(b) || isDigit(b) || b == '/' || b == '_' || b == '-' || b == '+'; b = r.peek() {
			r.s = r.s[1:]
		}
		w = all[:len(all)-len(r.s)]
	}
	switch w {
	case "Z", "z", "UT", "UTC", "utc", "GMT":
		if !c.hasOffset && !r.offset(c) {
			c.hasOffset = true
		}
	default:
		c.zone = w
	}
	return true
}
