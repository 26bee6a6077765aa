package decl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/format/serde"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func sourceDecode() *setting.Field {
	f := decodeField("The value format. `json`: an object's fields, or any other document as `value`. `csv`: delimited text. `string` (UTF-8), `bytes`, `kafka` (Java's serializers): the field `value`. `avro`, `protobuf`: decoded with a schema file or registry. `parquet`: Parquet files. `debezium`: [change events](formats.md#change-data-capture).")
	f.Enum = append(f.Enum, "string", "bytes", "avro", "protobuf", "parquet", "debezium", Serialized)
	csv := f.EnumOr.Fields[0]
	csv.Fields = append(csv.Fields, csvRecordFields()...)
	f.EnumOr.Fields = append(append(f.EnumOr.Fields, schemaFormats()...), debeziumField(), serializedField())
	return f
}

func decodeField(doc string) *setting.Field {
	return &setting.Field{
		Name: "decode", Kind: setting.Enum, Enum: []string{"json", "csv"}, Doc: doc,
		EnumOr: &setting.Field{Kind: setting.Object, Fields: []*setting.Field{
			{Name: "csv", Kind: setting.Object, Operator: true, Doc: "CSV with options.", Fields: csvNullFields()},
		}},
	}
}

// Decode says how a record's value is read.
type Decode struct {
	at    diag.Pos
	Kind  string // json, csv, string, bytes, avro, protobuf
	Types []Type
	// These are set only for CSV.
	nulls       []string
	NullRule    catalog.NullRule
	hasNullRows bool // see emitter.Content.NullRows
	// These are set only for CSV in topics.
	dialect csvscan.Dialect
	columns []string
	// These apply only to files. content guides the detection of their format. For optional and WholeTo, see
	// catalog.Format.
	content  emitter.Content
	optional []string
	WholeTo  string
	// For Avro and Protobuf, Settings holds the format's settings from the pipeline file, or nil if it has none. Schema
	// is the schema that was loaded from them.
	Settings *setting.Node
	Schema   *Schema
	Changes  *debezium.Options // nil unless the kind is debezium

	key            *Decode          // from decode_key; nil if keys are not decoded
	serializer     serde.Serializer // empty unless the kind is kafka
	SkipTombstones bool
	InSQL          bool // for hints
}

// decode reads the settings decode and types of a source or a static table.
func (b *reader) decode(n *setting.Node, what string) Decode {
	var d Decode
	if v := n.Get("decode"); v != nil {
		d.at = v.At
		switch op, settings := v.Operator(); {
		case op == "csv":
			d.Kind = "csv"
			d.readNulls(settings)
		case settings != nil:
			d.Kind, d.Settings = op, settings
		default:
			d.Kind = v.Text
		}
	}
	d.SkipTombstones = n.Get("tombstones").Str() == "skip"
	d.key = decodeKeyOf(n.Get("decode_key"))
	b.readTypes(&d, n.Get("types"), what)
	d.chooseSerializer(d.Types, SerializedValue)
	d.key.chooseSerializer(d.Types, SerializedField)
	return d
}

// readTypes reads the setting types, which may be nil.
func (b *reader) readTypes(d *Decode, types *setting.Node, what string) {
	if types == nil {
		return
	}
	ofValue := func(name string) bool { _, inKey := catalog.KeyPath(name); return !inKey }
	if (d.Kind == "string" || d.Kind == "bytes") && slices.ContainsFunc(types.Keys, ofValue) {
		b.Add(types.KeyAt, "", "%s: types are for json and csv; %s gives the field value", what, phrase.Decode(d.Kind))
		return
	}
	for _, name := range types.Keys {
		t := types.Values[name]
		if catalog.IsProperty(name) && ofValue(name) {
			b.Add(t.KeyAt, "write "+catalog.DataPrefix+name+" for a field of that name in the data",
				"%s is a record property, so its type is fixed", name)
			continue
		}
		d.Types = append(d.Types, b.declaredType(name, t))
	}
}

var encodings = map[string]catalog.Encoding{
	"json": catalog.JSON, "csv": catalog.CSV, "string": catalog.String, "bytes": catalog.Bytes,
	"avro": catalog.BySchema, "protobuf": catalog.BySchema, "parquet": catalog.BySchema, "debezium": catalog.BySchema,
	ReplicatedRows: catalog.BySchema, Serialized: catalog.Serialized,
}

// Format converts the settings decode and types. It checks the declared fields against the header line, if any.
func (d *Decode) Format(r *diag.Reporter, header []string) catalog.Format {
	owner := "the file has"
	if d.inCSVTopic() {
		owner = "the records have"
		header = d.columns
	}
	for _, t := range d.Types {
		if header != nil && !catalog.IsProperty(t.Name) && !slices.Contains(header, catalog.DataName(t.Name)) {
			r.Add(t.At, d.suggestColumn(t.Name, header), "%s no column %s", owner, t.Name)
		}
	}
	f := catalog.Format{Encoding: encodings[d.Kind], Types: DeclaredFields(d.Types), Header: header, Nulls: d.nulls}
	f.Dialect = d.dialect
	f.Optional = d.optional
	f.WholeTo = d.WholeTo
	f.NullRule = d.NullRule
	if d.inCSVTopic() && d.NullRule == catalog.NullsUnstated {
		f.NullRule = catalog.NullsUnquoted
	}
	if d.Kind == ReplicatedRows {
		replicatedFormat(&f)
	} else if d.Kind == Serialized {
		d.serializedFormat(&f)
		d.checkSerializedValue(r)
	} else if d.Changes != nil {
		d.changeFormat(&f)
	} else if s := d.Schema; s != nil {
		schemas := s.Schemas()
		f.Schema = catalog.Schema{
			Has: s.has, NewDecoder: schemas.NewDecoder, Missing: schemas.Missing, InSchema: schemas.InSchema,
			OfEachFile: s.container && s.avro == nil,
		}
		if s.Registry != nil && s.avro == nil && s.proto == nil {
			f.Schema.Header = schemaid.Header(s.format == "protobuf")
		}
		for _, sf := range s.fields() {
			f.Schema.Fields = append(f.Schema.Fields, types.Field{Name: sf.Name, Type: types.Of(sf.Type.Kind)})
		}
	}
	f.Times = timeFormats(d.Types, "")
	f.SkipTombstones = d.SkipTombstones
	if d.key != nil {
		f.Key = new(d.key.Format(r, nil))
		f.Types, f.Key.Types = splitKeyTypes(f.Types)
		f.Key.Times = timeFormats(d.Types, expr.Key+".")
		if d.key.Kind == Serialized {
			d.checkSerializedFields(r)
		}
		if d.key.Kind == "csv" {
			f.Key.Schema.Has = func(path string) bool { return slices.Contains(d.key.columns, path) }
			d.checkKeyCells(r)
		}
	}
	return f
}

// suggestColumn returns a hint with the column of a header line that a declared name may mean, or "".
func (d *Decode) suggestColumn(name string, header []string) string {
	if near, ok := names.Nearest(name, header); ok && d.InSQL && near != strings.ToLower(near) {
		return relname.SuggestQuoted(relname.Quote(near))
	}
	return diag.Nearest(name, header)
}

// Text returns the format's part of plan text.
func (d *Decode) Text() string {
	text := d.Kind
	if d.serializer != "" {
		text += " " + string(d.serializer)
	}
	if d.inCSVTopic() {
		text += " " + d.dialect.Describe(d.columns)
	}
	if len(d.nulls) > 0 {
		text += fmt.Sprintf(" nulls %q", d.nulls)
	}
	if d.NullRule == catalog.NullsUnquoted || d.inCSVTopic() && d.NullRule != catalog.NullsListed {
		text += " nulls unquoted"
	}
	if d.Schema != nil {
		text += d.Schema.text()
	}
	if d.Changes != nil {
		text += d.Changes.Describe()
	}
	if d.key != nil {
		text += " key (" + d.key.Text() + ")"
	}
	decoder := plantext.Decoder{Format: text}
	for _, t := range d.Types {
		decoder.Columns = append(decoder.Columns, plantext.Column{Name: t.Name, Type: t.text()})
	}
	return decoder.String()
}
