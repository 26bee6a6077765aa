package decl

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/serde"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// This file decides how a sink in SQL writes a value, by the type of its column and the sink's format.

// Convert implements catalog.Sink.Convert.
func (s *Sink) Convert(field rel.Column) *scalar.Expr {
	t := s.SQLTypes[field.Name]
	output := scalar.NewColumn(scalar.Source{Text: field.Name}, field.ID, field.Type)
	if cast := s.inZone(field.Name, output); cast != nil {
		return cast
	}
	if cell := s.Encode.convertForCSV(field.Name, t, output); cell != nil {
		return cell
	}
	switch {
	case t.Elem() == sqlfunc.JSON && s.WritesDocumentText(t):
		return sqlfunc.ExactText(output)
	case s.WritesDocumentText(t):
		return sqlfunc.DocumentText(output)
	case s.WritesDocumentValue(field.Name, t):
		return sqlfunc.DocumentValue(output)
	case t.Elem() == sqlfunc.Bytea && s.writesAllSQLTypes():
		return sqlfunc.FromOutput(output, t)
	case s.WritesBytes(t), s.Encode.hasType(field.Name, t), s.Encode.serializes(t):
		return sqlfunc.FromOutput(output, t)
	}
	return s.Encode.convertLength(field.Name, t, output)
}

// convertLength converts x, a column of times or intervals, to the schema's form of them. It returns nil for any other
// column, and if the schema has no such form.
func (d *Encode) convertLength(column string, t sqlfunc.Type, x *scalar.Expr) *scalar.Expr {
	if t.Kind != sqlfunc.Time.Kind && t.Kind != sqlfunc.Interval.Kind {
		return nil
	}
	switch m := d.meaningOf(column); {
	case m.Unit != 0:
		return sqlfunc.InUnits(x, t, m.Unit)
	case schemacodec.IsDuration(m) && t.Kind == sqlfunc.Interval.Kind:
		return sqlfunc.AsAvroDuration(x, t)
	}
	return nil
}

// meaningOf returns the meaning of a column's field in the schema, if there is one.
func (d *Encode) meaningOf(column string) schemacodec.Meaning {
	switch s := d.Schema; {
	case s != nil && s.avro != nil:
		return s.avro.Meaning(column)
	case s != nil && s.proto != nil:
		return s.proto.Meaning(column)
	}
	return schemacodec.Meaning{}
}

// WritesDocumentText reports whether the sink stores the text of each document in a column of type t. CSV and SQLite have
// no arrays, and store one as a JSON array of its documents.
func (s *Sink) WritesDocumentText(t sqlfunc.Type) bool {
	switch {
	case !t.Elem().IsDocument():
		return false
	case s.Connector == "postgres", s.iceberg != nil, s.hasFiles(filesink.FormParquet), s.Encode.derived != nil:
		return true
	}
	return !t.Array && (s.Connector == "sqlite" || s.hasFiles(filesink.FormCSV) || s.Encode.Separator != 0)
}

func (s *Sink) hasFiles(form filesink.Form) bool {
	return s.File != nil && s.File.format.Form == form
}

// WritesBytes reports whether a column of type t is a bytea that becomes the whole value of a record, or base64 in a cell.
func (s *Sink) WritesBytes(t sqlfunc.Type) bool {
	return t == sqlfunc.Bytea && (s.Encode.Form == "bytes" || s.Encode.Separator != 0)
}

// serializes reports whether the serializer has the column's own type, where JSON has a string or a double.
func (d *Encode) serializes(t sqlfunc.Type) bool {
	return d.Serializer == serde.Bytes && t == sqlfunc.Bytea || d.Serializer == serde.Float && t == sqlfunc.Float4
}

// hasType reports whether the schema has the column's own type, where JSON has a string or a double.
func (d *Encode) hasType(column string, t sqlfunc.Type) bool {
	class := d.classOf(column)
	return class == schemacodec.BytesField && t.Elem() == sqlfunc.Bytea ||
		(class == schemacodec.TimeField || class == schemacodec.WallTimeField) && t.Elem() == sqlfunc.Date ||
		class == schemacodec.Float32Field && t.Elem() == sqlfunc.Float4
}

// WritesDocumentValue reports whether a column of type t has documents, and the sink's schema has an object for it.
func (s *Sink) WritesDocumentValue(column string, t sqlfunc.Type) bool {
	return t.Elem().IsDocument() && s.Encode.classOf(column) == schemacodec.ObjectField
}

// classOf returns the class of a column's field in the schema, if there is one.
func (d *Encode) classOf(column string) schemacodec.FieldClass {
	switch s := d.Schema; {
	case s != nil && s.avro != nil:
		return s.avro.ClassOf(column)
	case s != nil && s.proto != nil:
		return s.proto.ClassOf(column)
	}
	return schemacodec.OtherField
}

// EncodedFields returns the fields of the sink's rows with the types that the encoder gets.
func (s *Sink) EncodedFields(fields []rel.Column) (all []schemacodec.Field) {
	for _, f := range fields {
		t := f.Type.Type
		if x := s.Convert(f); x != nil {
			t = x.Type.Type
		}
		all = append(all, schemacodec.Field{Name: f.Name, Type: t})
	}
	return all
}

// documents returns sqlsink.Config.Documents for a table with the given columns.
func (s *Sink) documents(columns []string) (all []sqlsink.Document) {
	for _, name := range columns {
		if t := s.SQLTypes[name]; s.WritesDocumentText(t) {
			all = append(all, sqlsink.Document{Column: name, Array: t.Array})
		}
	}
	return all
}
