package plantext

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Decoder is the setting decode of a source in SQL or YAML:
//
//	decode FORMAT{ types NAME TYPE, NAME TYPE...}
type Decoder struct {
	// Format has the format's name and options, one of which may be a result of Dates.
	Format string
	// Columns are those with a declared type. The encoding sorts them.
	Columns []Column
}

// Column is a column of a Decoder.
type Column struct {
	Name string
	// Type is one word, optionally followed by the results of Layout and of Zone.
	Type string
}

const (
	decodeMark = "decode "
	typesMark  = " types "
	datesMark  = " dates ["
	datesEnd   = "]"
	layoutMark = " layout "
	zoneMark   = " zone "
)

// Dates encodes the option of a format that lists the columns which hold dates.
func Dates(columns []string) string {
	return datesMark + strings.Join(slices.Sorted(slices.Values(columns)), " ") + datesEnd
}

// Layout encodes the time layout of a column.
func Layout(layout string) string { return layoutMark + strconv.Quote(layout) }

// Zone encodes the time zone of a column.
func Zone(zone string) string { return zoneMark + zone }

// String encodes the setting.
func (d Decoder) String() string {
	if len(d.Columns) == 0 {
		return decodeMark + d.Format
	}
	var columns []string
	for _, c := range d.Columns {
		columns = append(columns, c.Name+" "+c.Type)
	}
	slices.Sort(columns)
	return decodeMark + d.Format + typesMark + strings.Join(columns, ", ")
}

// typedColumn matches the rest of a column's name, and its type.
var typedColumn = regexp.MustCompile(
	`(?s)^(.*?) ([^ ,]+(?:` + layoutMark + `"(?:[^"\\]|\\.)*")?(?:` + zoneMark + `[^ ,]+)?)(?:, |$)`)

// ParseDecoder decodes the setting of a source with the given columns. Text of an unknown form stays in Format.
func ParseDecoder(setting string, columns []string) Decoder {
	text := strings.TrimPrefix(setting, decodeMark)
	_, end := findDates(text, columns)
	options, types, _ := strings.Cut(text[end:], typesMark)
	d := Decoder{Format: text[:end] + options}
	for types != "" {
		name := leadingName(types, columns, " ")
		m := typedColumn.FindStringSubmatch(types[len(name):])
		if m == nil {
			d.Format += typesMark + types
			break
		}
		d.Columns = append(d.Columns, Column{Name: name + m[1], Type: m[2]})
		types = types[len(name)+len(m[0]):]
	}
	return d
}

// IsCSV reports whether the values of the records are in CSV.
func (d Decoder) IsCSV() bool { return d.Format == "csv" || strings.HasPrefix(d.Format, "csv ") }

// IsAvroWithIDs reports whether the records are in Avro, and have the IDs of a schema registry.
func (d Decoder) IsAvroWithIDs() bool {
	return strings.HasPrefix(d.Format, "avro ") && strings.Contains(d.Format, registryMark)
}

// WithoutDates returns d without the option Dates. columns are those of its source.
func (d Decoder) WithoutDates(columns []string) Decoder {
	begin, end := findDates(d.Format, columns)
	d.Format = d.Format[:begin] + d.Format[end:]
	return d
}

// findDates returns the position of the option Dates, or zeros.
func findDates(text string, columns []string) (begin, end int) {
	before, list, found := strings.Cut(text, datesMark)
	if !found || strings.Contains(before, typesMark) {
		return 0, 0
	}
	_, rest := cutNames(list, columns, " ", datesEnd)
	return len(before), len(text) - len(strings.TrimPrefix(rest, datesEnd))
}

const typeSettingMark = "type of column "

// TypeSetting encodes the name of the source's setting that has the SQL type of a column:
//
//	type of column NAME
func TypeSetting(column string) string { return typeSettingMark + column }

// ParseTypeSetting is the inverse of TypeSetting. ok is false for the name of any other setting.
func ParseTypeSetting(setting string) (column string, ok bool) {
	return strings.CutPrefix(setting, typeSettingMark)
}

const defaultSettingMark = "default of column "

// DefaultSetting encodes the name of the source's setting that has the DEFAULT of a column:
//
//	default of column NAME
func DefaultSetting(column string) string { return defaultSettingMark + column }

// ParseDefaultSetting is the inverse of DefaultSetting. ok is false for the name of any other setting.
func ParseDefaultSetting(setting string) (column string, ok bool) {
	return strings.CutPrefix(setting, defaultSettingMark)
}
