package starter

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/timefmt"
)

var (
	// A leading zero or plus sign marks a code, such as a postal code or a phone number, which must stay text.
	integer  = regexp.MustCompile(`^-?(0|[1-9]\d*)$`)
	fixed    = regexp.MustCompile(`^-?(0|[1-9]\d{0,17})(\.\d{1,6})?$`)
	floating = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$`)
	timeName = regexp.MustCompile(`(?i:time|date|epoch|created|updated|(^|[_. -])(ts|at|t)$)|[a-z](At|Ts)$`)
	// numericDate matches a date whose order of day and month is not clear. Its groups are the separator and the year.
	numericDate = regexp.MustCompile(`^\d{1,2}([/.-])\d{1,2}[/.-](\d{4}|\d{2})\b`)
)

func (f *Field) all(is func(text string) bool) bool {
	return !slices.ContainsFunc(f.values, func(v sampled) bool { return !is(v.text) })
}

const noValue = "no value in the sample"

func nested(what string) note {
	const does = " makes a row of each element of a list"
	return note{what + "; flat_map" + does, what + "; jsonb_array_elements" + does}
}

// summarize sets the example, and counts the distinct values.
func (f *Field) summarize() {
	seen := map[string]bool{}
	for _, v := range f.values {
		seen[v.text] = true
	}
	f.distinct = len(seen)
	if f.distinct > 0 {
		f.Example = f.values[0].text
	}
}

// infer sets the narrowest type that holds all sampled values.
func (f *Field) infer(plain Numbers) {
	f.summarize()
	if len(f.values) == 0 {
		f.Note = plainNote(noValue)
		return
	}
	switch form := f.values[0].form; {
	case slices.ContainsFunc(f.values, func(v sampled) bool { return v.form != form }):
		f.Note = plainNote("values of several types")
	case form == jsonNested:
		f.Note = nested("nested")
	case form != jsonString && f.all(func(s string) bool { return s == "true" || s == "false" }):
		f.Type = "bool"
	case form != jsonString && f.inferNumber(plain):
	case form == jsonLiteral:
		f.Note = plainNote("values of several types")
	case !f.inferTime():
		f.Type = "string"
	}
}

func (f *Field) inferNumber(plain Numbers) bool {
	numbers := &Field{}
	for _, v := range f.values {
		if v.form == cell {
			number, err := plain(nil, []byte(v.text))
			if err != nil {
				const unclear = "numbers, but the sample does not show which mark is the decimal one: set "
				f.Note = note{unclear + "decimal under csv", unclear + "the option decimal"}
				return false
			}
			if v.text[0] != '+' {
				v.text = string(number)
			}
		}
		numbers.values = append(numbers.values, v)
	}
	switch {
	case numbers.all(integer.MatchString):
		if !numbers.all(func(s string) bool { _, err := strconv.ParseInt(s, 10, 64); return err == nil }) {
			if f.values[0].form == cell {
				return false // an identifier of more than 64 bits
			}
			f.Type = "decimal"
			break
		}
		f.Type = numbers.integerType(f.Name)
		if f.Type == "timestamp_ns" && !numbers.all(isWholeMicros) {
			f.SQLType, f.Note.sql = "bigint", "nanoseconds since 1970, which timestamptz would round"
		}
	case numbers.all(fixed.MatchString):
		f.Type = "decimal"
	case !numbers.all(floating.MatchString):
		return false
	case numbers.all(survivesFloat):
		f.Type = "float"
	case numbers.all(func(s string) bool { _, err := decimal.Parse(s); return err == nil }):
		f.Type = "decimal"
	default:
		return false
	}
	return true
}

// survivesFloat reports whether a number is what a float prints as, with its shortest or with any other number of digits.
func survivesFloat(text string) bool {
	const maxDigits = 17
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return false
	}
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	digits := strings.Trim(strings.NewReplacer("-", "", ".", "").Replace(mantissa), "0")
	if digits == "" || len(digits) > maxDigits {
		return digits == ""
	}
	for _, precision := range []int{-1, len(digits) - 1} {
		printed, _, _ := strings.Cut(strconv.FormatFloat(math.Abs(f), 'e', precision, 64), "e")
		if strings.Replace(printed, ".", "", 1) == digits {
			return true
		}
	}
	return false
}

// isWholeMicros reports whether a number of nanoseconds is one of microseconds, which is the precision of SQL's times.
func isWholeMicros(nanos string) bool { return nanos == "0" || strings.HasSuffix(nanos, "000") }

const roundsNanos = "times with nanoseconds, which timestamptz would round"

var belowMicros = regexp.MustCompile(`:\d\d[.,]\d{6}0*[1-9]`)

// fitsMicros reports whether the text of a time has at most microseconds.
func fitsMicros(text string) bool { return !belowMicros.MatchString(text) }

// timeOfDay finds the time in the text of a timestamp, also in the basic format of ISO 8601.
var timeOfDay = regexp.MustCompile(`(?i)\d:\d|\dT\d|\d ?[ap]m\b|\dZ$`)

// setTime makes the field a timestamp. In SQL it is a date if no value has a time of day.
func (f *Field) setTime(layout string) {
	f.Type, f.Layout = "timestamp", layout
	switch {
	case f.all(func(s string) bool { return !timeOfDay.MatchString(s) }):
		f.SQLType = "date"
	case !f.all(fitsMicros):
		f.SQLType, f.Note.sql = "text", roundsNanos
	}
}

// integerType returns int, or a timestamp type if the name suggests a time and all values are times of this century.
func (f *Field) integerType(name string) string {
	const year2000, year2100 = 946_684_800, 4_102_444_800
	perSecond := int64(1)
	for _, unit := range []string{"s", "ms", "us", "ns"} {
		if timeName.MatchString(name) && f.all(func(s string) bool {
			n, _ := strconv.ParseInt(s, 10, 64)
			return year2000 <= n/perSecond && n/perSecond < year2100
		}) {
			return "timestamp_" + unit
		}
		perSecond *= 1000
	}
	return "int"
}

func (f *Field) readsAs(format *timefmt.Format) bool {
	return f.all(func(s string) bool { _, err := format.Parse([]byte(s)); return err == nil && !floating.MatchString(s) })
}

// inferTime recognizes timestamps. It chooses the order of day and month only if the sample rules the other one out.
func (f *Field) inferTime() bool {
	if f.readsAs(nil) {
		f.setTime("")
		return true
	}
	date := numericDate.FindStringSubmatch(f.Example)
	if date == nil {
		if _, err := new(timefmt.Format).Parse([]byte(f.Example)); errors.Is(err, timefmt.ErrNeedsZone) {
			const unclear = "times in a zone that is not clear: write "
			f.Note = note{unclear + "{type: timestamp, zone: Area/City}", unclear + f.timeOptions("zone", "Area/City")}
		}
		return false
	}
	year := "%Y"
	if len(date[2]) == 2 {
		year = "%y"
	}
	var fitting []string
	for _, order := range [][]string{{"%d", "%m", year}, {"%m", "%d", year}} {
		for _, clock := range []string{"", " %H:%M", " %H:%M:%S", " %I:%M %p", " %I:%M:%S %p"} {
			text := strings.Join(order, date[1]) + clock
			if layout, err := timefmt.NewParseLayout(text); err == nil && f.readsAs(&timefmt.Format{Layout: layout}) {
				fitting = append(fitting, text)
				break
			}
		}
	}
	switch len(fitting) {
	case 1:
		f.setTime(fitting[0])
	case 2:
		const unclear = "a date, day or month first? Write "
		f.Note.yaml = unclear + fmt.Sprintf("{type: timestamp, layout: %q} or %q", fitting[0], fitting[1])
		f.Note.sql = unclear + f.timeOptions("layout", fitting[0]) + " or '" + fitting[1] + "'"
	}
	return len(fitting) == 1
}
