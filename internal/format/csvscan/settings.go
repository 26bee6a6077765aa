package csvscan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Settings are what a user states about the CSV of a file or a topic, as a pipeline file spells them. An empty field is
// not stated.
type Settings struct {
	Separator string // one ASCII character, or "tab"
	Decimal   string // "." or ","
	Spaces    string // trim or keep
	Quotes    string // strict, bare or none
	Escape    string // none or backslash
}

// SettingError reports an invalid setting.
type SettingError struct {
	Setting string
	Value   string
	Want    string
}

func (e *SettingError) Error() string {
	return fmt.Sprintf("%s is %q, expected %s", e.Setting, e.Value, e.Want)
}

// CheckChoice returns an error unless the value of a setting is empty or allowed.
func CheckChoice(setting, value string, allowed ...string) *SettingError {
	if value == "" || slices.Contains(allowed, value) {
		return nil
	}
	return &SettingError{setting, value, `"` + strings.Join(allowed, `" or "`) + `"`}
}

// Check returns the error for the first invalid setting, or nil.
func (s Settings) Check() *SettingError {
	if s.Separator != "" && !IsSeparator(s.Sep()) {
		return &SettingError{"separator", s.Separator, `one ASCII character other than a quote or a line end, or "tab"`}
	}
	if s.Escape == "backslash" && s.Sep() == '\\' {
		return &SettingError{"separator", s.Separator, "a character other than the escape"}
	}
	return cmp.Or(
		CheckChoice("decimal", s.Decimal, ".", ","),
		CheckChoice("spaces", s.Spaces, "trim", "keep"),
		CheckChoice("quotes", s.Quotes, quotesNames...),
		CheckChoice("escape", s.Escape, "none", "backslash"),
	)
}

// Sep returns the separator, or 0 if it is not stated or not a single byte.
func (s Settings) Sep() byte {
	switch {
	case s.Separator == "tab" || s.Separator == `\t`:
		return '\t'
	case len(s.Separator) == 1:
		return s.Separator[0]
	}
	return 0
}

// IsSeparator reports whether a byte can separate fields.
func IsSeparator(b byte) bool { return b > 0 && b < 0x80 && b != '"' && b != '\r' && b != '\n' }

// With returns the dialect with the settings that are stated.
func (d Dialect) With(s Settings) Dialect {
	if s.Separator != "" {
		d = d.WithSeparator(s.Sep())
	}
	if s.Decimal != "" {
		d.Decimal = s.Decimal[0]
	}
	if s.Spaces != "" {
		d.Trim = s.Spaces == "trim"
	}
	if quotes, ok := QuotesNamed(s.Quotes); ok {
		d.Quotes = quotes
	}
	if s.Escape != "" {
		d.Backslash = s.Escape == "backslash"
	}
	return d
}

// WithSeparator returns the dialect with a separator. The comma is stored as 0, so that equal dialects compare equal.
func (d Dialect) WithSeparator(sep byte) Dialect {
	d.Separator = sep
	if sep == ',' {
		d.Separator = 0
	}
	return d
}

// Describe returns the plan text of a topic's records with the given columns. It leaves out a stated decimal point,
// which changes no value, and only decides which numbers are bad records.
func (d Dialect) Describe(columns []string) string {
	text := fmt.Sprintf("separator %q columns %q", d.Sep(), columns)
	if d.Decimal == ',' {
		text += " decimal comma"
	}
	if d.Trim {
		text += " spaces trim"
	}
	if d.Quotes != StrictQuotes {
		text += " quotes " + d.Quotes.String()
	}
	if d.Backslash {
		text += " escape backslash"
	}
	return text
}
