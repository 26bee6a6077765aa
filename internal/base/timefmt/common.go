package timefmt

import "strings"

// readCommon reads the spellings that need no layout: a date, then optionally a time of day and a zone.
//
//	2026-01-31T10:00:00.5+01:00[Europe/Paris]   ISO 8601 and Java; also 20260131T100000Z
//	2026-01-31 10:00:00+01                      SQL and Python; also 2026/01/31
//	31.01.2026 10:00, 1/31/2026 10:00 AM        spreadsheets
//	Sat, 31 Jan 2026 10:00:00 GMT               mail and HTTP; also 31-Jan-2026 and 31/Jan/2026:10:00:00
//	Jan 31, 2026 10:00:00 AM                    Java's DateFormat
//	Sat Jan 31 10:00:00 UTC 2026                java.util.Date and C
func readCommon(s string) (c civil, err error) {
	r := reader{s}
	if r.weekdayName() {
		r.accept(',')
		r.space()
	}
	yearLast := false
	if r.monthName(&c.month) {
		yearLast, err = r.dateAfterMonth(&c)
	} else {
		err = r.date(&c)
	}
	if err != nil || r.done() && !yearLast {
		return c, err
	}
	if !r.timeSeparator() || !r.clock(&c) {
		return c, errSpelling
	}
	r.zones(&c)
	if yearLast && !r.field(&c.year, 4, 4) || !r.done() {
		return c, errSpelling
	}
	return c, nil
}

// dateAfterMonth reads the rest of "Jan 31, 2026". yearLast is set if the year follows the time of day instead.
func (r *reader) dateAfterMonth(c *civil) (yearLast bool, err error) {
	r.accept('.')
	if !r.space() || !r.field(&c.day, 1, 2) {
		return false, errSpelling
	}
	try := *r
	try.accept(',')
	if !try.space() || !try.field(&c.year, 4, 4) {
		return true, nil
	}
	*r = try
	return false, nil
}

// date reads a date that starts with a number.
func (r *reader) date(c *civil) error {
	if strings.HasPrefix(r.s, "+10000-") { // as ISO 8601 and Java write that year
		r.accept('+')
	}
	n, digits := r.number(8)
	first, sep := int(n), r.peek()
	yearFirst := digits == 4 || digits == 5 && first == 10000 && sep == '-'
	if digits == 8 && sep == 'T' {
		c.year = first / 10000
		c.month = first / 100 % 100
		c.day = first % 100
		return nil
	}
	if digits == 0 || digits > 2 && !yearFirst || sep != '-' && sep != '/' && sep != '.' && sep != ' ' {
		return errSpelling
	}
	r.accept(sep)
	named := r.monthName(&c.month)
	if !named && (sep == ' ' || !r.field(&c.month, 1, 2)) || !r.accept(sep) {
		return errSpelling
	}
	switch {
	case yearFirst && r.field(&c.day, 1, 2):
		c.year = first
		return nil
	case yearFirst:
		return errSpelling
	case r.field(&c.year, 4, 4):
	case r.field(&c.year, 2, 2):
		return errCentury
	default:
		return errSpelling
	}
	c.day = first
	switch {
	case named, sep == '.', c.day > 12, c.day == c.month: // dates with dots have the day first in every locale
	case c.month > 12:
		c.day, c.month = c.month, c.day
	default:
		return errOrder
	}
	return nil
}

func (r *reader) timeSeparator() bool {
	if r.accept('T') || r.accept('t') || r.accept(':') {
		return true
	}
	r.accept(',')
	return r.space()
}

// clock reads a time of day: 10:00, 10:00:00, 10:00:00.5 or 100000, and AM or PM.
func (r *reader) clock(c *civil) bool {
	if !r.field(&c.hour, 1, 2) {
		return false
	}
	colons := r.accept(':')
	if !r.field(&c.minute, 2, 2) {
		return false
	}
	if colons && r.accept(':') || !colons && isDigit(r.peek()) {
		if !r.field(&c.second, 2, 2) {
			return false
		}
		if r.accept('.') || r.accept(',') {
			if !isDigit(r.peek()) {
				return false
			}
			c.nano = r.fraction()
		}
	} else if !colons {
		return false
	}
	r.space()
	if pm, ok := r.half(); ok {
		r.space()
		return c.setHalf(pm)
	}
	return true
}

// zones reads a zone, if there is one, and the name that may follow an offset: "+0100 CET", "+01:00[Europe/Paris]".
func (r *reader) zones(c *civil) {
	r.zone(c)
	r.space()
	if try := *r; try.accept('[') && isLetter(try.peek()) && try.zone(c) && try.accept(']') {
		*r = try
	} else if c.hasOffset && isLetter(r.peek()) {
		if try := *r; try.zone(c) && isZoneName(c.zone) {
			*r = try
		}
	}
	r.space()
}

// isZoneName reports whether a word after an offset can be ignored. PostgreSQL writes BC there, which must not be
// ignored.
func isZoneName(w string) bool { return w == "" || len(w) > 2 && w[0] <= 'Z' }
