package sqlfunc

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file has to_date and to_timestamp, which read a text by a format. They are as lenient as PostgreSQL's: any
// separator matches any other, spaces are skipped, and the text may end before the format does or continue after it.

var (
	readDate = helper("read_date(text,text) date!", compiled(compileTimeFormat, func(compile func(string) (timeFormat, error)) kernel {
		return fn2(func(text, format string) (stamp, error) {
			written, err := readTime(compile, text, format)
			return written.Date, err
		})
	}))
	localReadTimestamp = helper("local_read(text,text,text) timestamptz!", compiled(compileTimeFormat,
		func(compile func(string) (timeFormat, error)) kernel {
			return zoneKernel(func(zone *time.Location, args list) (stamp, error) {
				written, err := readTime(compile, args[0].Str(), args[1].Str())
				return written.InstantIn(zone), err
			})
		}))
)

func init() {
	readDate.check = checks(1, compileTimeFormat)
	localReadTimestamp.check = checks(2, compileTimeFormat)
	rewrite("to_date(text,text) date", func(args []Value) (Value, error) { return readDate.apply(args, Type{}) })
	localRewrite("to_timestamp(text,text) timestamptz", func(l Locale, args []Value) (Value, error) {
		return localReadTimestamp.apply([]Value{literal(cmp.Or(l.Zone, "UTC")), args[0], args[1]}, Type{})
	})
}

// timePart is a part of a time that a format can give.
type timePart int

const (
	partUnsupported timePart = iota
	partYear
	partMonth
	partDay
	partDayOfYear
	partWeekday // its name, which only matters in a date by weeks
	partISOYear
	partISOWeek
	partISODay
	partHour
	partHour12
	partMeridiem
	partMinute
	partSecond
	partFraction
	partZoneHour
	partZoneMinute
	timeParts
)

// timeKeyword is a keyword of a format. It reads a number of so many digits, or one of some words.
type timeKeyword struct {
	name   string
	part   timePart
	digits int
	words  []string
}

var (
	monthNames   = strings.Fields("january february march april may june july august september october november december")
	weekdayNames = strings.Fields("monday tuesday wednesday thursday friday saturday sunday")
)

func abbreviated(names []string) (all []string) {
	for _, name := range names {
		all = append(all, name[:3])
	}
	return all
}

// timeKeywords lists the keywords of a format. A keyword precedes its prefixes, so the first match is the longest.
var timeKeywords = []timeKeyword{
	{name: "Y,YYY"},
	{name: "YYYY", part: partYear, digits: 4},
	{name: "YYY", part: partYear, digits: 3},
	{name: "YY", part: partYear, digits: 2},
	{name: "IYYY", part: partISOYear, digits: 4},
	{name: "IW", part: partISOWeek, digits: 2},
	{name: "IDDD"},
	{name: "ID", part: partISODay, digits: 1},
	{name: "MM", part: partMonth, digits: 2},
	{name: "MONTH", part: partMonth, words: monthNames},
	{name: "MON", part: partMonth, words: abbreviated(monthNames)},
	{name: "DAY", part: partWeekday, words: weekdayNames},
	{name: "DY", part: partWeekday, words: abbreviated(weekdayNames)},
	{name: "DDD", part: partDayOfYear, digits: 3},
	{name: "DD", part: partDay, digits: 2},
	{name: "HH24", part: partHour, digits: 2},
	{name: "HH12", part: partHour12, digits: 2},
	{name: "HH", part: partHour12, digits: 2},
	{name: "AM", part: partMeridiem, words: []string{"am", "pm"}},
	{name: "PM", part: partMeridiem, words: []string{"am", "pm"}},
	{name: "MI", part: partMinute, digits: 2},
	{name: "SSSS"},
	{name: "SS", part: partSecond, digits: 2},
	{name: "MS", part: partFraction, digits: 3},
	{name: "US", part: partFraction, digits: 6},
	{name: "FF3", part: partFraction, digits: 3},
	{name: "FF6", part: partFraction, digits: 6},
	{name: "TZH", part: partZoneHour, digits: 2},
	{name: "TZM", part: partZoneMinute, digits: 2},
}

func (k timeKeyword) spelledAt(text string) bool {
	isName := k.words != nil && k.part != partMeridiem
	return strings.HasPrefix(text, k.name) || strings.HasPrefix(text, lower(k.name)) || isName && strings.HasPrefix(text, initcap(k.name))
}

// timeFormat is the items of a format.
type timeFormat []formatItem

// formatItem is a keyword, a separator, or another character.
type formatItem struct {
	keyword   *timeKeyword
	separator bool
	// numeric says that the item matches digits, and packed that such an item follows. A number then has all its digits.
	numeric, packed bool
	unpadded        bool // FM precedes it
}

func isSeparator(c byte) bool { return isSpace(c) || c > ' ' && c < 0x7f && !isAlphanumeric(c) }
func isSpace(c byte) bool     { return strings.IndexByte(pgtext.Spaces, c) >= 0 }

func compileTimeFormat(text string) (items timeFormat, err error) {
	if strings.Contains(text, `\`) {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "a backslash in a format is not supported")
	}
	for text != "" {
		rest, unpadded := strings.CutPrefix(text, "FM")
		i := slices.IndexFunc(timeKeywords, func(k timeKeyword) bool { return k.spelledAt(rest) })
		switch {
		case i >= 0 && timeKeywords[i].part != partUnsupported:
			k := &timeKeywords[i]
			items = append(items, formatItem{keyword: k, numeric: k.digits > 0 && !strings.HasPrefix(k.name, "FF") && k.part != partZoneHour, unpadded: unpadded})
			text = rest[len(k.name):]
		case isLetter(text[0]):
			return nil, pgerror.Errorf(pgerror.FeatureNotSupported,
				`the pattern at %.12q is not supported; put literal letters in double quotes, as in "T"`, text)
		case text[0] == '"':
			var quoted string
			quoted, text, _ = strings.Cut(text[1:], `"`)
			for _, r := range quoted {
				items = append(items, formatItem{numeric: '0' <= r && r <= '9'})
			}
		default:
			items = append(items, formatItem{separator: isSeparator(text[0]), numeric: text[0]-'0' < 10})
			text = text[offsetOf(text, 1):]
		}
	}
	for i := 1; i < len(items); i++ {
		items[i-1].packed = items[i].numeric && !items[i-1].unpadded
	}
	return items, items.check()
}

// check refuses a format whose keywords could contradict each other.
func (f timeFormat) check() error {
	var count [timeParts]int
	for _, item := range f {
		if item.keyword != nil {
			count[item.keyword.part]++
		}
	}
	byWeeks := count[partISOYear]+count[partISOWeek]+count[partISODay] > 0
	byMonths := count[partMonth]+count[partDay] > 0
	switch {
	case slices.Max(count[:]) > 1, count[partHour]+count[partHour12] > 1, count[partISODay]+count[partWeekday] > 1:
		return pgerror.New(pgerror.InvalidDatetimeFormat, "the format has a field twice")
	case byWeeks && (byMonths || count[partYear]+count[partDayOfYear] > 0), byMonths && count[partDayOfYear] > 0:
		return pgerror.New(pgerror.InvalidDatetimeFormat,
			"the format mixes two ways to give a date; use months and days, the day of the year, or ISO weeks")
	case count[partYear]+count[partISOYear] == 0:
		return pgerror.New(pgerror.FeatureNotSupported,
			"the format needs a year, because times are in the years 1 to 9999")
	}
	return nil
}

// timeReader reads a text from left to right.
type timeReader struct {
	text    string
	at      int
	skipped int // characters that the format has not accounted for, since the last field
	parts   [timeParts]int
	has     [timeParts]bool
	west    bool // the zone's offset is negative

	overflows bool // the last number was too large to read
}

func readTime(compile func(string) (timeFormat, error), text, format string) (pgtext.Timestamp, error) {
	items, err := compile(format)
	if err != nil {
		return pgtext.Timestamp{}, err
	}
	r := timeReader{text: text}
	for i, item := range items {
		if r.at == len(text) {
			break
		}
		if i == 0 || item.keyword != nil {
			r.skipSpaces()
		}
		if !r.read(item) {
			code := pgerror.InvalidDatetimeFormat
			if r.overflows {
				code = pgerror.DatetimeFieldOverflow
			}
			return pgtext.Timestamp{}, pgerror.Errorf(code,
				"%.60q does not match %s in the format %.60q", text, item.keyword.name, format)
		}
	}
	written, ok := r.result()
	if !ok {
		return written, pgerror.Errorf(pgerror.DatetimeFieldOverflow,
			"%.60q has a field that is out of range for the format %.60q, in the years 1 to 9999", text, format)
	}
	return written, nil
}

func (r *timeReader) skipSpaces() {
	for r.at < len(r.text) && isSpace(r.text[r.at]) {
		r.at++
		r.skipped++
	}
}

// read reads one item. Only a keyword can fail to match.
func (r *timeReader) read(item formatItem) (ok bool) {
	switch {
	case item.keyword != nil:
		ok = r.field(item)
		r.skipped = 0
		r.skipSpaces()
		return ok
	case item.separator && r.at < len(r.text) && isSeparator(r.text[r.at]):
		r.at++
	case item.separator, r.skipped > 0:
		r.skipped--
	default:
		_, size := utf8.DecodeRuneInString(r.text[r.at:])
		r.at += size
	}
	return true
}

func (r *timeReader) field(item formatItem) bool {
	k := item.keyword
	r.has[k.part] = true
	if k.words != nil {
		return r.word(k)
	}
	if k.part == partZoneHour {
		r.zoneSign()
	}
	start := r.at
	n, ok := r.number(item)
	length := r.at - start
	switch {
	case k.part == partYear && k.digits < 4 && length < 4:
		n = nearestYear(n)
	case k.part == partFraction:
		ok = ok && length <= k.digits
		n *= int(math.Pow10(6 - length))
	}
	r.parts[k.part] = n
	return ok
}

// word reads one of a keyword's words, which count from 1.
func (r *timeReader) word(k *timeKeyword) bool {
	for i, word := range k.words {
		if end := r.at + len(word); end <= len(r.text) && lower(r.text[r.at:end]) == word {
			r.parts[k.part], r.at = i+1, end
			return true
		}
	}
	return false
}

// zoneSign reads the sign of an offset. A separator of the format may have taken a minus sign already.
func (r *timeReader) zoneSign() {
	if r.at < len(r.text) && (r.text[r.at] == '+' || r.text[r.at] == '-') {
		r.west = r.text[r.at] == '-'
		r.at++
		return
	}
	r.west = r.skipped > 0 && r.text[r.at-1] == '-'
}

func (r *timeReader) number(item formatItem) (int, bool) {
	rest := r.text[r.at:]
	digits := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
	if item.packed {
		if len(digits) < item.keyword.digits {
			return 0, false
		}
		digits = digits[:item.keyword.digits]
	}
	r.at += len(digits)
	n, err := strconv.ParseInt(digits, 10, 32)
	r.overflows = errors.Is(err, strconv.ErrRange)
	return int(n), err == nil
}

// nearestYear completes a year of up to three digits to the one nearest to 2020.
func nearestYear(n int) int {
	switch {
	case n < 70, n >= 100 && n < 520:
		return 2000 + n
	case n < 100:
		return 1900 + n
	}
	return 1000 + n
}

func (r *timeReader) result() (t pgtext.Timestamp, ok bool) {
	p := &r.parts
	t.Date, ok = r.date()
	hour := p[partHour] + p[partHour12]
	if r.has[partHour12] || r.has[partMeridiem] {
		ok = ok && hour >= 1 && hour <= 12
		hour = hour%12 + 12*max(p[partMeridiem]-1, 0)
	}
	t.Wall = t.Date + stamp(hour*3600+p[partMinute]*60+p[partSecond])*pgtext.Second + stamp(p[partFraction])
	if r.has[partZoneHour] || r.has[partZoneMinute] {
		offset := p[partZoneHour]*3600 + p[partZoneMinute]*60
		if r.west {
			offset = -offset
		}
		t.Zone = time.FixedZone("", offset)
	}
	return t, ok && hour < 24 && max(p[partMinute], p[partSecond], p[partZoneMinute]) < 60 && p[partZoneHour] < 16
}

// date returns the date. A month or a day that is missing or zero is the first one.
func (r *timeReader) date() (stamp, bool) {
	p := &r.parts
	if p[partISOWeek] > 0 {
		fourth, ok := pgtext.MakeDate(p[partISOYear], 1, 4) // which is always in the first week
		monday := -int(fourth.Time().Weekday()+6) % 7
		day := max(p[partISODay]+p[partWeekday], 1)
		date := fourth + stamp(monday+7*(p[partISOWeek]-1)+day-1)*pgtext.Day
		return date, ok && day <= 7 && p[partISOWeek] < 100 && date.Check() == nil
	}
	year := p[partYear] + p[partISOYear]
	date, ok := pgtext.MakeDate(year, max(p[partMonth], 1), max(p[partDay], 1))
	date += stamp(min(max(p[partDayOfYear], 1), 400)-1) * pgtext.Day
	return date, ok && date.Time().Year() == year
}
