package decl

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/serde"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// encodeFormats returns the grammar of the formats that have a schema. part is "key" or "value".
func encodeFormats(part string) []*setting.Field {
	return []*setting.Field{
		{Name: "avro", Kind: setting.Object, Operator: true, Doc: "Avro binary encoding.", Fields: []*setting.Field{
			avroSchemaField(part), encodeRegistry(), subjectField(part), registerField(),
		}},
		{
			Name: "protobuf", Kind: setting.Object, Operator: true, Doc: "Protobuf binary encoding.",
			Fields: []*setting.Field{
				{
					Name: "schema", Kind: setting.String, Required: true, Example: "schema: order.proto",
					Doc: "A .proto file. Imports are relative to its directory.",
				},
				{Name: "message", Kind: setting.String, Default: "the only message", Doc: "The message type to write."},
				encodeRegistry(), subjectField(part), registerField(),
			},
		},
	}
}

func avroSchemaField(part string) *setting.Field {
	f := &setting.Field{
		Name: "schema", Kind: setting.String, Required: part == "key", Example: "schema: order.avsc",
		Doc: "The writer schema file (JSON).",
	}
	if !f.Required {
		f.Default = "[derived](formats.md#derived-schemas), which changes the defaults to `registry: shared` and " +
			"`register: true`"
	}
	return f
}

func encodeRegistry() *setting.Field {
	f := registryField()
	f.Default = "none"
	f.Doc = "The schema registry; records start with the schema ID. `shared` uses `connections`."
	return f
}

func subjectField(part string) *setting.Field {
	return &setting.Field{
		Name: "subject", Kind: setting.String, Default: "`TOPIC-" + part + "`", Example: "subject: orders-" + part,
		Doc: "The registry subject.",
	}
}

func registerField() *setting.Field {
	return &setting.Field{
		Name: "register", Kind: setting.Bool, Default: "false",
		Doc: "Registers the schema at startup if the subject lacks it. Otherwise it must be registered already.",
	}
}

// Encode says what a sink's rows are written as.
type Encode struct {
	At       diag.Pos
	Form     string        // json, csv, avro, protobuf, bytes, string, kafka
	settings *setting.Node // the settings for avro or protobuf; nil if none are given
	Schema   *Schema
	Names    []string        // the fields that the sink writes, from all paths that lead to it
	Subject  *schema.Subject // nil if records have no schema ID
	derived  *derivation     // nil unless the schema is derived from the sink's columns

	Serializer serde.Serializer         // empty unless the form is kafka
	Separator  byte                     // 0 unless the form is csv, and the sink writes to Kafka
	Columns    []schemacodec.Field      // those of such CSV
	units      map[string]time.Duration // of the times that such CSV writes as numbers, by field
	isLocal    func(field string) bool  // reports whether such CSV writes times without a zone; nil for never
}

func encodeOf(n *setting.Node) Encode {
	if n == nil {
		return Encode{Form: "json"}
	}
	d := Encode{At: n.At, Form: n.Text}
	if op, settings := n.Operator(); settings != nil {
		d.Form, d.settings = op, settings
	}
	if d.Form == Serialized {
		d.Serializer = cmp.Or(serde.Serializer(d.settings.Get("serializer").Str()), serde.Long)
	}
	return d
}

// Plain reports whether a record's value is one field as it is.
func (d *Encode) Plain() bool { return d.Form == "bytes" || d.Form == "string" || d.Form == Serialized }

// text returns the encoding's part of the plan text: its format and its schema.
func (d *Encode) text() string {
	switch {
	case d.Serializer != "":
		return d.Form + " " + string(d.Serializer)
	case d.Separator != 0:
		return d.csvText()
	case d.Schema == nil:
		return d.Form
	}
	return d.Form + d.Schema.text()
}

// encodeSchema checks that the sink supports its encoding, and loads its writer schema.
func (b *reader) encodeSchema(s *Sink, dir string) {
	d := &s.Encode
	derives := d.Form == "avro" && !d.settings.Has("schema")
	switch {
	case d.Form != "avro" && d.Form != "protobuf" && !d.Plain():
	case s.Connector != "kafka" && s.Connector != "":
		b.Advise(d.At, phrase.Encode("json"),
			"sink %s: %s is a binary format, which only Kafka sinks support", s.Name, d.Form)
	case d.Plain():
	case derives && !d.settings.Has("registry") && !b.d.connections().Has("registry"):
		registry := phrase.Global("connections.registry.url", "http://…")
		b.Advise(d.At, phrase.Of("%s, or %s to derive a schema", schemaOption(d.Form), phrase.Set(registry)),
			"sink %s: avro needs a schema or a registry", s.Name)
	case derives:
		d.Schema = b.schema(d.Form, d.settings, d.At, dir, "sink "+s.Name)
		d.derived = new(derivation)
	case d.settings == nil:
		b.Advise(d.At, schemaOption(d.Form), "sink %s: %s needs a schema", s.Name, d.Form)
	case d.settings.Get("schema") != nil:
		d.Schema = b.schema(d.Form, d.settings, d.At, dir, "sink "+s.Name)
		d.Subject = b.subject(s, d, "value")
	}
}

// schemaOption is the hint for a sink that needs a schema file.
func schemaOption(form string) phrase.Setting {
	file := map[string]string{"avro": "order.avsc", "protobuf": "order.proto"}[form]
	return phrase.Option("encode."+form+".schema", file).InSQL("schema")
}

// subjectName returns the subject for a part of the sink's records, "key" or "value".
func (s *Sink) subjectName(encoding *Encode, part string) string {
	if c := encoding.settings.Get("subject"); c != nil {
		return c.Text
	}
	return s.Settings.Get("topic").Str() + "-" + part
}

// perTopic gives each topic of topic_by its own subject for a part of the records, unless the settings name one.
func (d *Encode) perTopic(subject *schema.Subject, part string) *schema.Subject {
	if d.settings.Has("subject") {
		return subject
	}
	return subject.PerTopic("-" + part)
}

// registers reports whether the sink registers its schema. A derived one has no file that the user could register.
func (d *Encode) registers() bool {
	if r := d.settings.Get("register"); r != nil {
		return r.Bool
	}
	return d.derived != nil
}

// subject returns the registry subject of the schema for a part of a sink's records, "key" or "value". It returns nil
// if the encoding has no registry or its settings are invalid.
func (b *reader) subject(s *Sink, encoding *Encode, part string) *schema.Subject {
	d := encoding.Schema
	n := encoding.settings
	if !n.Has("registry") {
		for _, name := range []string{"subject", "register"} {
			if c := n.Get(name); c != nil {
				b.Advise(c.At, encoding.registryHint(part), "sink %s: %s needs a registry, and none is set", s.Name, name)
			}
		}
		return nil
	}
	if d.Registry == nil || d.avro == nil && d.proto == nil {
		return nil // reported already
	}
	name := s.subjectName(encoding, part)
	register := encoding.registers()
	if d.avro != nil {
		return encoding.perTopic(d.Registry.AvroSubject(name, d.source, register), part)
	}
	if imports := d.proto.Imports(); len(imports) > 0 {
		b.Add(n.Get("schema").At, "put what the message needs into one file",
			"sink %s: a schema that imports %s cannot be used with a registry", s.Name, strings.Join(imports, ", "))
		return nil
	}
	return encoding.perTopic(d.Registry.ProtoSubject(name, d.source, d.proto.Index(), register), part)
}

func (d *Encode) registryHint(part string) phrase.Phrase {
	if part == "key" {
		return phrase.Option("encode_key."+d.Form+".registry", "shared")
	}
	return phrase.Of("%s, or %s", phrase.Option("registry", "shared"), exampleRegistry)
}

// rowWriterOf returns a writer for rows with the given fields, or an error if they do not fit the schema.
func (d *Encode) rowWriterOf(fields []schemacodec.Field, cols []*vec.Column) (catalog.RowWriter, error) {
	switch {
	case d.Serializer != "":
		return serializedWriter{d.Serializer, cols[0]}, nil
	case d.Separator != 0:
		return d.newCSVWriter(fields, cols), nil
	case d.IsBare():
		w, err := schemacodec.NewAvroWriter(d.Schema.avro, fields, cols)
		return schemacodec.BareWriter{Avro: w}, err
	case d.Form == "avro":
		return schemacodec.NewAvroWriter(d.Schema.avro, fields, cols)
	}
	return schemacodec.NewProtoWriter(d.Schema.proto, fields, cols)
}

// IsBare reports whether Avro's bytes are written without their length. See schemacodec.AvroSchema.IsBare.
func (d *Encode) IsBare() bool {
	return d.Schema != nil && d.Schema.Registry != nil && d.Schema.avro != nil && d.Schema.avro.IsBare()
}

// HasWriter reports whether the rows are written by the result of Writer.
func (d *Encode) HasWriter() bool { return d.Schema != nil || d.Serializer != "" || d.Separator != 0 }

// Writer returns a writer for rows whose fields have already been checked against the schema. It panics if they do not
// fit.
func (d *Encode) Writer(fields []schemacodec.Field, cols []*vec.Column) catalog.RowWriter {
	w, err := d.rowWriterOf(fields, cols)
	if err != nil {
		panic("decl: cannot write rows that match the schema: " + err.Error())
	}
	return w
}

// fitsSchema checks that the fields on one path to the sink fit the sink's schema.
func (s *Sink) fitsSchema(r *diag.Reporter, fields []schemacodec.Field) {
	for _, f := range fields {
		if !slices.Contains(s.Encode.Names, f.Name) {
			s.Encode.Names = append(s.Encode.Names, f.Name)
		}
	}
	at := s.Encode.At
	if file := s.Encode.settings.Get("schema"); file != nil {
		at = file.At
	}
	for _, err := range s.Encode.misfits(fields) {
		hint := ""
		if len(s.Fields) == 0 && errors.Is(err, schemacodec.ErrNoSuchField) {
			hint = phrase.ByLanguage{
				YAML: "select the fields to write with fields: [a, b]",
				SQL:  "select only the columns that the schema has",
			}.Spell(r.Speller)
		}
		r.Add(at, hint, "sink %s: %v", s.Name, err)
	}
}

// misfits returns the reasons why rows with the given fields cannot be written in the schema, if there is one.
func (d *Encode) misfits(fields []schemacodec.Field) []error {
	if d.Schema == nil || d.Schema.avro == nil && d.Schema.proto == nil || len(fields) == 0 {
		return nil
	}
	_, err := d.rowWriterOf(fields, nil)
	if err == nil {
		return nil
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	return []error{err}
}
