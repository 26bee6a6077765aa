package decl

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// This file derives the schema of an Avro sink that has no schema file from the sink's columns.

// derivation is the state of a derived schema.
type derivation struct {
	columns []schemacodec.AvroColumn // of all paths so far; the type of one that has only been null is empty
	failed  bool                     // a mistake has been reported
}

var avroString = schemacodec.AvroScalar{Type: "string"}

// avroOfKind has the types of YAML's fields. Their decimals have no fixed scale, so only a string holds them all.
var avroOfKind = map[vec.Kind]schemacodec.AvroScalar{
	vec.Null:    {},
	vec.Bool:    {Type: "boolean"},
	vec.Int:     {Type: "long"},
	vec.Float:   {Type: "double"},
	vec.Decimal: avroString,
	vec.String:  avroString,
	vec.Bytes:   {Type: "bytes"},
	vec.Time:    {Type: "long", Logical: "timestamp-nanos"},
}

// avroOfSQL has the types of SQL that are not written as strings, except for numeric.
var avroOfSQL = map[sqltype.Kind]schemacodec.AvroScalar{
	sqltype.Bool.Kind:        {Type: "boolean"},
	sqltype.Int2.Kind:        {Type: "int"},
	sqltype.Int4.Kind:        {Type: "int"},
	sqltype.Int8.Kind:        {Type: "long"},
	sqltype.Float4.Kind:      {Type: "float"},
	sqltype.Float8.Kind:      {Type: "double"},
	sqltype.Bytea.Kind:       {Type: "bytes"},
	sqltype.UUID.Kind:        {Type: "string", Logical: "uuid"},
	sqltype.Date.Kind:        {Type: "int", Logical: "date"},
	sqltype.Time.Kind:        {Type: "long", Logical: "time-micros"},
	sqltype.Timestamp.Kind:   {Type: "long", Logical: "local-timestamp-micros"},
	sqltype.Timestamptz.Kind: {Type: "long", Logical: "timestamp-micros"},
}

// widestDecimal is the precision for a numeric that has a scale but no limit, such as a sum. Flink and Spark read no
// wider decimals.
const widestDecimal = 38

func avroTypeOf(t sqltype.Type) schemacodec.AvroScalar {
	if scalar, ok := avroOfSQL[t.Kind]; ok {
		return scalar
	}
	precision := t.Precision
	if precision == 0 && t.Scale <= widestDecimal/2 {
		precision = widestDecimal
	}
	if t.Kind == sqltype.Numeric.Kind && t.Scale >= 0 && t.Scale <= precision {
		return schemacodec.AvroScalar{Type: "bytes", Logical: "decimal", Precision: precision, Scale: t.Scale}
	}
	return avroString
}

// avroColumn returns the column for a field of the sink's rows. ok is false if the field's type is unknown.
func (s *Sink) avroColumn(f rel.Column) (_ schemacodec.AvroColumn, ok bool) {
	if t, inSQL := s.SQLTypes[f.Name]; inSQL {
		if limit, ok := s.ScaleLimits[f.Name]; ok && t == sqltype.Numeric {
			t.Scale = limit
		}
		return schemacodec.AvroColumn{Name: f.Name, Type: avroTypeOf(t), Array: t.Array}, true
	}
	c := schemacodec.AvroColumn{Name: f.Name, Array: f.Type.Kind == vec.List}
	if c.Array {
		c.Type, ok = avroOfKind[f.Type.Elem]
	} else {
		c.Type, ok = avroOfKind[f.Type.Kind]
	}
	return c, ok
}

// add adds a column, and reports whether its type agrees with that on earlier paths.
func (d *derivation) add(c schemacodec.AvroColumn) bool {
	i := slices.IndexFunc(d.columns, func(earlier schemacodec.AvroColumn) bool { return earlier.Name == c.Name })
	switch {
	case i < 0:
		d.columns = append(d.columns, c)
	case takesPlaceOf(c, d.columns[i]):
		d.columns[i] = c
	default:
		return takesPlaceOf(d.columns[i], c)
	}
	return true
}

// takesPlaceOf reports whether a column can hold the values of another.
func takesPlaceOf(c, other schemacodec.AvroColumn) bool {
	onlyNulls := other.Type == schemacodec.AvroScalar{}
	return c == other || onlyNulls && (c.Array || !other.Array)
}

// text returns the schema for the columns so far.
func (d *derivation) text() (string, error) {
	columns := slices.Clone(d.columns)
	for i := range columns {
		if columns[i].Type == (schemacodec.AvroScalar{}) {
			columns[i].Type = avroString
		}
	}
	return schemacodec.DeriveAvro(columns)
}

// DeriveSchema extends a derived schema by the fields of one path to the sink. It does nothing for any other sink. It
// must precede the other calls for that path.
func (s *Sink) DeriveSchema(r *diag.Reporter, fields []rel.Column) {
	e := &s.Encode
	if e.derived == nil || e.derived.failed || len(fields) == 0 {
		return
	}
	refuse := func(remedy phrase.Phrase, format string, args ...any) {
		e.derived.failed = true
		e.Schema.avro = nil
		r.Advise(e.At, phrase.Of("%s, or %s", remedy, phrase.Set(schemaOption("avro"))),
			"sink %s: its schema cannot be derived: "+format, append([]any{s.Name}, args...)...)
	}
	for _, f := range fields {
		switch c, known := s.avroColumn(f); {
		case !known:
			refuse(phrase.Of("declare or convert it"), "the type of field %s is unknown", f.Name)
			return
		case !e.derived.add(c):
			refuse(phrase.Of("convert it to one type"), "field %s has different types in the sink's inputs", f.Name)
			return
		}
	}
	text, err := e.derived.text()
	if err == nil {
		err = e.Schema.parseAvro(text)
	}
	if err != nil {
		refuse(phrase.ByLanguage{YAML: "rename the field", SQL: "rename the column with AS"}, "%v", err)
		return
	}
	if e.Schema.Registry != nil {
		e.Subject = e.perTopic(e.Schema.Registry.AvroSubject(s.subjectName(e, "value"), text, e.registers()), "value")
	}
}
