package decl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// textKey is the format of keys that are written as text.
const textKey = "text"

func encodeKeyField() *setting.Field {
	return &setting.Field{
		Name: "encode_key", Kind: setting.Enum, Enum: []string{textKey, "csv", "avro", "protobuf", Serialized},
		Default: "`text`; for a `bytea` in SQL, `kafka`",
		Example: "encode_key: {avro: {schema: key.avsc}}",
		Doc:     "The format of a Kafka sink's `key`. See [Written keys](formats.md#written-keys).",
		EnumOr:  &setting.Field{Kind: setting.Object, Fields: append(encodeFormats("key"), encodeCSVField(), serializedField())},
	}
}

// EncodeKey says how a Kafka sink writes its keys, with a schema, a serializer or as CSV.
type EncodeKey struct {
	Encode
	Fields []KeyField
}

// text returns the part of the plan text that identifies the bytes of the keys.
func (k *EncodeKey) text() string {
	if k.IsBare() { // earlier releases wrote the length, and a tombstone would miss those keys
		return k.Encode.text() + " without length"
	}
	return k.Encode.text()
}

// KeyField computes the field of a key's schema that has its name.
type KeyField struct {
	Expr
	column string // the column that it copies; empty if it is another expression
}

// readEncodeKey reads the setting encode_key, which may be nil, and loads its schema.
func (b *reader) readEncodeKey(s *Sink, n *setting.Node) {
	if n == nil || n.Text == textKey || s.Connector == "" {
		return
	}
	k := &EncodeKey{Encode: encodeOf(n)}
	switch {
	case s.Connector != "kafka":
		b.Add(n.KeyAt, "remove it", "sink %s: only Kafka sinks support encode_key", s.Name)
	case !s.Settings.Has("key"):
		b.Advise(n.KeyAt, phrase.Option("key", "id"), "sink %s: encode_key needs a key", s.Name)
	case k.Form == "" || s.Key == nil: // the mistake has been reported
	case k.Form == Serialized:
		b.readSerializedKey(s, k, n)
	case k.Form == "csv":
		b.readCSVOptions(&k.Encode)
		k.Fields = keyFields(s.Key, nil)
		s.EncodeKey = k
	case k.settings == nil:
		file := map[string]string{"avro": "key.avsc", "protobuf": "key.proto"}[k.Form]
		b.Advise(n.At, phrase.Option("encode_key."+k.Form+".schema", file),
			"sink %s: a key in %s needs a schema", s.Name, k.Form)
	case k.settings.Get("schema") != nil:
		k.Schema = b.schema(k.Form, k.settings, n.At, b.d.Dir, "the key of sink "+s.Name)
		k.Subject = b.subject(s, &k.Encode, "key")
		k.Fields = keyFields(s.Key, k.Schema)
		s.EncodeKey = k
	}
}

// keyFields assigns the parts of a key to the fields of its schema. The members of an object go by their names. A single
// value goes to the schema's only field, or else to the field that is named like its column.
func keyFields(key *Expr, schema *Schema) (all []KeyField) {
	for _, m := range key.Parsed.Members() {
		column, _ := m.Value.Name()
		all = append(all, KeyField{Expr{Name: m.Name, Node: key.Node, Parsed: m.Value}, column})
	}
	if all != nil {
		return all
	}
	single := KeyField{Expr: *key}
	single.column, _ = key.Parsed.Name()
	if fields := schema.fields(); len(fields) == 1 {
		single.Name = fields[0].Name
	} else if single.column != "" {
		single.Name = single.column
	}
	return []KeyField{single}
}

// hideIn makes the fields the key by which an upsert sink stores its rows.
//
// Kafka compares keys as bytes, so a tombstone does not delete a record whose key was encoded differently. The hidden
// fields therefore have a digest of the encoding in their names, and a migration sees a new encoding as a new key.
func (k *EncodeKey) hideIn(c *Changes) {
	if k.Separator == 0 { // the cells of CSV go by their order
		slices.SortFunc(k.Fields, func(a, b KeyField) int { return strings.Compare(a.Name, b.Name) })
	}
	encoding := []string{k.text()}
	if k.Subject != nil { // even a new description in the file can give the schema a new ID
		encoding = append(encoding, strings.Join(strings.Fields(k.Schema.source), ""))
	}
	for _, f := range k.Fields {
		encoding = append(encoding, f.Name)
	}
	digest := xxhash.Sum64String(strings.Join(encoding, "\n"))
	for i := range k.Fields {
		c.hide(fmt.Sprintf("%s%d_%016x", hiddenKey, i+1, digest), &k.Fields[i].Expr)
	}
}

// ConvertKey is like Convert for a field of the key, whose value is x. It returns x if that needs no conversion.
func (s *Sink) ConvertKey(f KeyField, x *scalar.Expr) *scalar.Expr {
	t := s.SQLTypes[f.column]
	switch {
	case s.EncodeKey.hasType(f.Name, t), s.EncodeKey.serializes(t):
		return sqlfunc.FromOutput(x, t)
	case t.Elem().IsDocument() && s.EncodeKey.classOf(f.Name) == schemacodec.ObjectField:
		return sqlfunc.DocumentValue(x)
	}
	return cmp.Or(s.EncodeKey.convertForCSV(f.Name, t, x), s.EncodeKey.convertLength(f.Name, t, x), x)
}

// CheckKey checks that keys with the given fields fit the schema of encode_key.
func (s *Sink) CheckKey(r *diag.Reporter, fields []schemacodec.Field) {
	k := s.EncodeKey
	if k.Serializer != "" {
		s.checkSerialized(r, &k.Encode, "key", fields[0])
		return
	}
	if k.Separator != 0 {
		s.checkUnits(r, &k.Encode, fields)
		return
	}
	at := k.settings.Get("schema").At
	hint := phrase.ByLanguage{
		YAML: `give the key the schema's fields and types, as in key: "{shop: shop, item: item}"`,
		SQL:  "give the schema a field with the name and type of each column in the sink's key",
	}
	for _, err := range k.misfits(fields) {
		r.Advise(at, hint, "the key of sink %s: %v", s.Name, err)
	}
	for _, f := range k.Fields {
		t := s.SQLTypes[f.column]
		if to, crosses := k.timeOfSchema(f.Name, t); crosses && s.Locale.Zone != "" {
			r.Add(at, "cast it in the query, or change the field's type",
				"the key of sink %s: %s is %s and its field is %s, so two keys could become one when the clocks change",
				s.Name, f.column, t, to)
		}
	}
}
