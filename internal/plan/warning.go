package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// Warning is a sign that the pipeline misreads its input although no row is rejected. No result depends on it.
type Warning struct {
	// Subject says what the warning is about, such as "source orders, field at". A run logs one warning for each
	// subject.
	Subject string
	Text    string
	Remedy  string // what to do, as an imperative phrase
	Count   int64  // the number of rows that it is about; 0 if they are not counted
}

// Warn reports w when the batch commits. If the task has already reported the subject, only the count is added.
func (tc *TaskContext) Warn(w Warning) {
	if i := slices.IndexFunc(tc.Warnings, func(o Warning) bool { return o.Subject == w.Subject }); i >= 0 {
		tc.Warnings[i].Count += w.Count
		return
	}
	tc.Warnings = append(tc.Warnings, w)
}

// Fields lists the fields that a pipeline reads from a source or static table. A run compares them with the first
// records, and warns of names that are probably misspelled.
type Fields struct {
	// JSON holds the fields that the pipeline reads from JSON objects, and takes for null if they are missing.
	JSON []string
	// AnyCase is set if the decoder matches those names case-insensitively.
	AnyCase bool
	// ByWords is set if it also matches them by their words, as names.Match does.
	ByWords bool
	// Defaulted holds the fields, of JSON or Columns, that take the DEFAULT of their column instead of null.
	Defaulted []string
	// Hidden lists the record properties whose names hide fields of the data.
	Hidden []HiddenField

	// Columns holds the fields that the pipeline reads from records with a schema, and takes for null if they are
	// missing.
	Columns []string
	// Missing returns those of the columns that the schema identified by header lacks, each with a similar name that it
	// has, or "". It returns nil if that schema is unknown. It is set if Columns is.
	Missing func(header, columns []string) map[string]string
	// InSchema says how the schema that header identifies has one of the columns. It is for an upgrade, and may be nil.
	InSchema func(header []string, column string) SchemaField
	// Required holds those of Columns that a file must have once an earlier file has had them.
	Required []string
	// Header identifies the schema of a record, or returns nil if the record has none. If Header is nil, all records
	// have the header of their chunk. Otherwise Missing gets its result followed by the record's topic.
	Header func(*batch.Record) []string

	// Used describes the fields whose values a pipeline in SQL or YAML uses, for an upgrade.
	Used []UsedField
	// InEvents says that those are the columns of change events.
	InEvents bool
	// Cells and Dialect describe the records if those are CSV in a topic.
	Cells   []string
	Dialect csvscan.Dialect

	// Key lists the fields that are read from the records' keys; nil if there are none.
	Key *Fields
}

// UsedField is a field of the records' values.
type UsedField struct {
	Path string
	// Times is the format of a timestamp or a date, or of an array of those. It is nil for other types.
	Times    *timefmt.Format
	IsDate   bool
	IsNumber bool
	// LocalZone is the zone that a timestamp or a date is local to, if it has no zone of its own and that is not UTC.
	LocalZone *time.Location
}

// SchemaField describes a field of a schema. The zero value is for an unknown schema.
type SchemaField struct {
	Path string // as the schema spells it
	// IsLocalTime is set for a date or a timestamp without a zone, and IsInstant for any other timestamp.
	IsLocalTime, IsInstant bool
}

// HiddenField is a record property, such as the offset, that hides a field with the same name in the data.
type HiddenField struct {
	Name string
	// Alias is the name by which the pipeline could read the field.
	Alias string
	// Read says that the pipeline reads the property.
	Read bool
}

// ImplausibleTime reports whether t looks like a present-day time whose number was read with too small a unit, and
// says so in text.
func ImplausibleTime(t time.Time) (text string, implausible bool) {
	const year2000, year2100 = 946_684_800, 4_102_444_800
	if t.Unix() < 0 || t.Unix() > year2100/1000 {
		return "", false
	}
	for _, nanosPerSecond := range [...]int64{1e6, 1e3, 1} {
		if s := t.UnixNano() / nanosPerSecond; year2000 <= s && s < year2100 {
			return fmt.Sprintf("times such as %s are implausible; with a unit %s times as large it would be %s",
				TimeText(t.UnixNano()), phrase.Int(1e9/nanosPerSecond), TimeText(s*1e9)), true
		}
	}
	return "", false
}
