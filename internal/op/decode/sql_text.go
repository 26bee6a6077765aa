package decode

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// setText stores a text, such as a CSV cell, in row i of a column. An array is written as in PostgreSQL or as in JSON.
func (r *sqlReader) setText(c *vec.Column, i int, text []byte) error {
	if !r.array {
		return r.setScalarText(c, i, text)
	}
	if firstByte(text) == '[' {
		if f, err := jsonscan.Value(text); err == nil {
			return r.setJSON(c, i, &f)
		}
	}
	elements, err := pgtext.ParseArray(vec.Text(text))
	if err != nil {
		return err
	}
	r.beginArray()
	for _, e := range elements {
		if e == nil {
			r.element.SetNull(0)
		} else {
			err = r.setScalarText(&r.element, 0, vec.Raw(*e))
		}
		if err := r.addElement(err); err != nil {
			return err
		}
	}
	return r.endArray(c, i)
}

func (r *sqlReader) setScalarText(c *vec.Column, i int, text []byte) error {
	if c.HasNulls() {
		c.Null[i] = false
	}
	switch r.typ.Kind { // comparing whole types would take a quarter of this function's time
	case sqlfunc.JSONB.Kind, sqlfunc.JSON.Kind:
		if !utf8.Valid(text) {
			return notUTF8(text)
		}
		return r.setDocument(c, i, text)
	case sqlfunc.Bytea.Kind:
		b, err := pgtext.ParseBytea(vec.Text(text))
		c.Str[i] = b
		return err
	case sqlfunc.Interval.Kind, sqlfunc.Time.Kind:
		if n, ok := jsonscan.ParseInt(text); ok && r.unit() != 0 {
			return r.setDuration(c, i, n)
		}
	default:
	}
	if err := SetText(c, i, text); err != nil {
		return r.setLiteral(c, i, text, err)
	}
	return nil
}

// setLiteral stores a text that only PostgreSQL's input function accepts, such as t or Infinity. If that refuses it too,
// setLiteral returns refused, which says why it is not one of the spellings that all languages read.
func (r *sqlReader) setLiteral(c *vec.Column, i int, text []byte, refused error) error {
	s := vec.Text(text)
	switch c.Type.Kind {
	case vec.Bool:
		if b, err := pgtext.ParseBool(s); err == nil {
			return c.SetValue(i, value.BoolOf(b))
		}
	case vec.Int:
		if d, err := decimal.ParseBytes(bytes.TrimSpace(text)); err == nil {
			if n, whole := d.Int64(); whole {
				return c.SetValue(i, value.IntOf(n))
			}
		}
	case vec.Float:
		if f, err := pgtext.ParseFloat(s, 64); err == nil {
			return c.SetValue(i, value.FloatOf(f))
		}
	case vec.Decimal:
		n, err := pgtext.ParseNumeric(s)
		if err == nil {
			return c.SetValue(i, value.DecimalOf(n.Decimal))
		}
		if errors.Is(err, pgtext.ErrNotFinite) {
			return err
		}
	case vec.Time:
		if t, ok := r.literalTime(s, refused); ok {
			return c.SetValue(i, t)
		}
	default:
	}
	return r.inSQL(refused)
}

// literalTime reads infinity, and a time such as 2024-02-29 24:00 unless the options say how times are written.
func (r *sqlReader) literalTime(text string, refused error) (value.Value, bool) {
	if infinite, ok := pgtext.ParseInfinity(strings.TrimSpace(text)); ok {
		if infinite < 0 {
			return value.NegativeInfinity.Value(), true
		}
		return value.Infinity.Value(), true
	}
	isNumber := errors.Is(refused, timefmt.ErrNeedsUnit)
	zone, ok := r.literalZone()
	if !ok || isNumber && r.typ != sqlfunc.Date {
		return value.Value{}, false
	}
	written, err := pgtext.ParseTimestamp(text)
	if err != nil {
		return value.Value{}, false
	}
	at := written.InstantIn(zone)
	if r.typ == sqlfunc.Date {
		at = written.Date
	} else if f := r.element.TimeFormat; f != nil && f.Local != nil && written.Zone != nil {
		v, err := value.FromTime(timefmt.Wall(at.Time(), f.Local))
		return v, err == nil
	}
	v, err := value.FromTime(at.Time())
	return v, err == nil
}

// literalZone returns the zone of a literal that names none. ok is false if the options allow no literal. A zone alone
// allows one for a timestamptz, because SET timezone gives every such column that option.
func (r *sqlReader) literalZone() (_ *time.Location, ok bool) {
	if r.times == nil || r.times.Zone == nil && r.times.Unit == 0 && r.times.Layout == nil {
		return time.UTC, true
	}
	onlyZone := r.times.Zone != nil && r.times.Unit == 0 && r.times.Layout == nil
	return r.times.Zone, onlyZone && r.typ == sqlfunc.Timestamptz
}

// HasEmptyValue reports whether the empty text is a value of a type.
func HasEmptyValue(t sqlfunc.Type) bool {
	if _, builtIn := sqltype.BuiltIn(t.Name()); builtIn && t.IsOpaque() {
		return slices.Contains([]string{"char", "name", "tsquery", "tsvector", "varbit", "xml"}, t.Name())
	}
	_, err := sqlfunc.ParseText("", t)
	return err == nil
}

// isHexBytea reports whether a string is a bytea as PostgreSQL writes it. No base64 text starts like that.
func (r *sqlReader) isHexBytea(text []byte) bool {
	return r.typ == sqlfunc.Bytea && bytes.HasPrefix(text, []byte(`\x`))
}
