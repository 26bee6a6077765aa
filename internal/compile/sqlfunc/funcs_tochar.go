package sqlfunc

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func init() {
	defineTimeToChar("timestamp", compileTemplate, stamp.Time)
	defineTimeToChar("timestamptz", compileTemplate, stamp.Time)
	defineTimeToChar("time", compileClockTemplate, func(t timeOfDay) time.Time { return stamp(t).Time() })
}

// defineTimeToChar defines to_char for a type.
func defineTimeToChar[T any](typeName string, parse func(string) (template, error), asTime func(T) time.Time) {
	define("to_char("+typeName+",text) text?!", compiled(parse, func(compile func(string) (template, error)) kernel {
		var page []byte // the results share it, and are never overwritten
		return fn2(func(v T, text string) (string, error) {
			parts, err := compile(text)
			if err != nil {
				return "", err
			}
			if cap(page) < 64 {
				page = make([]byte, 0, 4<<10)
			}
			out, at := page, asTime(v)
			for _, write := range parts {
				out = write(out, at)
			}
			page = out[len(out):]
			return vec.Text(out), nullUnless(text != "")
		})
	})).check = checks(1, parse)
}

// template is the parts of a format of to_char.
type template []func(dst []byte, t time.Time) []byte

// pattern is a keyword of a template. It writes either a number or a word, padded to a width unless FM precedes it.
type pattern struct {
	name   string
	width  int
	number func(time.Time) int64
	layout string // of the word, for time.Format
}

// unsigned returns a field without the sign that it has in 1 BC.
func unsigned(name string) func(time.Time) int64 {
	f := fields[name].ofTime
	return func(t time.Time) int64 {
		n := f(t)
		return max(n, -n)
	}
}

func modulo(name string, n int64) func(time.Time) int64 {
	f := unsigned(name)
	return func(t time.Time) int64 { return f(t) % n }
}

func hour12(t time.Time) int64 { return int64(t.Hour()+11)%12 + 1 }

// patterns lists the keywords of to_char. A keyword precedes its prefixes, so the first match is the longest. A keyword
// with neither a number nor a layout is not supported.
var patterns = []pattern{
	{name: "Y,YYY"},
	{name: "YYYY", width: 4, number: unsigned("year")},
	{name: "YYY", width: 3, number: modulo("year", 1000)},
	{name: "YY", width: 2, number: modulo("year", 100)},
	{name: "IYYY", width: 4, number: unsigned("isoyear")},
	{name: "IW", width: 2, number: fields["week"].ofTime},
	{name: "IDDD"},
	{name: "ID", number: fields["isodow"].ofTime},
	{name: "Q", number: fields["quarter"].ofTime},
	{name: "MM", width: 2, number: fields["month"].ofTime},
	{name: "MONTH", width: 9, layout: "January"},
	{name: "MON", layout: "Jan"},
	{name: "DAY", width: 9, layout: "Monday"},
	{name: "DY", layout: "Mon"},
	{name: "DDD", width: 3, number: fields["doy"].ofTime},
	{name: "DD", width: 2, number: fields["day"].ofTime},
	{name: "D", number: func(t time.Time) int64 { return int64(t.Weekday()) + 1 }},
	{name: "HH24", width: 2, number: fields["hour"].ofTime},
	{name: "HH12", width: 2, number: hour12},
	{name: "HH", width: 2, number: hour12},
	{name: "MI", width: 2, number: fields["minute"].ofTime},
	{name: "SSSS"},
	{name: "SS", width: 2, number: func(t time.Time) int64 { return int64(t.Second()) }},
	{name: "MS", width: 3, number: func(t time.Time) int64 { return int64(t.Nanosecond() / 1e6) }},
	{name: "US", width: 6, number: func(t time.Time) int64 { return int64(t.Nanosecond() / 1e3) }},
	{name: "AM", layout: "PM"},
	{name: "PM", layout: "PM"},
}

// spelledAt reports whether a text begins with the keyword in upper or lower case, or capitalized if it is a name.
func (p pattern) spelledAt(text string) bool {
	return strings.HasPrefix(text, p.name) || strings.HasPrefix(text, lower(p.name)) ||
		len(p.layout) > 2 && strings.HasPrefix(text, initcap(p.name))
}

// clockPatterns are those of a time of day, which is given as a time since 1970. It has no date, and an hour 24.
var clockPatterns = func() []pattern {
	all := slices.Clone(patterns)
	for i, p := range all {
		switch p.name {
		case "HH24":
			all[i].number = func(t time.Time) int64 { return t.Unix() / 3600 }
		case "HH12", "HH", "MI", "SS", "MS", "US", "AM", "PM":
		default:
			all[i] = pattern{name: p.name}
		}
	}
	return all
}()

func compileTemplate(text string) (template, error)      { return templateOf(patterns, text) }
func compileClockTemplate(text string) (template, error) { return templateOf(clockPatterns, text) }

func templateOf(patterns []pattern, text string) (parts template, err error) {
	for text != "" {
		rest, unpadded := strings.CutPrefix(text, "FM")
		i := slices.IndexFunc(patterns, func(p pattern) bool { return p.spelledAt(rest) })
		literal := text[:1]
		switch {
		case i >= 0 && (patterns[i].number != nil || patterns[i].layout != ""):
			p := patterns[i]
			if unpadded && p.name != "MS" && p.name != "US" {
				p.width = 0
			}
			text = rest[len(p.name):]
			parts = append(parts, p.writer(rest[:len(p.name)]))
			continue
		case text[0] == '"':
			literal, text, _ = strings.Cut(text[1:], `"`)
		case isLetter(text[0]):
			return nil, pgerror.Errorf(pgerror.FeatureNotSupported,
				`the pattern at %.12q is not supported; put literal letters in double quotes, as in "T"`, text)
		default:
			text = text[1:]
		}
		if strings.Contains(literal, `\`) {
			return nil, pgerror.New(pgerror.FeatureNotSupported,
				"a backslash in a format is not supported; join the parts with ||")
		}
		parts = append(parts, func(dst []byte, _ time.Time) []byte { return append(dst, literal...) })
	}
	return parts, nil
}

func (p pattern) writer(spelling string) func([]byte, time.Time) []byte {
	if p.number != nil {
		return func(dst []byte, t time.Time) []byte {
			n := p.number(t)
			for digits, limit := 1, int64(10); digits < p.width; digits, limit = digits+1, 10*limit {
				if n < limit {
					dst = append(dst, '0')
				}
			}
			return strconv.AppendInt(dst, n, 10)
		}
	}
	return func(dst []byte, t time.Time) []byte {
		word := t.Format(p.layout)
		switch spelling {
		case p.name:
			word = strings.ToUpper(word)
		case lower(p.name):
			word = lower(word)
		}
		return fmt.Appendf(dst, "%-*s", p.width, word)
	}
}
