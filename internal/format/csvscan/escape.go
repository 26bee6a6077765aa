package csvscan

import "bytes"

// indexQuote returns the index of the first quote in data that is not escaped, or -1.
func (d Dialect) indexQuote(data []byte) int {
	if !d.Backslash {
		return bytes.IndexByte(data, '"')
	}
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			return i
		case '\\':
			i++
		}
	}
	return -1
}

// splitEscaped is Split for a record with backslashes. It copies all fields to scratch.
func (d Dialect) splitEscaped(raw []byte, dst [][]byte, scratch []byte) (fields [][]byte, newScratch []byte, err error) {
	for i := 0; ; i++ {
		start := len(scratch)
		i = d.skipSpaces(raw, i)
		if d.opensQuote(raw, i) {
			scratch, i, err = d.appendQuoted(scratch, raw, i)
		} else {
			scratch, i, err = d.appendUnquoted(scratch, raw, i)
		}
		if err != nil {
			return dst, scratch, err
		}
		dst = append(dst, scratch[start:len(scratch):len(scratch)])
		if i == len(raw) {
			return dst, scratch, nil
		}
	}
}

// escapes reports whether raw[i] is a backslash that escapes the next byte. Any other backslash is text, as in \N,
// because writers disagree on what it means.
func (d Dialect) escapes(raw []byte, i int) bool {
	if raw[i] != '\\' || i+1 == len(raw) {
		return false
	}
	next := raw[i+1]
	return next == '"' || next == '\\' || next == '\n' || next == '\r' || next == d.Sep()
}

// appendQuoted appends the text of the field whose opening quote is at open, and returns where the field ends.
func (d Dialect) appendQuoted(text, raw []byte, open int) (_ []byte, end int, err error) {
	for i := open + 1; i < len(raw); i++ {
		switch {
		case d.escapes(raw, i), raw[i] == '"' && i+1 < len(raw) && raw[i+1] == '"':
			i++
		case raw[i] == '"':
			end = d.skipSpaces(raw, i+1)
			if end < len(raw) && raw[end] != d.Sep() {
				return text, 0, &Error{Offset: end, Msg: msgAfterQuote}
			}
			return text, end, nil
		}
		text = append(text, raw[i])
	}
	return text, 0, &Error{Offset: open, Msg: msgOpenQuote}
}

// appendUnquoted appends the text of the field that starts at i, and returns where the field ends.
func (d Dialect) appendUnquoted(text, raw []byte, i int) (_ []byte, end int, err error) {
	kept := len(text) // without the spaces at the end, if they are trimmed
	for ; i < len(raw) && raw[i] != d.Sep(); i++ {
		escaped := d.escapes(raw, i)
		switch {
		case escaped:
			i++
		case raw[i] == '\\' && i+1 == len(raw):
			return text, 0, &Error{Offset: i, Msg: msgLastEscape}
		case raw[i] == '"' && d.Quotes == StrictQuotes:
			return text, 0, &Error{Offset: i, Msg: msgBareQuote}
		case raw[i] == '\n':
			return text, 0, &Error{Offset: i, Msg: msgLineFeed}
		}
		text = append(text, raw[i])
		if escaped || raw[i] != ' ' || !d.Trim {
			kept = len(text)
		}
	}
	return text[:kept], i, nil
}
