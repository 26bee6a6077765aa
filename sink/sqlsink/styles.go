package sqlsink

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/state"
)

// style reports whether a key is written in one particular way, such as a UUID in lower case. A column never treats two
// different keys of the same style as equal, unless it Folds.
type style func(text []byte) bool

// form is the way in which most keys of a column are written: the kind of JSON value, and the index of a style.
type form struct {
	Kind  string `json:"kind"`
	Style int    `json:"style"`
}

// formOf returns the form of a key. It has the first style if none fits.
func formOf(f jsonscan.Field, styles []style) form {
	kind, text := spelled(f)
	return form{kind, max(0, slices.IndexFunc(styles, func(fits style) bool { return fits(text) }))}
}

func (m form) fits(f jsonscan.Field, styles []style) bool {
	kind, text := spelled(f)
	return kind == m.Kind && kind != "" && m.Style < len(styles) && styles[m.Style](text)
}

// spelled returns the kind and the text of a key. The kind is empty for a list, an object or invalid text.
func spelled(f jsonscan.Field) (kind string, text []byte) {
	switch {
	case f.Kind == jsonscan.Number || f.Kind == jsonscan.Float:
		return "number", f.Raw
	case f.Kind == jsonscan.True || f.Kind == jsonscan.False:
		return "bool", f.Raw
	case f.Kind != jsonscan.String:
		return "", nil
	case !f.Escaped:
		return "string", f.Raw
	}
	text, err := jsonscan.Unescape(nil, f.Raw)
	if err != nil {
		return "", nil
	}
	return "string", text
}

// keyStyles returns shape.styles.
func (s *Sink) keyStyles(ctx context.Context, q Queryer, t *shape) (all [][]style, _ error) {
	d, ok := s.dialect.(keyed)
	if !ok || s.rehearses || !s.cfg.Upsert && !s.cfg.holdsState() {
		return nil, nil
	}
	for k, i := range t.key {
		c := t.columns[i]
		// The type that the sink chooses for a state keeps its keys apart, except that PostgreSQL rounds times.
		exact := func(m state.Column) bool {
			return m.Name == c.Name && strings.EqualFold(s.dialect.Type(m, true), c.BaseType())
		}
		if slices.ContainsFunc(s.cfg.Make, exact) && !strings.HasPrefix(c.BaseType(), "timestamp") {
			continue
		}
		styles, err := d.styles(ctx, q, c)
		if err != nil {
			return nil, err
		}
		if all == nil {
			all = make([][]style, len(t.key))
		}
		all[k] = styles
	}
	return all, nil
}

// typeModifiers matches the numbers in a type such as numeric(12,2) or timestamp(3) with time zone.
var typeModifiers = regexp.MustCompile(`\(.*\)`)

func (postgres) styles(ctx context.Context, q Queryer, c Column) ([]style, error) {
	size, scale := -1, math.MaxInt32
	_, _ = fmt.Sscanf(typeModifiers.FindString(c.BaseType()), "(%d,%d", &size, &scale) // either may be missing
	unpadded := func(text []byte) bool { return !bytes.HasSuffix(text, []byte(" ")) }
	switch typ := typeModifiers.ReplaceAllString(c.BaseType(), ""); typ {
	case "text", "bytea", "citext":
		return []style{anyText}, nil
	case "character varying": // it cuts off the spaces beyond its size
		return []style{func(text []byte) bool { return size < 0 || unpadded(text) || utf8.RuneCount(text) <= size }}, nil
	case "character", "bpchar":
		return []style{unpadded, func(text []byte) bool { return utf8.RuneCount(text) == size }}, nil
	case "uuid":
		return []style{uuidStyle("0123456789abcdef"), uuidStyle("0123456789ABCDEF")}, nil
	case "boolean":
		return []style{func(text []byte) bool { return string(text) == "true" || string(text) == "false" }}, nil
	case "smallint", "integer", "bigint", "numeric":
		return withScales(func(text []byte) bool { return isShortest(text) && fitsScale(text, scale) }), nil
	case "real":
		return []style{func(text []byte) bool { return isShortest(text) && survivesFloat(text, 32) }}, nil
	case "double precision":
		return []style{func(text []byte) bool { return isShortest(text) && survivesFloat(text, 64) }}, nil
	case "jsonb":
		return []style{shortestIfNumber}, nil
	case "date":
		return []style{timeStyle(time.DateOnly, 0), timeStyle("2006-01-02T00:00:00Z", 0)}, nil
	case "timestamp with time zone", "timestamp without time zone":
		if size < 0 {
			size = 6
		}
		return []style{
			timeStyle("2006-01-02T15:04:05.999999999Z", size), timeStyle(time.DateTime, 0), timeStyle("2006-01-02T15:04:05", 0),
			timeStyle("2006-01-02T15:04:05.000Z", size), timeStyle("2006-01-02T15:04:05.000000Z", size),
			timeStyle("2006-01-02T15:04:05+00:00", 0),
		}, nil
	case "time without time zone":
		return []style{timeStyle(time.TimeOnly, 0)}, nil
	case "inet":
		return []style{func(text []byte) bool {
			a, err := netip.ParseAddr(string(text))
			return err == nil && a.String() == string(text)
		}}, nil
	}
	var enum bool
	err := q.QueryRowContext(ctx, "SELECT EXISTS (SELECT FROM pg_enum WHERE enumtypid = to_regtype($1))", c.BaseType()).Scan(&enum)
	return []style{func([]byte) bool { return enum || c.Folds }}, err
}

func (sqlite) styles(_ context.Context, _ Queryer, c Column) ([]style, error) {
	if kind := affinityOf(c.Type); kind == text || kind == none {
		return []style{anyText}, nil
	}
	return withScales(shortestIfNumber), nil
}

func anyText([]byte) bool { return true }

// isShortest reports whether a text is a number without an exponent, a plus, or zeros that could be left out.
func isShortest(text []byte) bool {
	digits := func(b []byte) bool { return len(b) > 0 && len(bytes.TrimLeft(b, "0123456789")) == 0 }
	whole, fraction, pointed := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
	return digits(whole) && (whole[0] != '0' || len(whole) == 1) && string(text) != "-0" &&
		(!pointed || digits(fraction) && fraction[len(fraction)-1] != '0')
}

// withScales returns the style shortest, followed by its variants that are padded with zeros to 1 to 9 decimal places.
func withScales(shortest style) []style {
	all := []style{shortest}
	for scale := 1; scale <= 9; scale++ {
		all = append(all, func(text []byte) bool {
			_, fraction, _ := bytes.Cut(text, []byte("."))
			trimmed := bytes.TrimSuffix(bytes.TrimRight(text, "0"), []byte("."))
			return len(fraction) == scale && isShortest(trimmed) && shortest(trimmed)
		})
	}
	return all
}

func shortestIfNumber(text []byte) bool {
	if isShortest(text) {
		return true
	}
	_, _, number := significant(strings.TrimSpace(string(text)))
	return !number
}

func uuidStyle(digits string) style {
	return func(text []byte) bool {
		for i, c := range text {
			if hyphen := i == 8 || i == 13 || i == 18 || i == 23; hyphen != (c == '-') || !hyphen && strings.IndexByte(digits, c) < 0 {
				return false
			}
		}
		return len(text) == 36
	}
}

// timeStyle returns the style of times that are formatted with layout and need at most the given number of fractional
// digits.
func timeStyle(layout string, digits int) style {
	unit := int(math.Pow10(9 - digits))
	return func(text []byte) bool {
		var buf [len(time.RFC3339Nano)]byte
		t, err := time.Parse(layout, string(text))
		return err == nil && t.Nanosecond()%unit == 0 && bytes.Equal(t.AppendFormat(buf[:0], layout), text)
	}
}
