package decl

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/serde"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file has the format kafka, in which a serializer of Kafka's Java client writes a record's key or value.

const (
	// Serialized is the name of that format.
	Serialized = "kafka"
	// SerializedField is the field that such a key is read into.
	SerializedField = catalog.KeyPrefix + SerializedValue

	// SerializedValue is the field that such a value is read into.
	SerializedValue = "value"
)

func serializedField() *setting.Field {
	var names []string
	for _, s := range serde.All {
		names = append(names, string(s))
	}
	return &setting.Field{
		Name: Serialized, Kind: setting.Object, Operator: true,
		Doc: "One value, as Kafka's Java client writes it. See [Keys from Java](formats.md#keys-from-java).",
		Fields: []*setting.Field{{
			Name: "serializer", Kind: setting.Enum, Enum: names, Default: "by the declared type, or `long`",
			Doc: "The serializer, such as `integer` for `IntegerSerializer`.",
		}},
	}
}

// chooseSerializer sets the serializer of a source's keys or values, if their format has one. They are read into
// field, and declared are the source's types.
func (d *Decode) chooseSerializer(declared []Type, field string) {
	if d == nil || d.Kind != Serialized {
		return
	}
	var byType serde.Serializer
	if i := slices.IndexFunc(declared, func(t Type) bool { return t.Name == field }); i >= 0 {
		byType, _ = serde.For(declared[i].Kind)
	}
	d.serializer = cmp.Or(serde.Serializer(d.Settings.Get("serializer").Str()), byType, serde.Long)
}

// serializedFormat completes the format of serialized keys or values.
func (d *Decode) serializedFormat(f *catalog.Format) {
	f.Serializer = d.serializer
	f.Schema.Fields = []types.Field{{Name: SerializedValue, Type: types.Of(d.serializer.Kind())}}
	f.Schema.Has = func(path string) bool { return path == SerializedValue }
}

// checkSerializedFields reports the declared fields that serialized keys lack.
func (d *Decode) checkSerializedFields(r *diag.Reporter) {
	for _, t := range d.Types {
		if _, inKey := catalog.KeyPath(t.Name); inKey && t.Name != SerializedField {
			r.Add(t.At, "write "+SerializedField, "a key in the format %s is one value, and has no field %s",
				Serialized, t.Name)
		}
	}
}

// checkSerializedValue reports the declared fields that serialized values lack.
func (d *Decode) checkSerializedValue(r *diag.Reporter) {
	for _, t := range d.Types {
		if !catalog.IsProperty(t.Name) && t.Name != SerializedValue {
			r.Add(t.At, "name it "+SerializedValue+", or _key for the record's key",
				"a record in the format %s is one value, and has no field %s", Serialized, t.Name)
		}
	}
}

// readSerializedKey completes the key of a sink in the format kafka. n is the setting encode_key.
func (b *reader) readSerializedKey(s *Sink, k *EncodeKey, n *setting.Node) {
	if s.Key.Parsed.Members() != nil {
		b.Add(n.At, "use a key of one column, or give it a schema in avro or protobuf",
			"sink %s: a key in the format %s is one value, and this one has fields", s.Name, Serialized)
		return
	}
	field := KeyField{Expr: *s.Key}
	field.column, _ = s.Key.Parsed.Name()
	k.Fields = []KeyField{field}
	s.EncodeKey = k
}

// checkSerialized checks that a serializer can write a field. part is "key" or "value", and e is its encoding.
func (s *Sink) checkSerialized(r *diag.Reporter, e *Encode, part string, f schemacodec.Field) {
	fitting, exists := serde.For(f.Type.Kind)
	name := string(cmp.Or(fitting, serde.Long))
	option := phrase.Option("encode.kafka.serializer", name).InSQL("serializer")
	if part == "key" {
		option = phrase.Option("encode_key.kafka.serializer", name)
	}
	switch {
	case !exists && f.Type.Kind != vec.Any:
		hint := phrase.ByLanguage{YAML: "convert it, as with int() or string()", SQL: "cast it, as to bigint or text"}
		r.Advise(e.At, hint, "sink %s: Kafka has no serializer for the %s, which is %s", s.Name, part, f.Type.Article())
	case s.SQLTypes != nil && !e.settings.Has("serializer"):
		r.Advise(e.At, option, "sink %s: the type of the %s does not determine its serializer", s.Name, part)
	case exists && f.Type.Kind != e.Serializer.Kind():
		r.Advise(e.At, option, "sink %s: the serializer %s cannot write the %s, which is %s",
			s.Name, e.Serializer, part, f.Type.Article())
	}
}

// serializedWriter implements catalog.RowWriter for a column of keys or values.
type serializedWriter struct {
	serializer serde.Serializer
	column     *vec.Column
}

func (w serializedWriter) Write(dst []byte, i int) ([]byte, error) {
	return w.serializer.Append(dst, w.column.Value(i))
}
