package backlog

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/value"
)

// floatDigits is the precision to which floats are compared. The last digits of a sum depend on the batches.
const floatDigits = 12

func valueText(v value.Value) string {
	if v.Kind() == value.Float {
		return strconv.FormatFloat(v.Float(), 'g', floatDigits, 64)
	}
	return string(value.AppendJSON(nil, v))
}

// encodedText returns the text of consecutive values in the binary encoding, or their bytes if they have another one.
func encodedText(row []byte) string {
	var cells []string
	for rest := row; len(rest) > 0; {
		v, next, err := value.DecodeBinary(rest)
		if err != nil {
			return bytesText(row)
		}
		cells = append(cells, valueText(v))
		rest = next
	}
	return strings.Join(cells, ", ")
}

func bytesOf(v value.Value) []byte {
	if v.IsNull() {
		return nil
	}
	return v.Bytes()
}

// bytesText returns printable text as it is, and quotes anything else.
func bytesText(b []byte) string {
	text := string(b)
	switch {
	case b == nil:
		return "(no value)"
	case text == "" || !utf8.Valid(b) || strings.ContainsFunc(text, func(c rune) bool { return !strconv.IsPrint(c) }):
		return strconv.Quote(text)
	}
	return text
}
