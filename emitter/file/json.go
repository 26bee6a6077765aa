package file

import (
	"bytes"
	"encoding/json"

	"github.com/tridentd/tridentd/internal/format/csvscan"
)

func isSpace(b byte) bool { return b == ' ' || b == '\n' || b == '\t' || b == '\r' }

// skipSpace returns the offset of the first byte from i that is not JSON white space.
func skipSpace(data []byte, i int) int {
	for i < len(data) && isSpace(data[i]) {
		i++
	}
	return i
}

// indentation returns the number of spaces and tabs before byte i.
func indentation(data []byte, i int) int {
	return i - len(bytes.TrimRight(data[:i], " \t"))
}

// skipArrayPunctuation skips brackets, commas and white space from index i, and returns the start of the next array
// element, or len(data). afterElement is true if an element ends at i, and false at the start of the file. open reports
// whether start is inside an array. ok is false if the byte at start is not valid there.
func skipArrayPunctuation(data []byte, i int, afterElement bool) (start int, open, ok bool) {
	for open = afterElement; ; i++ {
		i = skipSpace(data, i)
		if i == len(data) {
			return i, open, true
		}
		switch b := data[i]; {
		case !open && b == '[':
			open = true
		case open && b == ']':
			open, afterElement = false, false
		case afterElement && b == ',':
			afterElement = false
		default:
			// An object without a comma before it follows a value that valueSize has ended early.
			return i, open, open && b != ',' && (!afterElement || b == '{')
		}
	}
}

// valueSize returns the size of the JSON value at the start of data, or 0 if data ends first. It does not validate.
//
// A truncated value must not swallow the values that follow it. A string therefore ends at the end of its line. A value
// also ends before a line that starts with a "{" that would be a syntax error, unless that line is indented by more
// than indent.
func valueSize(data []byte, indent int) int {
	if b := data[0]; b != '{' && b != '[' && b != '"' {
		return bytes.IndexAny(data[1:], ",]{\r\n") + 1
	}
	var stack [32]byte
	open, last := stack[:0], 0 // the open brackets, and the last byte that is not white space
	for i := 0; i < len(data); i++ {
		switch b := data[i]; b {
		case ' ', '\n', '\t', '\r':
			continue
		case '"':
			for i++; i < len(data) && data[i] != '"' && data[i] != '\n'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
			if i >= len(data) {
				return 0
			}
		case '{', '[':
			if b == '{' && i > 0 && !expectsValue(open[len(open)-1], data[last]) {
				if n := indentation(data, i); n <= indent && (data[i-n-1] == '\n' || data[i-n-1] == '\r') {
					return last + 1
				}
			}
			open = append(open, b)
		case '}', ']':
			open = open[:len(open)-1]
		}
		last = i
		if len(open) == 0 {
			return i + 1
		}
	}
	return 0
}

// expectsValue reports whether a value may follow the byte last within the given bracket.
func expectsValue(bracket, last byte) bool {
	return last == ':' || bracket == '[' && (last == ',' || last == '[')
}

// detectJSON returns the dialect of a JSON file that starts with sample. whole says that the file ends there.
func detectJSON(sample []byte, whole bool) dialect {
	d := dialect{syntax: jsonLines}
	d.cr = bytes.IndexByte(sample, '\n') < 0 && bytes.IndexByte(csvscan.Rest(sample), '\r') >= 0
	sample = sample[skipSpace(sample, 0):]
	if len(sample) == 0 {
		return d
	}
	if sample[0] == '[' && isArrayFile(sample, d.cr) {
		d.syntax = jsonArray
	} else if hasValueAcrossLines(sample, whole, d.cr) {
		d.syntax = jsonValues
	}
	return d
}

// isArrayFile distinguishes an array of records from lines that each hold an array.
func isArrayFile(sample []byte, cr bool) bool {
	line, size := csvscan.Line(sample, cr)
	first := skipSpace(sample, 1)
	ofObjects := first == len(sample) || sample[first] == '{' || sample[first] == ']'
	switch {
	case size == 0:
		return ofObjects
	case json.Valid(line):
		return ofObjects && skipSpace(sample, size) == len(sample)
	}
	return ofObjects || skipSpace(line, 1) == len(line)
}

// hasValueAcrossLines reports whether one of the first lines of a file starts a valid object or array that does not end
// with that line.
func hasValueAcrossLines(sample []byte, whole, cr bool) bool {
	const lines = 16
	for range lines {
		sample = sample[skipSpace(sample, 0):]
		if len(sample) == 0 {
			break
		}
		line, size := csvscan.Line(sample, cr)
		if size == 0 {
			line, size = sample, len(sample)
		}
		if sample[0] == '{' && !json.Valid(line) {
			n := valueSize(sample, 0)
			switch next := skipSpace(sample, n); {
			case n == 0 && (skipSpace(line, 1) == len(line) || !whole && size < len(sample)):
				return true // it is not complete in the sample
			case n > 0 && json.Valid(sample[:n]) && (n > len(line) || next < len(sample) && sample[next] == '{'):
				return true
			}
		}
		sample = sample[size:]
	}
	return false
}
