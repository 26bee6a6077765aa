package decl

import (
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/emitter/file/container"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// tableDecode is the setting decode of a static table.
func tableDecode() *setting.Field {
	f := decodeField("The file format: JSON objects, CSV with a header, Avro containers or Parquet.")
	f.Enum = append(f.Enum, "avro", "parquet")
	f.EnumOr.Fields = append(f.EnumOr.Fields, &setting.Field{
		Name: "avro", Kind: setting.Object, Operator: true, Doc: "Avro container files.", Fields: []*setting.Field{
			{Name: "schema", Kind: setting.String, Example: "schema: shop.avsc", Doc: "The reader schema file."},
		},
	})
	return f
}

// readContainerSchema reads the settings of Avro or Parquet files, each of which has its own schema.
func (b *reader) readContainerSchema(d *Decode, dir, what string) {
	switch {
	case d.Settings.Has("registry"):
		b.Add(d.at, "remove registry", "%s: Avro files contain their schema and need no registry", what)
	case d.Settings.Get("schema") != nil:
		d.Schema = b.schema(d.Kind, d.Settings, d.at, dir, what)
		d.Schema.container = true
	default:
		d.Schema = &Schema{format: d.Kind, container: true}
	}
}

// withContainer makes a source of Avro or Parquet files read them as such.
func (d *Decode) withContainer(src emitter.Source) emitter.Source {
	if s, ok := src.(file.Source); ok && d.Schema != nil && d.Schema.container {
		return container.Of(s)
	}
	return src
}
