package yaml

import (
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/emitter/file/container"
)

// tableDecode is the setting decode of a static table.
func tableDecode() *field {
	f := decodeField("The file format: JSON objects, CSV with a header, Avro containers or Parquet.")
	f.enum = append(f.enum, "avro", "parquet")
	f.enumOr.fields = append(f.enumOr.fields, &field{
		name: "avro", kind: kindObject, operator: true, doc: "Avro container files.", fields: []*field{
			{name: "schema", kind: kindString, example: "schema: shop.avsc", doc: "The reader schema file."},
		},
	})
	return f
}

// readContainerSchema reads the settings of Avro or Parquet files, each of which has its own schema.
func (b *declReader) readContainerSchema(d *decodeDecl, dir, what string) {
	switch {
	case d.settings.has("registry"):
		b.add(d.at, "remove registry", "%s: Avro files contain their schema and need no registry", what)
	case d.settings.get("schema") != nil:
		d.schema = b.schema(d.kind, d.settings, d.at, dir, what)
		d.schema.container = true
	default:
		d.schema = &schemaDecl{format: d.kind, container: true}
	}
}

// withContainer makes a source of Avro or Parquet files read them as such.
func (d *decodeDecl) withContainer(src emitter.Source) emitter.Source {
	if s, ok := src.(file.Source); ok && d.schema != nil && d.schema.container {
		return container.Of(s)
	}
	return src
}
