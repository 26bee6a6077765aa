package csvscan

import (
	"bytes"
	"fmt"
	"unicode/utf8"
)

// Kind is the type of a column, as far as it decides how cells may be written.
type Kind uint8

// The kinds of columns.
const (
	Text    Kind = iota // read as written
	Integer             // may have thousands separators and a fraction of zeros
	Real                // may have thousands separators and a decimal comma
	Bool                // may be in any letter case
	Scalar              // any other type that is not text, such as a time
)

// Literal reports whether a cell of kind k may be parsed as it is written. If not, the cell must go through Clean
// first, because 1.250 may mean 1250.
func (d Dialect) Literal(k Kind) bool {
	return k != Real || d.mark() == '.'
}

// mark returns the decimal mark, or the usual one for the separator if it is not known.
func (d Dialect) mark() byte {
	switch {
	case d.Decimal != 0:
		return d.Decimal
	case d.Separator == ';':
		return ','
	}
	return '.'
}

// Clean returns the plain spelling of a cell of a kind other than Text. An empty result stands for null. The result
// points into cell or into *buf. A cell that is not of the kind is only trimmed, and left to the parser to report.
func (d Dialect) Clean(k Kind, cell []byte, buf *[]byte) (plain []byte, err error) {
	cell = bytes.TrimSpace(cell)
	switch k {
	case Integer, Real:
		if *buf, err = d.Number((*buf)[:0], cell); err != nil {
			return nil, err
		}
		if whole, fraction, ok := bytes.Cut(*buf, []byte(".")); ok && k == Integer {
			if len(whole) > 0 && len(fraction) > 0 && len(bytes.Trim(fraction, "0")) == 0 {
				return whole, nil
			}
			return cell, nil
		}
		return *buf, nil
	case Bool:
		for _, word := range [...]string{"true", "false"} {
			if bytes.EqualFold(cell, []byte(word)) {
				*buf = append((*buf)[:0], word...)
				return *buf, nil
			}
		}
		return cell, nil
	default:
		return cell, nil
	}
}

// MarkError reports a number whose decimal mark is in doubt. The setting "decimal" resolves it.
type MarkError struct {
	Cell    string
	Decimal byte // the source's decimal mark, which the cell contradicts; 0 if it is not known
	Origin  Origin
}

func (e *MarkError) Error() string {
	if e.Decimal != 0 {
		return fmt.Sprintf("%q is not a number with the %s's decimal mark %q", e.Cell, e.Origin.noun(), string(e.Decimal))
	}
	return fmt.Sprintf("%q is ambiguous: its mark may separate decimals or thousands", e.Cell)
}

// Number appends a number to dst with a decimal point and without thousands separators. It appends a cell that is
// not a number unchanged. If the decimal mark is not known, the number must have the usual one for the separator and
// be unambiguous, so that a column never mixes both marks. A topic cannot be sampled for its mark, so with semicolons
// it may have any unambiguous number. The error is a *MarkError.
func (d Dialect) Number(dst, cell []byte) ([]byte, error) {
	point, isPoint := appendNumber(dst, cell, '.')
	if isPoint && (d.Decimal == '.' || !bytes.ContainsAny(cell, ".,")) {
		return point, nil
	}
	comma, isComma := appendNumber(dst, cell, ',')
	switch {
	case !isPoint && !isComma:
		return append(dst, cell...), nil
	case isPoint && isComma && d.Decimal == 0:
		return dst, &MarkError{Cell: string(cell)}
	case isComma && d.mark() == ',':
		return comma, nil
	case isPoint && (d.mark() == '.' || d.Decimal == 0 && d.Origin != File):
		point, _ = appendNumber(dst, cell, '.') // the second attempt has overwritten it
		return point, nil
	}
	return dst, &MarkError{Cell: string(cell), Decimal: d.mark(), Origin: d.Origin}
}

// DecimalMark returns the only decimal mark with which a cell is a number, or 0 if there is none or both fit.
// ambiguous reports that both fit and give different values.
func DecimalMark(cell []byte) (mark byte, ambiguous bool) {
	if !bytes.ContainsAny(cell, ".,") {
		return 0, false
	}
	var buf [32]byte
	cell = bytes.TrimSpace(cell)
	_, point := appendNumber(buf[:0], cell, '.')
	_, comma := appendNumber(buf[:0], cell, ',')
	switch {
	case point == comma:
		return 0, point
	case point:
		return '.', false
	}
	return ',', false
}

// appendNumber appends the plain spelling of a cell, and reports whether it is a number with the given decimal mark.
func appendNumber(dst, cell []byte, mark byte) ([]byte, bool) {
	switch r, n := utf8.DecodeRune(cell); r {
	case '-', '\u2212':
		dst = append(dst, '-')
		cell = cell[n:]
	case '+':
		cell = cell[n:]
	}
	n := digits(cell)
	found := n > 0
	mayGroup := 1 <= n && n <= 3 && cell[0] != '0'
	dst = append(dst, cell[:n]...)
	cell = cell[n:]

	// Groups have three digits. All but the last may have two, as in India.
	group, size := utf8.DecodeRune(cell)
	grouped := mayGroup && group != rune(mark) && separatesThousands(group)
	if grouped {
		for sep := cell[:size]; bytes.HasPrefix(cell, sep); {
			cell = cell[size:]
			n = digits(cell)
			if n != 2 && n != 3 {
				return dst, false
			}
			dst = append(dst, cell[:n]...)
			cell = cell[n:]
		}
		if n != 3 {
			return dst, false
		}
	}
	if len(cell) > 0 && cell[0] == mark {
		n = digits(cell[1:])
		found = found || n > 0
		dst = append(append(dst, '.'), cell[1:1+n]...)
		cell = cell[1+n:]
	}
	if len(cell) > 1 && cell[0]|0x20 == 'e' && !grouped {
		exponent := cell[1:]
		if exponent[0] == '+' || exponent[0] == '-' {
			exponent = exponent[1:]
		}
		return append(dst, cell...), found && len(exponent) > 0 && digits(exponent) == len(exponent)
	}
	return dst, found && len(cell) == 0
}

func separatesThousands(r rune) bool {
	switch r {
	case '.', ',', ' ', '\'', '’', '\u00a0', '\u2009', '\u202f':
		return true
	}
	return false
}

// digits returns the number of decimal digits at the start of b.
func digits(b []byte) int {
	n := 0
	for n < len(b) && b[n]-'0' <= 9 {
		n++
	}
	return n
}
