package file

import (
	"cmp"
	"fmt"

	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// Format says how the files of a source are written. A field that is left empty is detected for each CSV or JSON
// file. For other records nothing is detected: they are lines of UTF-8, compressed if the name ends in .gz or .zst.
type Format struct {
	Compression string // none, gzip, zstd, bzip2 or lz4
	Encoding    string // of files without a byte order mark, such as utf-16le, windows-1252 or shift_jis; default: utf-8
	LineEnd     string // lf for LF and CRLF; cr for CR as well

	Separator  string // CSV: one ASCII character, or "tab"
	HeaderLine int    // CSV: the line with the column names, from 1
	Decimal    string // CSV: the decimal mark, "." or ","
	Spaces     string // CSV: trim or keep the spaces around text
	BlankRows  string // CSV: skip or keep rows of nothing but separators and spaces
	// Quotes sets where CSV may have quotes. With "strict", the default, they may only enclose a field. With "bare",
	// they are also allowed as text in a field that does not start with a quote. With "none", they are always text.
	// This setting is not detected.
	Quotes string
	// Escape is "backslash" if a backslash in CSV escapes the following quote, separator, line end or backslash. The
	// default is "none". This setting is not detected.
	Escape string

	Layout string // JSON: lines for one value per line, array for the elements of an array, values for any spacing
}

// SettingError reports an invalid field of a Format.
type SettingError struct {
	Setting string // as a pipeline file spells it
	Value   string
	Want    string
}

func (e *SettingError) Error() string { return (*csvscan.SettingError)(e).Error() }

// Validate returns a *SettingError for the first invalid field.
func (f Format) Validate() error {
	invalid := cmp.Or(
		csvscan.CheckChoice("compression", f.Compression, "none", "gzip", "zstd", "bzip2", "lz4"),
		csvscan.CheckChoice("line_end", f.LineEnd, "lf", "cr"),
		csvscan.CheckChoice("blank_rows", f.BlankRows, "skip", "keep"),
		csvscan.CheckChoice("layout", f.Layout, "lines", "array", "values"),
		f.csv().Check(),
	)
	if invalid != nil {
		return (*SettingError)(invalid)
	}
	if _, ok := encodingNamed(canonicalEncoding(f.Encoding)); !ok {
		return &SettingError{"encoding", f.Encoding, "a name such as utf-8, utf-16le, windows-1252, shift_jis or cp850"}
	}
	if f.HeaderLine < 0 {
		return &SettingError{"header_line", fmt.Sprint(f.HeaderLine), "a line number from 1"}
	}
	return nil
}

// csv returns the settings that files share with topics.
func (f Format) csv() csvscan.Settings {
	return csvscan.Settings{Separator: f.Separator, Decimal: f.Decimal, Spaces: f.Spaces, Quotes: f.Quotes, Escape: f.Escape}
}

// quoting returns d with the quotes and the escape that f sets.
func (f Format) quoting(d csvscan.Dialect) csvscan.Dialect {
	return d.With(csvscan.Settings{Quotes: f.Quotes, Escape: f.Escape})
}
