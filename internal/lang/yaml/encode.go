package yaml

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// encodeFormats are the forms of records that follow a schema, as encode takes them.
func encodeFormats() []*field {
	return []*field{
		{name: "avro", kind: kindObject, operator: true, doc: "Avro binary encoding.", fields: []*field{
			{name: "schema", kind: kindString, required: true, example: "schema: order.avsc", doc: "The writer schema file (JSON)."},
			encodeRegistry(), subjectField(), registerField(),
		}},
		{name: "protobuf", kind: kindObject, operator: true, doc: "Protobuf binary encoding.", fields: []*field{
			{name: "schema", kind: kindString, required: true, example: "schema: order.proto", doc: "A .proto file. Imports are relative to its directory."},
			{name: "message", kind: kindString, def: "the only message", doc: "The message type to write."},
			encodeRegistry(), subjectField(), registerField(),
		}},
	}
}

func encodeRegistry() *field {
	f := registryField()
	f.def = "none"
	f.doc = "The schema registry; records start with the schema ID. `shared` uses `connections`."
	return f
}

func subjectField() *field {
	return &field{name: "subject", kind: kindString, def: "`TOPIC-value`", example: "subject: orders-value", doc: "The registry subject."}
}

func registerField() *field {
	return &field{name: "register", kind: kindBool, def: "false", doc: "Registers the schema at startup if the subject lacks it. Otherwise it must be registered already."}
}

// encodeDecl says what a sink's rows are written as.
type encodeDecl struct {
	at       pos
	form     string // json, avro, protobuf, bytes, string
	settings *node  // of avro and protobuf; nil: none are given
	schema   *schemaDecl
	names    []string        // of the fields that rows have, on any way
	subject  *schema.Subject // nil: records begin with no id
}

func encodeOf(n *node) encodeDecl {
	if n == nil {
		return encodeDecl{form: "json"}
	}
	d := encodeDecl{at: n.at, form: n.text}
	if op, settings := n.operator(); settings != nil {
		d.form, d.settings = op, settings
	}
	return d
}

// plain reports whether a record's value is one field as it is.
func (d *encodeDecl) plain() bool { return d.form == "bytes" || d.form == "string" }

// text says what decides the bytes.
func (d *encodeDecl) text() string {
	if d.schema == nil {
		return d.form
	}
	return d.form + d.schema.text()
}

// encodeSchema reads the schema that a sink writes by.
func (b *declReader) encodeSchema(s *sinkDecl, dir string) {
	d := &s.encode
	switch {
	case d.form != "avro" && d.form != "protobuf" && !d.plain():
	case s.connector != "kafka" && s.connector != "":
		b.add(d.at, "encode: json", "sink %s: %s is a binary format, which only Kafka sinks support", s.name, d.form)
	case d.plain():
	case d.settings == nil:
		b.add(d.at, "encode: {"+d.form+": {schema: order."+map[string]string{"avro": "avsc", "protobuf": "proto"}[d.form]+"}}", "sink %s: %s needs a schema", s.name, d.form)
	case d.settings.get("schema") != nil:
		d.schema = b.schema(d.form, d.settings, d.at, dir, "sink "+s.name)
		d.subject = b.subject(s)
	}
}

// subject reads where the registry of a sink has its schema.
func (b *declReader) subject(s *sinkDecl) *schema.Subject {
	d := s.encode.schema
	n := s.encode.settings
	if !n.has("registry") {
		for _, name := range []string{"subject", "register"} {
			if c := n.get(name); c != nil {
				b.add(c.at, "registry: shared, or registry: {url: http://127.0.0.1:8081}", "sink %s: %s needs a registry, and none is set", s.name, name)
			}
		}
		return nil
	}
	if d.registry == nil || d.avro == nil && d.proto == nil {
		return nil // reported already
	}
	name := s.settings.get("topic").str() + "-value"
	if c := n.get("subject"); c != nil {
		name = c.text
	}
	r := n.get("register")
	register := r != nil && r.yes
	if d.avro != nil {
		return d.registry.AvroSubject(name, d.source, register)
	}
	if imports := d.proto.Imports(); len(imports) > 0 {
		b.add(n.get("schema").at, "put what the message needs into one file", "sink %s: a schema that imports %s cannot be used with a registry", s.name, strings.Join(imports, ", "))
		return nil
	}
	return d.registry.ProtoSubject(name, d.source, d.proto.Index(), register)
}

// rowWriterOf makes a writer of rows with fields, or tells what keeps them from being written.
func (d *encodeDecl) rowWriterOf(fields []schemacodec.Field, cols []*vec.Column) (catalog.RowWriter, error) {
	if d.form == "avro" {
		return schemacodec.NewAvroWriter(d.schema.avro, fields, cols)
	}
	return schemacodec.NewProtoWriter(d.schema.proto, fields, cols)
}

// writer is rowWriterOf for what was checked.
func (d *encodeDecl) writer(fields []schemacodec.Field, cols []*vec.Column) catalog.RowWriter {
	w, err := d.rowWriterOf(fields, cols)
	if err != nil {
		panic("spec: cannot write rows that match the schema: " + err.Error())
	}
	return w
}

// fitsSchema checks that the rows which a sink takes on one way can be written by its schema.
func (s *sinkDecl) fitsSchema(r *reporter, fields []schemacodec.Field) {
	for _, f := range fields {
		if !slices.Contains(s.encode.names, f.Name) {
			s.encode.names = append(s.encode.names, f.Name)
		}
	}
	d := s.encode.schema
	if d == nil || d.avro == nil && d.proto == nil || len(fields) == 0 {
		return
	}
	_, err := s.encode.rowWriterOf(fields, nil)
	if err == nil {
		return
	}
	all := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all = joined.Unwrap()
	}
	for _, err := range all {
		hint := ""
		if len(s.fields) == 0 && strings.Contains(err.Error(), "has no such field") {
			hint = "select the fields to write with fields: [a, b]"
		}
		r.add(s.encode.settings.get("schema").at, hint, "sink %s: %v", s.name, err)
	}
}
