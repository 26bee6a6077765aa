package sqlfunc

import (
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// A table compares and stores its values before any query converts them with Input. This file gives them the value that
// Input will see, in the type that Decoded names.

// Conform returns the value that a column of type t holds for v: a uuid in lower case, a numeric rounded to its scale,
// and so on. Equal values of a type that can be a key get the same representation. It fails where Input would.
func Conform(v value.Value, t Type) (value.Value, error) {
	if v.IsNull() || t.Elem().IsDocument() {
		return v, nil
	}
	v, err := importValue(v, t)
	if err != nil {
		return v, err
	}
	if v, err = fitValue(v, t, false); err != nil {
		return v, err
	}
	switch t.Elem() {
	case Interval, Float4:
		return exportValue(v, t)
	case Date, Bytea:
		if t.Array {
			return exportValue(v, t)
		}
	}
	return v, nil
}

// Conforms returns a quick test that is true only if Conform keeps row i of a column, which is not null, as it is. It
// returns nil if Conform keeps all values of the type.
func Conforms(t Type) func(c *vec.Column, i int) bool {
	switch {
	case t == Bool, t == Int8, t == Float8, t == Numeric, t == Text, t == Bytea, t.Elem().IsDocument():
		return nil
	case t == Char, t.IsOpaque():
		return nil
	case t.Is(Char):
		return func(c *vec.Column, i int) bool { return utf8.RuneCount(c.Str[i]) == t.Precision }
	case t.IsEnum():
		return func(c *vec.Column, i int) bool { return t.Position(vec.Text(c.Str[i])) >= 0 }
	case t.IsInt():
		unused := uint(64 - t.Bits())
		return func(c *vec.Column, i int) bool { return c.Int[i]<<unused>>unused == c.Int[i] }
	case t.Is(Numeric):
		return func(c *vec.Column, i int) bool {
			return int(-c.Dec[i].Exponent()) <= t.Scale && c.Dec[i].IntDigits() <= t.Precision-t.Scale
		}
	case t.Is(Text):
		return func(c *vec.Column, i int) bool { return len(c.Str[i]) <= t.Precision }
	case t == UUID:
		return func(c *vec.Column, i int) bool { return isCanonicalUUID(c.Str[i]) }
	case t.IsTime():
		unit := int64(resolution(t))
		return func(c *vec.Column, i int) bool { return len(c.Era) == 0 && c.Int[i]%unit == 0 }
	}
	return func(*vec.Column, int) bool { return false }
}

// resolution returns the distance between neighboring values of a date, a time or a timestamp.
func resolution(t Type) time.Duration {
	switch {
	case t == Date:
		return 24 * time.Hour
	case t.Precision == 0:
		return time.Microsecond
	}
	unit := time.Second
	for range t.Scale {
		unit /= 10
	}
	return unit
}

func isCanonicalUUID(text []byte) bool {
	const form = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
	if len(text) != len(form) {
		return false
	}
	for i, c := range text {
		isDigit := '0' <= c && c <= '9' || 'a' <= c && c <= 'f'
		if c != '-' && !isDigit || isDigit != (form[i] == 'x') {
			return false
		}
	}
	return true
}
