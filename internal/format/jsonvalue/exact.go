package jsonvalue

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// exactNumber converts a number with a fraction or an exponent. The result is a float only if the float prints as the
// same text. Any other number, such as 1.50, keeps its text.
func exactNumber(text []byte) (value.Value, error) {
	if x, ok := jsonscan.ParseFloat(text); ok {
		var buf [32]byte
		if v := value.FloatOf(x); bytes.Equal(value.AppendJSON(buf[:0], v), text) {
			return v, nil
		}
	}
	_, err := pgtext.ParseNumeric(vec.Text(text))
	return value.JSONOf(vec.Text(text)), err
}

// MarkText marks a string as the text of a JSON document, which has not been validated. If inList is set, it marks the
// elements of a list instead. It returns any other value as it is.
func MarkText(v value.Value, inList bool) value.Value {
	switch {
	case v.Kind() == value.String && !inList:
		return value.JSONOf(v.Str())
	case v.Kind() == value.List && inList:
		marked := make([]value.Value, len(v.List()))
		for i, e := range v.List() {
			marked[i] = MarkText(e, false)
		}
		return value.ListOf(marked)
	}
	return v
}
