package yaml

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
)

// sharedRegistry is the setting `registry` that stands for the one under `connections`.
const sharedRegistry = "shared"

func registryFields() []*field {
	return []*field{
		{name: "url", kind: kindList, required: true, item: &field{kind: kindString}, example: "url: http://127.0.0.1:8081", doc: "The registry URL. Additional URLs are used for failover."},
		{name: "user", kind: kindString, doc: "The username."},
		{name: "password", kind: kindString, doc: "The password. Prefer an environment variable or file.", example: "password: ${REGISTRY_PASSWORD}"},
		{name: "password_file", kind: kindString, doc: "A password file."},
		{name: "token", kind: kindString, doc: "A bearer token, instead of a username.", example: "token: ${REGISTRY_TOKEN}"},
		{name: "token_file", kind: kindString, doc: "A token file, read for each request."},
		{name: "headers", kind: kindMap, keys: kindString, item: &field{kind: kindString}, doc: "Additional HTTP headers.", example: "headers: {target-sr-cluster: lsrc-123}"},
		{name: "tls", kind: kindObject, doc: "Certificates for an https URL.", fields: []*field{
			{name: "ca_file", kind: kindString, doc: "Trusted CAs (PEM), replacing the system's."},
			{name: "cert_file", kind: kindString, doc: "The client certificate (PEM)."},
			{name: "key_file", kind: kindString, doc: "The client key (PEM)."},
		}},
	}
}

func registryField() *field {
	return &field{
		name: "registry", kind: kindEnum, enum: []string{sharedRegistry}, def: "none with `schema`, otherwise from `connections`",
		doc:    "The schema registry; records start with the writer schema's ID. `shared` uses `connections`.",
		enumOr: &field{kind: kindObject, fields: registryFields()},
	}
}

// schemaFormats are the forms of records that follow a schema, as decode takes them.
func schemaFormats() []*field {
	return []*field{
		{name: "avro", kind: kindObject, operator: true, doc: "Avro's binary encoding, or Avro container files.", fields: []*field{
			{name: "schema", kind: kindString, example: "schema: order.avsc", doc: "A schema file (JSON): the reader schema with a registry or container files, otherwise the writer schema."},
			registryField(),
		}},
		{name: "protobuf", kind: kindObject, operator: true, doc: "Protobuf binary encoding.", fields: []*field{
			{name: "schema", kind: kindString, example: "schema: order.proto", doc: "A .proto file. Imports are relative to its directory. With a registry, a record of another message type is a bad record."},
			{name: "message", kind: kindString, def: "the only message", doc: "The message type of the records."},
			registryField(),
		}},
	}
}

// schemaDecl is where the schemas of a source's records come from.
type schemaDecl struct {
	format   string
	avro     *schemacodec.AvroSchema   // of a file; nil: none
	proto    *schemacodec.ProtoMessage // of a file; nil: none
	registry *schema.Registry          // nil: none
	digest   uint64                    // of the file's schema
	source   string                    // the file's text

	container bool // the records come from Avro or Parquet files, which hold their schemas
}

func (d *schemaDecl) fields() []schemacodec.Field {
	switch {
	case d == nil:
	case d.avro != nil:
		return d.avro.Fields()
	case d.proto != nil:
		return d.proto.Fields()
	}
	return nil
}

// has tells whether a field may be in a record.
func (d *schemaDecl) has(path string) bool {
	switch {
	case d == nil:
	case d.avro != nil:
		return d.avro.Has(path)
	case d.proto != nil:
		return d.proto.Has(path)
	}
	return true
}

// text says what decides the values.
func (d *schemaDecl) text() string {
	text := ""
	if d.avro != nil || d.proto != nil {
		text += fmt.Sprintf(" schema %016x", d.digest)
	}
	if d.registry != nil {
		text += " ids of a registry"
	}
	return text
}

// readSchemas reads the schemas of sources and sinks, so that a misspelt field is a mistake of the pipeline's file.
func (b *declReader) readSchemas(dir string) {
	for _, s := range b.d.sources {
		d := &s.decode
		b.readKeySchema(s, dir)
		switch what := "source " + s.name; {
		case d.kind == "debezium":
			b.readDebezium(s, dir)
		case encodings[d.kind] != catalog.BySchema || s.connector == "":
		case s.connector == "file" && d.kind != "protobuf":
			b.readContainerSchema(d, dir, what)
		case d.kind == "parquet":
			b.add(d.at, "decode: json", "parquet needs files, which a %s source does not read", s.connector)
		case s.connector != "kafka":
			b.add(d.at, "decode: json", "%s needs binary records, which a %s source does not have", d.kind, s.connector)
		default:
			d.schema = b.schema(d.kind, d.settings, d.at, dir, what)
		}
	}
	for _, s := range b.d.statics {
		if encodings[s.decode.kind] == catalog.BySchema {
			b.readContainerSchema(&s.decode, dir, "state "+s.name)
		}
	}
	for _, s := range b.d.sinks {
		b.encodeSchema(s, dir)
	}
}

// schema reads a format's settings; n is nil where none are given.
func (b *declReader) schema(format string, n *node, at pos, dir, what string) *schemaDecl {
	d := &schemaDecl{format: format}
	reg := n.get("registry")
	shared := b.d.connections().get("registry")
	file := n.get("schema")
	switch {
	case reg != nil && reg.text != sharedRegistry:
		d.registry = b.registry(reg)
	case reg != nil && shared == nil:
		b.add(reg.at, "name it under connections: registry", "%s: there is no registry under connections", what)
	case reg != nil, file == nil && shared != nil:
		d.registry = b.registry(shared)
	case file == nil && !n.has("registry") && !n.has("schema"):
		b.add(at, "for example schema: order.avsc, or registry: {url: http://127.0.0.1:8081}", "%s: %s needs a schema or a registry", what, format)
	}
	if file == nil {
		if m := n.get("message"); m != nil {
			b.add(m.at, "", "message needs a schema file; records with a schema ID identify their own message type")
		}
		return d
	}
	path := file.text
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	if err := d.read(path, n.get("message").str()); err != nil {
		at := file.at
		if m := n.get("message"); m != nil && errors.Is(err, errMessage) {
			at = m.at
		}
		b.add(at, "", "%v", err)
	}
	return d
}

var errMessage = errors.New("message")

func (d *schemaDecl) read(path, message string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("the schema can't be read: %w", err)
	}
	d.source = schemacodec.PlainText(string(text))
	if d.format == "avro" {
		if d.avro, err = schemacodec.ParseAvro(string(text)); err != nil {
			return fmt.Errorf("%s is not a valid Avro schema: %w", filepath.Base(path), err)
		}
		d.digest = xxhash.Sum64String(d.avro.String())
		return nil
	}
	file, err := schemacodec.ParseProto(filepath.Base(path), func(name string) (string, error) {
		if !filepath.IsLocal(name) {
			return "", fmt.Errorf("%s is outside the schema's directory", name)
		}
		b, err := os.ReadFile(filepath.Join(filepath.Dir(path), name))
		return string(b), err
	})
	if err != nil {
		return fmt.Errorf("%s is not a valid Protobuf schema: %w", filepath.Base(path), err)
	}
	m, err := file.Message(message)
	if err != nil {
		return fmt.Errorf("%w: %w", errMessage, err)
	}
	d.proto, d.digest = m, xxhash.Sum64String(m.String())
	return nil
}

func (b *declReader) registry(n *node) *schema.Registry {
	tls := n.get("tls")
	cfg := schema.Config{
		URLs: n.get("url").texts(), User: n.get("user").str(), Password: n.get("password").str(), PasswordFile: n.get("password_file").str(),
		CAFile: tls.get("ca_file").str(), CertFile: tls.get("cert_file").str(), KeyFile: tls.get("key_file").str(),
		Token: n.get("token").str(), TokenFile: n.get("token_file").str(), Headers: map[string]string{},
	}
	if headers := n.get("headers"); headers != nil {
		for _, name := range headers.keys {
			cfg.Headers[name] = headers.values[name].text
		}
	}
	if len(n.failed) > 0 {
		return nil // reported already
	}
	r, err := schema.New(cfg)
	if err != nil {
		msg, hint := saying(err)
		b.add(n.at, hint, "%s", msg)
		return nil
	}
	return r
}

// sourceCheck is the doctor check of a source.
type sourceCheck = func(ctx context.Context, env doctor.Env) []doctor.Finding

// checkRegistries adds the checks of a source's registries to its own.
func (d *decodeDecl) checkRegistries(check sourceCheck) sourceCheck {
	var last string
	for ; d != nil; d = d.key {
		if s := d.schema; s != nil && s.registry != nil && s.registry.Describe() != last {
			check, last = doctor.Then(check, s.registry), s.registry.Describe()
		}
	}
	return check
}

func (d *schemaDecl) schemas() schemadecode.Schemas {
	return schemadecode.Schemas{
		Protobuf: d.format == "protobuf", Avro: d.avro, Proto: d.proto, Registry: d.registry, Container: d.container,
	}
}
