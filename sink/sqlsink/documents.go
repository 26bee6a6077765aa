package sqlsink

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
)

// Document names a column whose field is a string that holds the text of a JSON document. This distinguishes the JSON
// document null from SQL's NULL. An object may also be given directly instead of as a string, and so may an array that
// is not an element of another array.
//
// A column of type json, jsonb or any text type stores the document. For a column of another type, the document is
// parsed and then converted like an ordinary field.
type Document struct {
	Column string
	Array  bool // the field is an array of such documents
}

// The types of columns that take the text of a document, as PostgreSQL names them.
var (
	jsonTypes = []string{"json", "jsonb"}
	textTypes = []string{"text", "character varying", "character", "bpchar", "citext"}
)

// fits reports whether a column has one of the given types, or an array of it if the field is an array.
func (d Document) fits(c Column, types []string) bool {
	element, array := strings.CutSuffix(c.BaseType(), "[]")
	return array == d.Array && slices.Contains(types, typeModifiers.ReplaceAllString(element, ""))
}

// document returns the entry of a column in c.Documents.
func (c *Config) document(column string) (_ Document, ok bool) {
	i := slices.IndexFunc(c.Documents, func(d Document) bool { return d.Column == column })
	if i < 0 {
		return Document{}, false
	}
	return c.Documents[i], true
}

// parsesDocument reports whether PostgreSQL must read a column's field as text, and then parse that.
func (c *Config) parsesDocument(column Column) bool {
	d, ok := c.document(column.Name)
	return ok && d.fits(column, jsonTypes)
}

// takesText reports whether a column stores the text of a document. With a custom Dialect, every column does.
func (c *Config) takesText(column Column, d Document) bool {
	switch {
	case c.URL != "":
		return d.fits(column, jsonTypes) || d.fits(column, textTypes)
	case c.Path != "":
		kind := affinityOf(column.Type)
		return kind == text || kind == none || slices.Contains(jsonTypes, strings.ToLower(column.Type))
	}
	return true
}

// inlinedDocuments returns shape.inlined.
func (c *Config) inlinedDocuments(columns []Column) (indices []int) {
	for i, column := range columns {
		if d, ok := c.document(column.Name); ok && !c.takesText(column, d) {
			indices = append(indices, i)
		}
	}
	return indices
}

// inlineDocuments replaces the texts in s.found with their documents, in the columns of shape.inlined.
func (s *Sink) inlineDocuments() error {
	for _, i := range s.shape.inlined {
		if s.found[i].Kind == jsonscan.Missing {
			continue
		}
		d, _ := s.cfg.document(s.cfg.Columns[i])
		text, err := jsonvalue.AppendDocument(nil, s.found[i], d.Array)
		if err == nil {
			s.found[i], err = jsonscan.Value(text)
		}
		if err != nil {
			return fmt.Errorf("column %s: the field is not the text of a JSON document: %w", s.cfg.Columns[i], err)
		}
	}
	return nil
}
