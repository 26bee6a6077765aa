// Package csvscan cuts CSV text (RFC 4180) into records and records into fields, and reads cells and column names the
// way people write them.
//
// Where a record ends is defined for malformed records too: Cut never fails, so that one bad record does not shift the
// offsets of the following ones. Split then reports what is wrong with it. With the zero Dialect they accept what
// encoding/csv accepts by default, except that a carriage return within quotes is preserved.
package csvscan

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
)

// Dialect says how a file or a topic writes its fields. The zero value is RFC 4180.
type Dialect struct {
	Separator byte // 0: the comma
	Decimal   byte // the decimal mark, '.' or ','; 0 if it is not known
	Trim      bool // spaces around a field are not part of it
	Quotes    Quotes
	Backslash bool // a backslash escapes a following quote, separator, CR, LF or backslash
	Origin    Origin
}

// Origin says where records come from. Its values are part of the DialectHeader.
type Origin uint8

// The origins. A key or a value of a topic is one row, without a header line and without neighbours to detect anything from.
const (
	File Origin = iota
	RecordValue
	RecordKey
)

func (o Origin) noun() string {
	if o == File {
		return "file"
	}
	return "topic"
}

// Quotes says where a record may have quotes. Its values are part of the DialectHeader.
type Quotes uint8

// The rules for quotes.
const (
	StrictQuotes Quotes = iota // only around a field, and doubled within such a field
	BareQuotes                 // also as text in a field that does not start with one
	NoQuotes                   // only as text
)

var quotesNames = []string{"strict", "bare", "none"}

func (q Quotes) String() string { return quotesNames[q] }

// QuotesNamed is the inverse of Quotes.String.
func QuotesNamed(name string) (Quotes, bool) {
	i := slices.Index(quotesNames, name)
	return Quotes(max(i, 0)), i >= 0
}

// DialectHeader is the key of the record header that carries a Dialect from the source to the decoder. Records of the
// zero Dialect have no such header.
const DialectHeader = "csv-dialect"

// Encode returns the value of DialectHeader: the separator, the decimal mark or '?', and 't' for Trim or '-'.
// Unless the rest is the default, a digit for Quotes follows, and 'b' for Backslash or '-'. An Origin other than File adds
// another digit.
func (d Dialect) Encode() []byte {
	b := []byte{d.Sep(), cmp.Or(d.Decimal, '?'), '-', '0' + byte(d.Quotes), '-', '0' + byte(d.Origin)}
	if d.Trim {
		b[2] = 't'
	}
	if d.Backslash {
		b[4] = 'b'
	}
	switch {
	case d.Origin != File:
		return b
	case d.Backslash || d.Quotes != StrictQuotes:
		return b[:5]
	}
	return b[:3]
}

// DecodeDialect is the inverse of Encode. It returns the zero Dialect for a value of another form.
func DecodeDialect(b []byte) Dialect {
	hasOrigin := len(b) == 6 && Origin(b[5]-'0') <= RecordKey
	hasQuotes := (len(b) == 5 || hasOrigin) && Quotes(b[3]-'0') <= NoQuotes
	if len(b) != 3 && !hasQuotes {
		return Dialect{}
	}
	d := Dialect{Separator: b[0], Trim: b[2] == 't'}
	if b[1] != '?' {
		d.Decimal = b[1]
	}
	if hasQuotes {
		d.Quotes, d.Backslash = Quotes(b[3]-'0'), b[4] == 'b'
	}
	if hasOrigin {
		d.Origin = Origin(b[5] - '0')
	}
	return d
}

// Sep returns the separator.
func (d Dialect) Sep() byte {
	if d.Separator == 0 {
		return ','
	}
	return d.Separator
}

// Cutter finds the ends of records.
type Cutter struct {
	Dialect
	// CR makes a carriage return end a line, as LF and CRLF always do.
	CR bool
	// Recover ends a record with its first line if a quoted field runs over several lines and is followed by text. Its
	// quote was left open, and what seems to close it belongs to another record.
	Recover bool
	// Columns is the number of fields of the header line, or 0. If it is set, Recover also applies to a record for
	// which Swallows returns true.
	Columns int
}

// Cut finds the first record of data. rec is its text without the line end, and size the number of bytes with it. A
// size of 0 means that data ends before the record does. An empty line is a record with empty text.
func (c Cutter) Cut(data []byte) (rec []byte, size int) {
	line, lineSize := Line(data, c.CR)
	if lineSize == 0 || c.isSimple(line) {
		return line, lineSize
	}
	switch end, broken := c.recordEnd(data, len(line)); {
	case broken || end >= 0 && end < lineSize:
		return line, lineSize
	case end < 0:
		return nil, 0
	default:
		rec = Rest(data[:end])
		if c.Recover && c.Swallows(rec) {
			return line, lineSize
		}
		_, n := Line(data[end:], c.CR)
		return rec, end + n
	}
}

// isSimple reports whether a line has neither quotes nor escapes.
func (d Dialect) isSimple(line []byte) bool {
	return bytes.IndexByte(line, '"') < 0 && (!d.Backslash || bytes.IndexByte(line, '\\') < 0)
}

// opensQuote reports whether the field that starts at i is quoted.
func (d Dialect) opensQuote(data []byte, i int) bool {
	return i < len(data) && data[i] == '"' && d.Quotes != NoQuotes
}

// Swallows reports whether a record of several lines seems to result from an unclosed quote: it is not a valid row
// itself, but valid rows follow its first line. The quote that ended it then belongs to another row.
func (c Cutter) Swallows(rec []byte) bool {
	_, size := Line(rec, c.CR)
	return size > 0 && c.RowsFollow(rec[size:]) && !c.isRow(rec)
}

// RowsFollow reports whether data starts with rows of the file, rather than with more text of a quoted field.
func (c Cutter) RowsFollow(data []byte) bool {
	const enough = 3
	rows := 0
	for rows < enough && c.Columns > 1 {
		line, size := Line(data, c.CR)
		if size == 0 {
			break
		}
		data = data[size:]
		if c.Blank(line) {
			continue
		}
		if !c.isRow(line) {
			return false
		}
		rows++
	}
	return rows > 0
}

// isRow reports whether a record is well-formed and has the fields of the header line.
func (c Cutter) isRow(rec []byte) bool {
	if c.isSimple(rec) {
		return bytes.Count(rec, []byte{c.Sep()})+1 == c.Columns
	}
	fields, _, err := c.Split(rec, nil, nil)
	return err == nil && len(fields) == c.Columns
}

// Line returns the first line of data without its line end, and the size with it, which is 0 if the line is not
// complete. LF and CRLF end a line, and so does CR if cr is set.
func Line(data []byte, cr bool) (line []byte, size int) {
	if !cr {
		lf := bytes.IndexByte(data, '\n')
		if lf < 0 {
			return nil, 0
		}
		return Rest(data[:lf]), lf + 1
	}
	for i, b := range data {
		switch {
		case b == '\r' && i+1 < len(data) && data[i+1] == '\n':
			return data[:i], i + 2
		case b == '\r' || b == '\n':
			return data[:i], i + 1
		}
	}
	return nil, 0
}

// Rest removes a trailing carriage return, as from the last record of an input that does not end with a line feed.
func Rest(data []byte) []byte {
	if n := len(data); n > 0 && data[n-1] == '\r' {
		return data[:n-1]
	}
	return data
}

// recordEnd returns the offset of the first line end outside quotes, or -1. Quotes open only at the start of a field.
// broken reports that Recover applies; firstLine is the length of the first line.
func (c Cutter) recordEnd(data []byte, firstLine int) (end int, broken bool) {
	sep := c.Sep()
	for i := 0; ; i++ {
		i = c.skipSpaces(data, i)
		if c.opensQuote(data, i) {
			for i++; ; i += 2 {
				n := c.indexQuote(data[i:])
				if n < 0 || i+n+1 == len(data) {
					return -1, false // a quote at the very end may be the first of two
				}
				i += n
				if data[i+1] != '"' {
					break
				}
			}
			i = c.skipSpaces(data, i+1)
			if c.Recover && i > firstLine && i < len(data) && data[i] != sep && data[i] != '\n' && data[i] != '\r' {
				return 0, true
			}
		}
		for ; i < len(data) && data[i] != sep; i++ {
			if data[i] == '\n' || data[i] == '\r' && c.CR {
				return i, false
			}
			if data[i] == '\\' && c.Backslash && i+1 < len(data) {
				i++
			}
		}
		if i == len(data) {
			return -1, false
		}
	}
}

func (d Dialect) skipSpaces(data []byte, i int) int {
	for d.Trim && i < len(data) && data[i] == ' ' && d.Separator != ' ' {
		i++
	}
	return i
}

// Blank reports whether a record holds nothing but separators and white space.
func (d Dialect) Blank(rec []byte) bool {
	sep := d.Sep()
	for _, b := range rec {
		if b != sep && b != ' ' && b != '\t' {
			return false
		}
	}
	return true
}

// Error is a syntax error in a record.
type Error struct {
	Offset int // the number of bytes of the record before the error
	Msg    string
}

const (
	msgAfterQuote = "text between a closing quote and the separator"
	msgBareQuote  = "a quote inside a field that doesn't begin with one"
	msgLineFeed   = "a line feed outside quotes"
	msgOpenQuote  = "a quote is never closed"
	msgLastEscape = "a backslash with nothing after it"
)

func (e *Error) Error() string { return fmt.Sprintf("%s, at byte %d of the record", e.Msg, e.Offset+1) }

// Split appends the fields of a record, as Cut returned it, to dst. Fields point into raw, or into scratch if they
// hold doubled quotes or escapes. Both slices are returned for the next call. Count checks the number of fields.
func (d Dialect) Split(raw []byte, dst [][]byte, scratch []byte) (fields [][]byte, newScratch []byte, err error) {
	if d.Backslash && bytes.IndexByte(raw, '\\') >= 0 {
		return d.splitEscaped(raw, dst, scratch)
	}
	sep := d.Sep()
	for i := 0; ; i++ {
		var field []byte
		i = d.skipSpaces(raw, i)
		if d.opensQuote(raw, i) {
			if field, scratch, i, err = quoted(raw, i, scratch); err != nil {
				return dst, scratch, err
			}
			i = d.skipSpaces(raw, i)
			if i < len(raw) && raw[i] != sep {
				return dst, scratch, &Error{Offset: i, Msg: msgAfterQuote}
			}
		} else {
			start := i
			for ; i < len(raw) && raw[i] != sep; i++ {
				if raw[i] == '"' && d.Quotes == StrictQuotes {
					return dst, scratch, &Error{Offset: i, Msg: msgBareQuote}
				}
				if raw[i] == '\n' {
					return dst, scratch, &Error{Offset: i, Msg: msgLineFeed}
				}
			}
			end := i
			for d.Trim && end > start && raw[end-1] == ' ' {
				end--
			}
			field = raw[start:end:end]
		}
		dst = append(dst, field)
		if i == len(raw) {
			return dst, scratch, nil
		}
	}
}

// quoted reads the field whose opening quote is at i, and returns the offset after its closing quote.
func quoted(raw []byte, i int, scratch []byte) (field, newScratch []byte, end int, err error) {
	open := i
	start := i + 1
	held := len(scratch) // where this field starts in scratch
	for i = start; ; {
		n := bytes.IndexByte(raw[i:], '"')
		if n < 0 {
			return nil, scratch, 0, &Error{Offset: open, Msg: msgOpenQuote}
		}
		i += n
		if i+1 < len(raw) && raw[i+1] == '"' {
			scratch = append(scratch, raw[start:i+1]...)
			i += 2
			start = i
			continue
		}
		field = raw[start:i:i]
		if len(scratch) > held {
			scratch = append(scratch, field...)
			field = scratch[held:len(scratch):len(scratch)]
		}
		return field, scratch, i + 1, nil
	}
}

// Count compares the number of a record's fields with that of the header line.
func Count(fields [][]byte, columns int) error {
	if len(fields) == columns {
		return nil
	}
	return fmt.Errorf("%d fields where the header line has %d", len(fields), columns)
}
