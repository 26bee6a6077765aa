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

// This file has the key format kafka, in which a key is one value as a serializer of Kafka's Java client writes it.

const (
	// SerializedKey is the name of that format in decode_key and encode_key.
	SerializedKey = "kafka"
	// SerializedField is the field that such a key is read into.
	SerializedField = catalog.KeyPrefix + serializedValue

	serializedValue = "value"
)

func serializedKeyField() *setting.Field {
	var names []string
	for _, s := range serde.All {
		names = append(names, string(s))
	}
	return &setting.Field{
		Name: SerializedKey, Kind: setting.Object, Operator: true,
		Doc: "One value, as Kafka's Java client writes it. See [Keys from Java](formats.md#keys-from-java).",
		Fields: []*setting.Field{{
			Name: "serializer", Kind: setting.Enum, Enum: names, Default: "by the declared type, or `long`",
			Doc: "The serializer, such as `integer` for `IntegerSerializer`.",
		}},
	}
}

// chooseSerializer sets the serializer of a source's keys, if their format has one. declared are the source's types.
func (d *Decode) chooseSerializer(declared []Type) {
	if d == nil || d.Kind != SerializedKey {
		return
	}
	var byType serde.Serializer
	if i := slices.IndexFunc(declared, func(t Type) bool { return t.Name == SerializedField }); i >= 0 {
		byType, _ = serde.For(declared[i].Kind)
	}
	d.serializer = cmp.Or(serde.Serializer(d.Settings.Get("serializer").Str()), byType, serde.Long)
}

// serializedFormat completes the format of serialized keys.
func (d *Decode) serializedFormat(f *catalog.Format) {
	f.Serializer = d.serializer
	f.Schema.Fields = []types.Field{{Name: serializedValue, Type: types.Of(d.serializer.Kind())}}
	f.Schema.Has = func(path string) bool { return path == serializedValue }
}

// checkSerializedFields reports the declared fields that serialized keys lack.
func (d *Decode) checkSerializedFields(r *diag.Reporter) {
	for _, t := range d.Types {
		if _, inKey := catalog.KeyPath(t.Name); inKey && t.Name != SerializedField {
			r.Add(t.At, "write "+SerializedField, "a key in the format %s is one value, and has no field %s",
				SerializedKey, t.Name)
		}
	}
}

// readSerializedKey completes the key of a sink in the format kafka. n is the setting encode_key.
func (b *reader) readSerializedKey(s *Sink, k *EncodeKey, n *setting.Node) {
	if s.Key.Parsed.Members() != nil {
		b.Add(n.At, "use a key of one column, or give it a schema in avro or protobuf",
			"sink %s: a key in the format %s is one value, and this one has fields", s.Name, SerializedKey)
		return
	}
	k.serializer = cmp.Or(serde.Serializer(k.settings.Get("serializer").Str()), serde.Long)
	field := KeyField{Expr: *s.Key}
	field.column, _ = s.Key.Parsed.Name()
	k.Fields = []KeyField{field}
	s.EncodeKey = k
}

// checkSerializedKey checks that the serializer of a sink's keys can write the given field.
func (s *Sink) checkSerializedKey(r *diag.Reporter, key schemacodec.Field) {
	k := s.EncodeKey
	fitting, exists := serde.For(key.Type.Kind)
	option := phrase.Option("encode_key.kafka.serializer", string(cmp.Or(fitting, serde.Long)))
	switch {
	case !exists && key.Type.Kind != vec.Any:
		hint := phrase.ByLanguage{YAML: "convert it, as with int() or string()", SQL: "cast it, as to bigint or text"}
		r.Advise(k.At, hint, "sink %s: Kafka has no serializer for the key, which is %s", s.Name, key.Type.Article())
	case s.SQLTypes != nil && !k.settings.Has("serializer"):
		r.Advise(k.At, option, "sink %s: the type of the key does not determine its serializer", s.Name)
	case exists && key.Type.Kind != k.serializer.Kind():
		r.Advise(k.At, option, "sink %s: the serializer %s cannot write the key, which is %s",
			s.Name, k.serializer, key.Type.Article())
	}
}

// serializedWriter implements catalog.RowWriter for a column of keys.
type serializedWriter struct {
	serializer serde.Serializer
	keys       *vec.Column
}

func (w serializedWriter) Write(dst []byte, i int) ([]byte, error) {
	return w.serializer.Append(dst, w.keys.Value(i))
}
