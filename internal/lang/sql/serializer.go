package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/serde"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// This file chooses the serializer of a key or a value in the format kafka by the type of its column. The choice becomes a
// setting, so it is part of the plan, and a migration notices when another type changes the bytes of the keys.

// serializerOf returns the serializer of Kafka's Java client for a type, if there is one.
func serializerOf(t sqlfunc.Type) (serde.Serializer, bool) {
	switch plain := t.Plain(); {
	case t.Array:
		return "", false
	case plain == sqlfunc.Int8:
		return serde.Long, true
	case plain == sqlfunc.Int4:
		return serde.Integer, true
	case plain == sqlfunc.Int2:
		return serde.Short, true
	case plain == sqlfunc.Float8:
		return serde.Double, true
	case plain == sqlfunc.Float4:
		return serde.Float, true
	case plain == sqlfunc.Bool:
		return serde.Boolean, true
	case plain == sqlfunc.Text, plain == sqlfunc.Char, plain.IsEnum():
		return serde.String, true
	case plain == sqlfunc.UUID:
		return serde.UUID, true
	case plain == sqlfunc.Bytea:
		return serde.Bytes, true
	}
	return "", false
}

// lacksSerializer reports whether the option of a format, which may be nil, is just the format kafka.
func lacksSerializer(format *option) bool {
	return format != nil && len(format.values) == 1 && format.values[0].Text == decl.Serialized
}

// implySerializer replaces the value of the option of a format with the setting of a serializer.
func implySerializer(format *option, s serde.Serializer) {
	format.values = nil
	format.below(format.at, decl.Serialized, "serializer").imply(string(s))
}

// chooseSerializer completes the option decode_key of a table, which may be nil.
func (s *script) chooseSerializer(format *option, t *sqlfile.Table) {
	if !lacksSerializer(format) {
		return
	}
	const explicit = `replace the option with one such as "decode_key.kafka.serializer" = 'long'`
	name, typ := serializedColumn(t)
	switch serializer, exists := serializerOf(typ); {
	case name == "":
		s.Add(s.pos(format.at), "declare a column such as _key bigint, or a PRIMARY KEY of one column",
			"the format %s reads a key by the type of its column, and table %s has no such column",
			decl.Serialized, t.Name)
	case !exists:
		s.Add(s.pos(format.at), explicit, "Kafka has no serializer for column %s, which has the type %s", name, typ)
	default:
		implySerializer(format, serializer)
	}
}

// serializedColumn returns the column that a table reads a serialized key into. The name is empty if there is none.
func serializedColumn(t *sqlfile.Table) (name string, _ sqlfunc.Type) {
	candidates := []string{decl.SerializedField, catalog.RecordKey}
	if inValue := slices.DeleteFunc(slices.Clone(t.Key), catalog.IsProperty); len(inValue) == 1 {
		candidates = append(candidates, inValue[0])
	}
	for _, candidate := range candidates {
		for _, c := range t.Columns {
			isRawKey := c.Name == catalog.RecordKey && c.Type == sqlfunc.Bytea
			if c.Name == candidate && !isRawKey {
				return c.Name, c.Type
			}
		}
	}
	for _, c := range t.Columns {
		if c.Name == catalog.RecordKey {
			return c.Name, c.Type
		}
	}
	return "", sqlfunc.Type{}
}

// chooseValueSerializer completes the settings of a table in the format kafka. at is the position of the format.
func (s *script) chooseValueSerializer(entry *option, t *sqlfile.Table, at int) {
	for _, c := range t.Columns {
		if c.Name != decl.SerializedValue || entry.find("decode") != nil {
			continue
		}
		if serializer, exists := serializerOf(c.Type); exists {
			implySerializer(entry.below(at, "decode"), serializer)
		} else {
			s.Add(s.pos(c.At), "add an option such as serializer = 'long'",
				"Kafka has no serializer for column %s, which has the type %s", c.Name, c.Type)
		}
	}
}

// chooseValueSerializer completes the settings of a sink in the format kafka. Package decl reports any mistake.
func (w sqlSink) chooseValueSerializer() {
	format := w.entry.find("encode")
	if !lacksSerializer(format) || w.q.root == nil {
		return
	}
	column := decl.SerializedValue
	if names := w.q.columnNames(); len(names) == 1 {
		column = names[0]
	}
	if serializer, exists := serializerOf(w.q.typesByName()[column]); exists {
		implySerializer(format, serializer)
	}
}

// chooseSerializer completes the option encode_key of a sink whose key is a column. Package decl reports any other key.
// The format of a bytea is kafka by default, which writes its bytes.
func (w sqlSink) chooseSerializer() {
	key := w.target.find("key")
	if key == nil || len(key.values) != 1 {
		return
	}
	keyType := w.q.typesByName()[copiedColumn(key.values[0].Text)]
	if w.kind == "kafka" && keyType == sqlfunc.Bytea && w.entry.find("encode_key") == nil {
		w.entry.below(w.q.At, "encode_key").imply(decl.Serialized)
		w.q.byteaKey = true
	}
	format := w.entry.find("encode_key")
	serializer, exists := serializerOf(keyType)
	if exists && lacksSerializer(format) {
		implySerializer(format, serializer)
	}
}

// copiedColumn returns the column that an expression in an option consists of, or "".
func copiedColumn(expression string) string {
	x, err := expr.Parse(expression)
	if err != nil {
		return ""
	}
	name, _ := x.Name()
	return name
}
