package yaml

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// This file decides how a sink in SQL writes a value, by the type of its column and the sink's format.

// convert implements catalog.Sink.Convert.
func (s *sinkDecl) convert(field rel.Column) *scalar.Expr {
	t := s.sqlTypes[field.Name]
	output := scalar.NewColumn(scalar.Source{Text: field.Name}, field.ID, field.Type)
	switch {
	case s.writesDocumentText(t):
		return sqlfunc.DocumentText(output)
	case s.writesDocumentValue(field.Name, t):
		return sqlfunc.DocumentValue(output)
	case s.writesBytes(t), s.schemaHasType(field.Name, t):
		return sqlfunc.FromOutput(output, t)
	}
	return nil
}

// writesDocumentText reports whether the sink stores the text of each jsonb in a column of type t. CSV and SQLite have no
// arrays, and store one as a JSON array of its documents.
func (s *sinkDecl) writesDocumentText(t sqlfunc.Type) bool {
	switch {
	case t.Elem() != sqlfunc.JSONB:
		return false
	case s.connector == "postgres", s.hasFiles(filesink.FormParquet):
		return true
	}
	return !t.Array && (s.connector == "sqlite" || s.hasFiles(filesink.FormCSV))
}

func (s *sinkDecl) hasFiles(form filesink.Form) bool {
	return s.file != nil && s.file.format.Form == form
}

// writesBytes reports whether a column of type t is a bytea that becomes the whole value of a record.
func (s *sinkDecl) writesBytes(t sqlfunc.Type) bool {
	return t == sqlfunc.Bytea && s.encode.form == "bytes"
}

// schemaHasType reports whether the sink's schema has the column's own type, where JSON has a string or a double.
func (s *sinkDecl) schemaHasType(column string, t sqlfunc.Type) bool {
	class := s.classOf(column)
	return class == schemacodec.BytesField && t.Elem() == sqlfunc.Bytea ||
		class == schemacodec.TimeField && t.Elem() == sqlfunc.Date ||
		class == schemacodec.Float32Field && t.Elem() == sqlfunc.Float4
}

// writesDocumentValue reports whether a column of type t is a jsonb, and the sink's schema has an object for it.
func (s *sinkDecl) writesDocumentValue(column string, t sqlfunc.Type) bool {
	return t.Elem() == sqlfunc.JSONB && s.classOf(column) == schemacodec.ObjectField
}

// classOf returns the class of a column's field in the sink's schema, if it has one.
func (s *sinkDecl) classOf(column string) schemacodec.FieldClass {
	switch d := s.encode.schema; {
	case d != nil && d.avro != nil:
		return d.avro.ClassOf(column)
	case d != nil && d.proto != nil:
		return d.proto.ClassOf(column)
	}
	return schemacodec.OtherField
}

// encodedFields returns the fields of the sink's rows with the types that the encoder gets.
func (s *sinkDecl) encodedFields(fields []rel.Column) (all []schemacodec.Field) {
	for _, f := range fields {
		t := f.Type.Type
		if x := s.convert(f); x != nil {
			t = x.Type.Type
		}
		all = append(all, schemacodec.Field{Name: f.Name, Type: t})
	}
	return all
}

// documents returns sqlsink.Config.Documents for a table with the given columns.
func (s *sinkDecl) documents(columns []string) (all []sqlsink.Document) {
	for _, name := range columns {
		if t := s.sqlTypes[name]; s.writesDocumentText(t) {
			all = append(all, sqlsink.Document{Column: name, Array: t.Array})
		}
	}
	return all
}
