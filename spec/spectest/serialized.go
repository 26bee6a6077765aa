package spectest

import (
	"strconv"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/serde"
	"github.com/tridentd/tridentd/spec"
)

// serialized encodes a scalar, or a mapping with only the field value, with the source's serializer.
func (w *writer) serialized(l *spec.Literal) ([]byte, error) {
	if inner := l.Get("value"); inner != nil && len(l.Keys) == 1 {
		l = inner
	}
	text, err := w.text(l, "a record of decode: kafka")
	if text == nil {
		return nil, err
	}
	serializer := serde.Serializer(w.shape.Serializer)
	v, err := parseFor(serializer, l.Text)
	var record []byte
	if err == nil {
		record, err = serializer.Append([]byte{}, v)
	}
	if err != nil {
		return nil, w.test.ProblemAt(l, "", "%s: %s is not a value of the serializer %s", w.what, l, serializer)
	}
	return record, nil
}

func parseFor(s serde.Serializer, text string) (value.Value, error) {
	switch s.Kind() {
	case vec.Int:
		n, err := strconv.ParseInt(text, 10, 64)
		return value.IntOf(n), err
	case vec.Float:
		bits := 64
		if s == serde.Float {
			bits = 32
		}
		f, err := strconv.ParseFloat(text, bits)
		return value.FloatOf(f), err
	case vec.Bool:
		b, err := strconv.ParseBool(text)
		return value.BoolOf(b), err
	case vec.String:
		return value.StringOf(text), nil
	default:
		return value.BytesOf([]byte(text)), nil
	}
}
