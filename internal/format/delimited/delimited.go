// Package delimited writes the rows of CSV that are records of a topic, as in ksqlDB's format DELIMITED. Such a row has
// no header and no line end. A null is an empty cell.
package delimited

import (
	"bytes"
	"math"

	"github.com/tridentd/tridentd/internal/base/value"
)

// AppendCell appends a cell that is not null. It is in quotes if it is empty, or has a separator, a quote or a line end.
func AppendCell(dst, text []byte, separator byte) []byte {
	if len(text) > 0 && bytes.IndexByte(text, separator) < 0 && !bytes.ContainsAny(text, "\"\r\n") {
		return append(dst, text...)
	}
	dst = append(dst, '"')
	for _, c := range text {
		if c == '"' {
			dst = append(dst, '"')
		}
		dst = append(dst, c)
	}
	return append(dst, '"')
}

// AppendFloat appends the text of a float. It spells the infinities as Java does.
func AppendFloat(dst []byte, f float64) []byte {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	}
	return value.AppendText(dst, value.FloatOf(f))
}

// TrimLineEnd removes the line end that some producers leave at the end of a row.
func TrimLineEnd(row []byte) []byte {
	if trimmed, ok := bytes.CutSuffix(row, []byte{'\n'}); ok {
		return bytes.TrimSuffix(trimmed, []byte{'\r'})
	}
	return row
}
