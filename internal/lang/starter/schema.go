package starter

import (
	"fmt"
	"slices"
	"strings"
)

// Column is a field of a schema.
type Column struct {
	Name    string
	Type    string   // as in a pipeline file; empty if none fits, as for lists, maps and unions
	SQLType string   // the type in SQL, if Type does not imply it
	Values  []string // those in the sample that are not null
}

// FromSchema returns the fields of one or more schemas, in the order of their first occurrence. A field whose type
// differs between the schemas is left undeclared.
func FromSchema(columns []Column) (fields []*Field) {
	byName := map[string]*Field{}
	for _, c := range columns {
		if slices.Contains(strings.Split(c.Name, "."), "") {
			continue // a pipeline cannot name it
		}
		f := byName[c.Name]
		if f == nil {
			f = &Field{Name: c.Name, Type: c.Type, SQLType: c.SQLType}
			if c.Type == "" {
				f.Note = nested("a list, a map or a union")
			}
			fields = append(fields, f)
			byName[c.Name] = f
		}
		if f.Type != c.Type {
			f.Type, f.Note = "", plainNote("its type differs between the files")
		}
		if f.SQLType != c.SQLType || f.Type == "" {
			f.SQLType = ""
		}
		for _, text := range c.Values {
			f.values = append(f.values, sampled{text: text})
		}
	}
	for _, f := range fields {
		f.summarize()
		if f.Type == "timestamp" && !f.all(fitsMicros) {
			f.Note.sql = "it has nanoseconds, which timestamptz rounds"
		}
		if len(f.values) == 0 && f.Note == (note{}) {
			f.Note = plainNote(noValue)
		}
	}
	return fields
}

// Numeric returns the SQL type of a decimal in a schema. A precision of 0 is unknown.
func Numeric(precision, scale int) string {
	const maxPrecision = 1000
	if precision < 1 || precision > maxPrecision || scale < 0 || scale > precision {
		return "numeric"
	}
	return fmt.Sprintf("numeric(%d,%d)", precision, scale)
}
