package decode

import (
	"unicode/utf8"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// textParser reads one value from PostgreSQL's text.
type textParser = func(text []byte) (value.Value, error)

// withShortcut returns a parser for a field that is isPlain. It reads the usual values directly, because a load does that
// for every cell of a database. It passes a value to general if that must convert or refuse it.
func withShortcut(field catalog.Target, general textParser) textParser {
	var conforms func(*vec.Column, int) bool
	if all := NewConformer([]catalog.Target{field}); len(all) > 0 {
		conforms = all[0].conforms
	}
	c := new(vec.Column) // holds the value for conforms
	c.Reset(field.Type, 1)
	switch field.Type.Kind {
	case vec.Int:
		return func(text []byte) (value.Value, error) {
			n, ok := jsonscan.ParseInt(text)
			c.Int[0] = n
			if ok && (conforms == nil || conforms(c, 0)) {
				return value.IntOf(n), nil
			}
			return general(text)
		}
	case vec.Decimal:
		return func(text []byte) (value.Value, error) {
			d, err := decimal.Parse(vec.Text(text))
			c.Dec[0] = d
			if err == nil && (conforms == nil || conforms(c, 0)) {
				return value.DecimalOf(d), nil
			}
			return general(text)
		}
	case vec.String:
		return func(text []byte) (value.Value, error) {
			c.Str[0] = text
			if utf8.Valid(text) && (conforms == nil || conforms(c, 0)) {
				return value.StringOf(vec.Text(text)), nil
			}
			return general(text)
		}
	case vec.Time:
		format := field.Column.TimeFormat
		return func(text []byte) (value.Value, error) {
			t, err := format.Parse(text)
			c.Int[0] = t.Nanos
			if err == nil && t.Era == 0 && (conforms == nil || conforms(c, 0)) {
				return t.Value(), nil
			}
			return general(text)
		}
	default:
		return general
	}
}
