package decl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

func sinkField() *setting.Field {
	return &setting.Field{Name: "sink", Kind: setting.Object, Fields: slices.Concat([]*setting.Field{
		{
			Name: "from", Kind: setting.List, Required: true, Item: &setting.Field{Kind: setting.Name},
			Example: "from: unpaid",
			Doc:     "The input source or stream. A list merges them.",
		},
	}, connectorFields(connector.Sinks), []*setting.Field{
		{
			Name: "encode", Kind: setting.Enum,
			Enum: []string{"json", "csv", "parquet", "avro", "protobuf", "bytes", "string", Serialized}, Default: "json",
			Doc: "The value format. `json`: an object of the row's fields. Files and Kafka: `csv`. Files only: " +
				"`parquet`. Kafka only: `avro` and `protobuf`, with a schema; `bytes`, `string` and `kafka` (Java's " +
				"serializers), which write `value` or the only field (null is a tombstone).",
			EnumOr: &setting.Field{Kind: setting.Object, Fields: append(encodeFormats("value"), encodeCSVField(), serializedField())},
		},
		encodeKeyField(),
		sinkDecimalsField(),
		changesField(),
		deliveredByField(),
		{
			Name: "fields", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef},
			Default: "all known fields", Example: "fields: [id, amount]",
			Doc: "The fields to write, in order. Known fields come from `types`, a file header or steps. Without " +
				"the setting, a record with any other field stops the run.",
		},
	})}
}

func deliveredByField() *setting.Field {
	return &setting.Field{
		Name: "delivered_by", Kind: setting.Enum, Enum: []string{"master", "slots"}, Default: "master",
		Doc: "Who writes the output of a cluster. `slots` spreads the work, but a reader may see part of a batch. " +
			"For Kafka, PostgreSQL, Redis and buckets.",
	}
}

// Sink is one of `sinks`.
type Sink struct {
	Name      string
	At        diag.Pos
	From      []*setting.Node
	Connector string
	Settings  *setting.Node
	Key       *Expr
	Remove    *Expr      // for a table: selects the rows that delete their key; may be nil
	Deletes   *expr.Expr // with changes: upsert, the rows that delete their key; otherwise nil
	Fields    []*setting.Node
	Table     bool   // the sink writes to a database table
	File      *Files // nil unless the sink writes files
	Encode    Encode
	EncodeKey *EncodeKey // nil if the key is written as text
	Record    Record
	BySlots   *setting.Node // the setting delivered_by, if it is slots
	Changes   *Changes      // nil unless the sink takes changes; from then names their stream

	// DroppedBySource has an entry for each source whose whole records reach a sink without Fields. The entry lists the
	// fields that steps drop on the way. Only YAML sets it.
	DroppedBySource map[string][]string
	// ImplicitFields lists the fields that such a sink writes, if the records can also have undeclared ones.
	ImplicitFields []string

	// Declaration.Connect sets these.
	Target   connector.Sink // nil after a problem
	Describe string         // the target's own description

	// Only SQL sets these.
	SQLTypes   map[string]sqlfunc.Type // the types of its query's columns, by name
	Locale     sqlfunc.Locale
	MinimalKey []string // see sinkport.Form
	ByteaKey   bool     // see plan.SinkTraits
	OmittedKey *plan.OmittedKey
	// ScaleLimits has the largest scale of each numeric column whose scale varies, where that is known.
	ScaleLimits map[string]int

	keepsSuffix    bool                         // see plan.KeptSuffix
	statedKey      *expr.Expr                   // Key as the file has it, before Changes hides it
	statesChanges  bool                         // it has the setting changes, valid or not
	decimalNumbers bool                         // it writes JSON with json_decimals: number
	columnTypes    map[string]sqlsink.FieldType // the column types of a table; CheckFields fills it
	iceberg        *icebergrow.Layout           // nil unless the table is in Iceberg; CheckFields adds the columns
}

func (b *reader) sink(name string, n *setting.Node) *Sink {
	s := &Sink{Name: name, At: n.KeyAt}
	if f := n.Get("from"); f != nil {
		s.From = f.List
	}
	for i, f := range s.From {
		if slices.ContainsFunc(s.From[:i], func(g *setting.Node) bool { return g.Text == f.Text }) {
			b.Add(f.At, "", "%s is listed twice", f.Text)
		}
	}
	if f := n.Get("fields"); f != nil {
		s.Fields = f.List
	}
	if by := n.Get("delivered_by"); by.Str() == "slots" {
		s.BySlots = by
	}
	s.Connector, s.Settings = n.Operator()
	switch connectors.TraitsOf(s.Connector).Rows {
	case connectors.AsRecords:
		b.kafkaRecord(s)
	case connectors.AsColumns:
		b.tableRows(s, n)
	case connectors.AsFiles:
		b.fileRows(s, n)
	case connectors.AsValues:
	}
	form := n.Get("encode")
	if s.File == nil && form.Str() == "parquet" {
		b.Advise(form.At, phrase.Encode("json"), "%s is only for file sinks", form.Text)
	}
	if !s.Table {
		s.Encode = encodeOf(form)
		b.readEncodeCSV(s)
		if k := s.Settings.Get("key"); k != nil && k.Field.Kind == setting.Expr {
			s.Key = &b.AppendExpr(nil, "key", k)[0]
			s.statedKey = s.Key.Parsed
		}
	}
	b.readDecimals(s, n.Get(jsonDecimals))
	b.readEncodeKey(s, n.Get("encode_key"))
	s.statesChanges = n.Has("changes")
	if changes := n.Get("changes"); changes != nil {
		b.readChanges(s, changes)
	}
	return s
}

// OmitSinks removes the named sinks from a file's settings. It returns those that write to a SQL database or to
// Kafka, with only what is needed to connect to it.
func OmitSinks(root *setting.Node, names []string) (tables []*Sink) {
	sinks := root.Get("sinks")
	for _, name := range names {
		n := sinks.Get(name)
		if n == nil { // it has a mistake, which has been reported
			continue
		}
		delete(sinks.Values, name)
		sinks.Keys = slices.DeleteFunc(sinks.Keys, func(key string) bool { return key == name })
		if kind, settings := n.Operator(); kind == "postgres" || kind == "sqlite" || kind == "kafka" {
			from := n.Get("from").List
			tables = append(tables, &Sink{Name: name, At: n.KeyAt, From: from, Connector: kind, Settings: settings})
		}
	}
	return tables
}

// Text returns the sink's part of the plan text. It omits the settings that do not affect the output.
func (s *Sink) Text() string {
	return s.Destination() + ", from " + strings.Join(slices.Sorted(slices.Values(setting.TextsOf(s.From))), ", ")
}

// Destination is the part of Text that says where and how the sink writes.
func (s *Sink) Destination() string {
	parts := []string{s.Describe}
	switch {
	case s.File != nil:
		parts = append(parts, string(s.File.format.Form))
		if s.File.parquet.setsMicros() {
			parts = append(parts, "time_unit us")
		}
		if s.File.parquet.setsSQLTypes(true) {
			parts = append(parts, "sql_types")
		}
		if s.File.By != nil {
			parts = append(parts, fmt.Sprintf("by %s of %s", s.File.Unit, s.File.By.Text))
		}
		if columns := setting.TextsOf(s.File.partitionBy); len(columns) > 0 {
			parts = append(parts, "partitioned by "+strings.Join(columns, " and "))
		}
	case !s.Table:
		parts = append(parts, s.Encode.text())
	}
	if s.decimalNumbers {
		parts = append(parts, "decimals as numbers")
	}
	if s.Key != nil {
		parts = append(parts, "key "+s.Key.Parsed.String())
	}
	if s.EncodeKey != nil {
		parts = append(parts, "key in "+s.EncodeKey.text())
	}
	if s.Remove != nil {
		parts = append(parts, "removed if "+s.Remove.Parsed.String())
	}
	if s.Locale.Zone != "" && s.Zone() != "" {
		parts = append(parts, "times in "+s.Locale.Zone)
	}
	parts = append(parts, s.recordText()...)
	if len(s.Fields) > 0 && !s.Table {
		parts = append(parts, "fields "+strings.Join(setting.TextsOf(s.Fields), ", "))
	}
	return strings.Join(parts, ", ")
}

// Label names the sink in messages.
func (s *Sink) Label() string {
	if s.From == nil { // it takes dead letters
		return s.Name
	}
	return "sink " + s.Name
}

// connectSink constructs the connector of a sink from a table.
func connectSink[T connector.Sink](c *connecting, t *connector.Table[T], s *Sink) {
	target, ok := constructEntry(c, t, connectorUse{relname.Escape(s.Name), s.Label(), s.At, s.Settings})
	if !ok {
		return
	}
	if builtin, ok := any(target).(connectors.OutputSetter); ok {
		builtin.SetOutput(s.Output())
	}
	s.Target, s.Describe = target, target.Describe()
}

// Output returns what a built-in connector needs to know about the sink beyond its own settings.
func (s *Sink) Output() connectors.Output {
	o := connectors.Output{
		Keyless: s.Key == nil && s.From != nil, // dead letters keep their keys
		Routed:  s.Record.Topic != nil, Upsert: s.Deletes != nil, Subject: s.Encode.Subject,
		Deletes: s.Remove != nil || s.Record.Tombstone != nil,
	}
	if s.EncodeKey != nil {
		o.KeyFormat = s.EncodeKey.text()
		o.KeySubject = s.EncodeKey.Subject
	}
	if s.Table {
		columns := setting.TextsOf(s.Fields)
		o.Layout = s.iceberg
		o.Documents, o.Types = s.documents(columns), s.columnTypes
		o.JSONB = slices.DeleteFunc(slices.Clone(columns), func(name string) bool { return !s.SQLTypes[name].IsDocument() })
	}
	if s.File != nil {
		o.Format = &s.File.format
	}
	return o
}

// RemovalKey lists the fields of the record that deletes a row; see Sink.Remove.
func (s *Sink) RemovalKey() []string { return s.Settings.Get("key").Texts() }

// NewValidator returns a function that rejects an encoded row that the sink cannot store; nil if it stores any.
func (s *Sink) NewValidator(columns map[string]*vec.Column) catalog.Validator {
	if s.iceberg != nil {
		return s.icebergValidator(columns)
	}
	if s.File == nil {
		return nil
	}
	fits := s.File.validator()
	if fits == nil {
		return nil
	}
	return func(_ int, encoded []byte) error { return fits(encoded) }
}

// CheckFields checks that the sink can write rows with these fields. It is called once for each path that leads to
// the sink; from names the path in messages.
func (s *Sink) CheckFields(r *diag.Reporter, fields []schemacodec.Field, from string) {
	s.fitsSchema(r, fields)
	if s.Encode.Serializer != "" && len(fields) == 1 {
		s.checkSerialized(r, &s.Encode, "value", fields[0])
	}
	if s.Encode.Separator != 0 {
		s.csvColumns(r, fields, from)
	}
	if s.Table {
		s.tableTypes(fields)
	}
	if s.iceberg != nil {
		s.icebergColumns(r, fields, from)
	}
	if s.File != nil {
		s.fileColumns(r, fields, from)
	}
}

// tableRows makes a sink's columns its fields. entry is the sink's entry under `sinks`.
func (b *reader) tableRows(s *Sink, entry *setting.Node) {
	s.Table, s.columnTypes = true, map[string]sqlsink.FieldType{}
	for _, f := range []string{"encode", "fields"} {
		if v := entry.Get(f); v != nil {
			b.Add(v.KeyAt, "leave it out",
				"%s cannot be used with a table; its columns setting selects what is written", f)
		}
	}
	if f := s.Settings.Get("columns"); f != nil {
		s.Fields = f.List
	}
	if s.Connector == "iceberg" {
		s.iceberg = &icebergrow.Layout{Key: s.RemovalKey(), NotNull: s.RemovalKey()}
	}
	if r := s.Settings.Get("delete_if"); r != nil {
		s.Remove = &b.AppendExpr(nil, "delete_if", r)[0]
		if !s.Settings.Has("key") {
			b.Advise(r.KeyAt, phrase.Option("key", "id"), "delete_if needs a key to find the row to delete")
		}
	}
}

// Names lists the fields that a sink names.
func (s *Sink) Names() []string {
	var all []string
	for _, x := range []*Expr{s.Key, s.Remove} {
		if x != nil {
			all = append(all, x.Parsed.Fields()...)
		}
	}
	for _, f := range s.Fields {
		all = append(all, f.Text)
	}
	return all
}
