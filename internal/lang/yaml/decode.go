package yaml

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/lang/expr"
)

func sourceDecode() *field {
	f := decodeField("The value format. `json`: an object's fields, or any other document as `value`. `csv`: delimited text with a header. `string` (UTF-8), `bytes`: the field `value`. `avro`, `protobuf`: decoded with a schema file or registry. `parquet`: Parquet files. `debezium`: [change events](formats.md#change-data-capture).")
	f.enum = append(f.enum, "string", "bytes", "avro", "protobuf", "parquet", "debezium")
	f.enumOr.fields = append(append(f.enumOr.fields, schemaFormats()...), debeziumField())
	return f
}

func decodeField(doc string) *field {
	return &field{
		name: "decode", kind: kindEnum, enum: []string{"json", "csv"}, doc: doc,
		enumOr: &field{kind: kindObject, fields: []*field{
			{name: "csv", kind: kindObject, operator: true, doc: "CSV with options.", fields: []*field{
				{name: "null_values", kind: kindList, item: &field{kind: kindString}, def: "none", example: `null_values: ["NA", ""]`, doc: "Strings read as null in any column."},
				{
					name: "nulls", kind: kindEnum, enum: []string{"unquoted"}, def: "quotes make no difference",
					doc: "`unquoted` reads CSV as PostgreSQL's `COPY` writes it: an empty cell is null, and `\"\"` is empty. " +
						"With `null_values`, those are null instead, unless they are in quotes.",
				},
			}},
		}},
	}
}

// decodeDecl says how a record's value is read.
type decodeDecl struct {
	at            pos
	kind          string // json, csv, string, bytes, avro, protobuf
	nulls         []string
	unquotedNulls bool
	types         []typeDecl
	// Of files: what detection may rely on, and catalog.Format's Optional and WholeTo.
	content  emitter.Content
	optional []string
	wholeTo  string
	renamed  bool // a column of the header line has lost its spaces
	// Of avro and protobuf: what stands in the file, nil for nothing, and what became of it.
	settings     *node
	schema       *schemaDecl
	changes      *debezium.Options // nil unless the kind is debezium
	ignoresZones bool              // of change events: see cdc.CorrectZones

	key            *decodeDecl // from decode_key; nil if keys are not decoded
	skipTombstones bool
}

// decode reads the settings decode and types of a source or a static table.
func (b *declReader) decode(n *node, what string) decodeDecl {
	var d decodeDecl
	if v := n.get("decode"); v != nil {
		d.at = v.at
		switch op, settings := v.operator(); {
		case op == "csv":
			d.kind, d.nulls = "csv", settings.get("null_values").texts()
			d.unquotedNulls = settings.has("nulls")
		case settings != nil:
			d.kind, d.settings = op, settings
		default:
			d.kind = v.text
		}
	}
	d.skipTombstones = n.get("tombstones").str() == "skip"
	d.key = decodeKeyOf(n.get("decode_key"))
	types := n.get("types")
	if types == nil {
		return d
	}
	ofValue := func(name string) bool { _, inKey := catalog.KeyPath(name); return !inKey }
	if (d.kind == "string" || d.kind == "bytes") && slices.ContainsFunc(types.keys, ofValue) {
		b.add(types.keyAt, "", "%s: types are for json and csv; decode: %s gives the field value", what, d.kind)
		return d
	}
	for _, name := range types.keys {
		t := types.values[name]
		if catalog.IsProperty(name) && ofValue(name) {
			b.add(t.keyAt, "write "+catalog.DataPrefix+name+" for a field of that name in the data",
				"%s is a record property, so its type is fixed", name)
			continue
		}
		d.types = append(d.types, b.declaredType(name, t))
	}
	return d
}

var encodings = map[string]catalog.Encoding{
	"json": catalog.JSON, "csv": catalog.CSV, "string": catalog.String, "bytes": catalog.Bytes,
	"avro": catalog.BySchema, "protobuf": catalog.BySchema, "parquet": catalog.BySchema, "debezium": catalog.BySchema,
}

// format converts the settings decode and types. It checks the declared fields against the header line, if any.
func (d *decodeDecl) format(r *reporter, header []string) catalog.Format {
	for _, t := range d.types {
		if header != nil && !slices.Contains(header, catalog.DataName(t.name)) {
			r.add(t.at, nearest(t.name, header), "the file has no column %s", t.name)
		}
	}
	f := catalog.Format{Encoding: encodings[d.kind], Types: declaredFields(d.types), Header: header, Nulls: d.nulls}
	f.Optional, f.WholeTo, f.UnquotedNulls = d.optional, d.wholeTo, d.unquotedNulls
	if d.changes != nil {
		d.changeFormat(&f)
	} else if s := d.schema; s != nil {
		f.Schema = catalog.Schema{Has: s.has, NewDecoder: s.schemas().NewDecoder}
		if s.container && s.avro == nil {
			f.Schema.Missing = schemacodec.MissingInFile
		} else if s.registry != nil && s.avro == nil && s.proto == nil {
			f.Schema.Missing, f.Schema.Header = s.schemas().MissingInRegistry, schemaid.Header(s.format == "protobuf")
		}
		for _, sf := range s.fields() {
			f.Schema.Fields = append(f.Schema.Fields, types.Field{Name: sf.Name, Type: types.Of(sf.Type.Kind)})
		}
	}
	f.Times = timeFormats(d.types, "")
	f.SkipTombstones = d.skipTombstones
	if d.key != nil {
		f.Key = new(d.key.format(r, nil))
		f.Types, f.Key.Types = splitKeyTypes(f.Types)
		f.Key.Times = timeFormats(d.types, expr.Key+".")
	}
	return f
}

// text returns the format's part of plan text.
func (d *decodeDecl) text() string {
	text := "decode " + d.kind
	if len(d.nulls) > 0 {
		text += fmt.Sprintf(" nulls %q", d.nulls)
	}
	if d.unquotedNulls {
		text += " nulls unquoted"
	}
	if d.schema != nil {
		text += d.schema.text()
	}
	if d.changes != nil {
		text += d.changes.Describe()
	}
	if d.key != nil {
		text += " key (" + d.key.text() + ")"
	}
	var types []string
	for _, t := range d.types {
		types = append(types, t.name+" "+t.text())
	}
	if len(types) > 0 {
		slices.Sort(types)
		text += " types " + strings.Join(types, ", ")
	}
	return text
}
