package decl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
)

// sharedRegistry is the setting `registry` that stands for the one under `connections`.
const sharedRegistry = "shared"

func registryFields() []*setting.Field {
	return []*setting.Field{
		{
			Name: "url", Kind: setting.List, Required: true, Item: &setting.Field{Kind: setting.String},
			Example: "url: http://127.0.0.1:8081", Doc: "The registry URL. Additional URLs are used for failover.",
		},
		{Name: "user", Kind: setting.String, Doc: "The username."},
		{
			Name: "password", Kind: setting.String, Doc: "The password. Prefer an environment variable or file.",
			Example: "password: ${REGISTRY_PASSWORD}",
		},
		{Name: "password_file", Kind: setting.String, Doc: "A password file, read for each request."},
		{
			Name: "token", Kind: setting.String, Doc: "A bearer token, instead of a username.",
			Example: "token: ${REGISTRY_TOKEN}",
		},
		{Name: "token_file", Kind: setting.String, Doc: "A token file, read for each request."},
		{
			Name: "headers", Kind: setting.Map, Keys: setting.String, Item: &setting.Field{Kind: setting.String},
			Doc: "Additional HTTP headers.", Example: "headers: {target-sr-cluster: lsrc-123}",
		},
		{
			Name: "max_lag", Kind: setting.Duration, Min: int64(time.Millisecond), Default: "10s",
			Doc: "How long a record waits for the registry to learn its schema ID, before it is a bad record.",
		},
		{Name: "tls", Kind: setting.Object, Doc: "Certificates for an https URL.", Fields: []*setting.Field{
			{Name: "ca_file", Kind: setting.String, Doc: "Trusted CAs (PEM), replacing the system's."},
			{Name: "cert_file", Kind: setting.String, Doc: "The client certificate (PEM)."},
			{Name: "key_file", Kind: setting.String, Doc: "The client key (PEM)."},
		}},
	}
}

func registryField() *setting.Field {
	return &setting.Field{
		Name: "registry", Kind: setting.Enum, Enum: []string{sharedRegistry},
		Default: "none with `schema`, otherwise from `connections`",
		Doc:     "The schema registry; records start with the writer schema's ID. `shared` uses `connections`.",
		EnumOr:  &setting.Field{Kind: setting.Object, Fields: registryFields()},
	}
}

// schemaFormats returns the grammar of the setting decode for the formats that have a schema.
func schemaFormats() []*setting.Field {
	return []*setting.Field{
		{
			Name: "avro", Kind: setting.Object, Operator: true, Doc: "Avro's binary encoding, or Avro container files.",
			Fields: []*setting.Field{
				{
					Name: "schema", Kind: setting.String, Example: "schema: order.avsc",
					Doc: "A schema file (JSON): the reader schema with a registry or container files, otherwise the " +
						"writer schema.",
				},
				registryField(),
			},
		},
		{
			Name: "protobuf", Kind: setting.Object, Operator: true, Doc: "Protobuf binary encoding.",
			Fields: []*setting.Field{
				{
					Name: "schema", Kind: setting.String, Example: "schema: order.proto",
					Doc: "A .proto file. Imports are relative to its directory. With a registry, a record of another " +
						"message type is a bad record.",
				},
				{
					Name: "message", Kind: setting.String, Default: "the only message",
					Doc: "The message type of the records.",
				},
				registryField(),
			},
		},
	}
}

// Schema is where the schemas of a source's records come from.
type Schema struct {
	format   string
	avro     *schemacodec.AvroSchema   // read from a file; nil if there is none
	proto    *schemacodec.ProtoMessage // read from a file; nil if there is none
	Registry *schema.Registry          // nil: none
	digest   uint64                    // the digest of the file's schema
	source   string                    // the file's text

	container bool // the records come from Avro or Parquet files, which hold their schemas
}

func (d *Schema) fields() []schemacodec.Field {
	switch {
	case d == nil:
	case d.avro != nil:
		return d.avro.Fields()
	case d.proto != nil:
		return d.proto.Fields()
	}
	return nil
}

// has reports whether a record can have the field at path. Without a schema file, it can have any field.
func (d *Schema) has(path string) bool {
	switch {
	case d == nil:
	case d.avro != nil:
		return d.avro.Has(d.avro.Spelled(path))
	case d.proto != nil:
		return d.proto.Has(d.proto.Spelled(path))
	}
	return true
}

// text returns the schema's part of the plan text: its digest, and whether it uses a registry.
func (d *Schema) text() string {
	text := ""
	if d.avro != nil || d.proto != nil {
		text += fmt.Sprintf(" schema %016x", d.digest)
	}
	if d.Registry != nil {
		text += " ids of a registry"
	}
	return text
}

// readSchemas reads the schemas of sources and sinks, so that a misspelt field is reported when the pipeline file is
// loaded.
func (b *reader) readSchemas(dir string) {
	for _, s := range b.d.Sources {
		d := &s.Decode
		b.readKeySchema(s, dir)
		switch what := phrase.Source(s.Name).Spell(b.Speller); {
		case s.connector == "iceberg" && d.Kind != "parquet":
			b.Add(d.at, "remove it", "%s: an Iceberg table has its own format", what)
		case d.Kind == "debezium":
			b.readDebezium(s, dir)
		case encodings[d.Kind] != catalog.BySchema || s.connector == "" || s.Replicated():
		case s.ReadsFiles() && d.Kind != "protobuf":
			b.readContainerSchema(d, dir, what)
		case d.Kind == "parquet":
			b.Advise(d.at, phrase.Decode("json"), "parquet needs files, which a %s source does not read", s.connector)
		case s.connector != "kafka":
			b.Advise(d.at, phrase.Decode("json"),
				"%s needs binary records, which a %s source does not have", d.Kind, s.connector)
		default:
			d.Schema = b.schema(d.Kind, d.Settings, d.at, dir, what)
		}
	}
	for _, s := range b.d.Statics {
		if encodings[s.Decode.Kind] == catalog.BySchema {
			b.readContainerSchema(&s.Decode, dir, "state "+s.Name)
		}
	}
	for _, s := range b.d.Sinks {
		b.encodeSchema(s, dir)
	}
}

// schema reads a format's settings; n is nil where none are given.
func (b *reader) schema(format string, n *setting.Node, at diag.Pos, dir, what string) *Schema {
	d := &Schema{format: format}
	reg := n.Get("registry")
	shared := b.d.connections().Get("registry")
	file := n.Get("schema")
	switch {
	case reg != nil && reg.Text != sharedRegistry:
		d.Registry = b.registry(reg)
	case reg != nil && shared == nil:
		b.Advise(reg.At, phrase.Set(phrase.Global("connections.registry.url", "http://…")),
			"%s: %s", what, connectors.NoConnection("registry"))
	case reg != nil, file == nil && shared != nil:
		d.Registry = b.registry(shared)
	case file == nil && !n.Has("registry") && !n.Has("schema"):
		b.Advise(at, phrase.Of("for example %s, or %s", phrase.Option("schema", "order.avsc"), exampleRegistry),
			"%s: %s needs a schema or a registry", what, format)
	}
	if file == nil {
		if m := n.Get("message"); m != nil {
			b.Add(m.At, "", "message needs a schema file; records with a schema ID identify their own message type")
		}
		return d
	}
	path := file.Text
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	if err := d.read(path, n.Get("message").Str()); err != nil {
		at := file.At
		if m := n.Get("message"); m != nil && errors.Is(err, errMessage) {
			at = m.At
		}
		b.Add(at, "", "%v", err)
	}
	return d
}

var errMessage = errors.New("message")

func (d *Schema) parseAvro(text string) (err error) {
	if d.avro, err = schemacodec.ParseAvro(text); err == nil {
		d.digest = xxhash.Sum64String(d.avro.String())
	}
	return err
}

func (d *Schema) read(path, message string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("the schema can't be read: %w", err)
	}
	d.source = safetext.Decode(text)
	if d.format == "avro" {
		if err := d.parseAvro(string(text)); err != nil {
			return fmt.Errorf("%s is not a valid Avro schema: %w", filepath.Base(path), err)
		}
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

func (b *reader) registry(n *setting.Node) *schema.Registry {
	tls := n.Get("tls")
	cfg := schema.Config{
		URLs: n.Get("url").Texts(), User: n.Get("user").Str(), Password: n.Get("password").Str(),
		PasswordFile: n.Get("password_file").Str(),
		CAFile:       tls.Get("ca_file").Str(), CertFile: tls.Get("cert_file").Str(),
		KeyFile: tls.Get("key_file").Str(),
		Token:   n.Get("token").Str(), TokenFile: n.Get("token_file").Str(), Headers: map[string]string{},
	}
	if lag := n.Get("max_lag"); lag != nil {
		cfg.MaxLag = lag.Duration
	}
	if headers := n.Get("headers"); headers != nil {
		for _, name := range headers.Keys {
			cfg.Headers[name] = headers.Values[name].Text
		}
	}
	if len(n.Failed) > 0 {
		return nil // reported already
	}
	r, err := schema.New(cfg)
	if err != nil {
		msg, hint := diag.MessageAndHint(err)
		b.Add(n.At, hint, "%s", msg)
		return nil
	}
	return r
}

// SourceCheck is the doctor check of a source.
type SourceCheck = func(ctx context.Context, env doctor.Env) []doctor.Finding

// CheckRegistries adds the checks of a source's registries to its own.
func (d *Decode) CheckRegistries(check SourceCheck) SourceCheck {
	var last string
	for ; d != nil; d = d.key {
		if s := d.Schema; s != nil && s.Registry != nil && s.Registry.Describe() != last {
			check, last = doctor.Then(check, s.Registry), s.Registry.Describe()
		}
	}
	return check
}

// Schemas returns what a decoder needs to find the schema of a record.
func (d *Schema) Schemas() schemadecode.Schemas {
	return schemadecode.Schemas{
		Protobuf: d.format == "protobuf", Avro: d.avro, Proto: d.proto, Registry: d.Registry, Container: d.container,
	}
}

// exampleRegistry is the hint for a format that lacks its schema registry.
var exampleRegistry = phrase.Option("registry.url", "http://127.0.0.1:8081")
