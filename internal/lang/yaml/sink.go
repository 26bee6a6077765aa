package yaml

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/expr"
)

func sinkField() *field {
	return &field{name: "sink", kind: kindObject, fields: slices.Concat([]*field{
		{
			name: "from", kind: kindList, required: true, item: &field{kind: kindName}, example: "from: unpaid",
			doc: "The input source or stream. A list merges them.",
		},
	}, connectorFields(connector.Sinks), []*field{
		{
			name: "encode", kind: kindEnum, enum: []string{"json", "csv", "parquet", "avro", "protobuf", "bytes", "string"}, def: "json",
			doc:    "The value format. `json`: an object of the row's fields. Files only: `csv`, `parquet`. Kafka only: `avro` and `protobuf`, with a schema; `bytes` and `string`, which write `value` or the only field (null is a tombstone).",
			enumOr: &field{kind: kindObject, fields: encodeFormats()},
		},
		changesField(),
		deliveredByField(),
		{name: "fields", kind: kindList, item: &field{kind: kindRef}, def: "all known fields", example: "fields: [id, amount]", doc: "The fields to write, in order. Known fields come from `types`, a file header or steps; undeclared JSON fields must be listed."},
	})}
}

func deliveredByField() *field {
	return &field{
		name: "delivered_by", kind: kindEnum, enum: []string{"master", "slots"}, def: "master",
		doc: "Who writes the output of a cluster. `slots` spreads the work, but a reader may see part of a batch. " +
			"For Kafka, PostgreSQL, Redis and buckets.",
	}
}

// sinkDecl is one of `sinks`.
type sinkDecl struct {
	name      string
	at        pos
	from      []*node
	connector string
	settings  *node
	key       *exprDecl
	remove    *exprDecl  // of a table: which rows remove that of their key; nil: none
	deletes   *expr.Expr // with changes: upsert, the rows that delete their key; otherwise nil
	fields    []*node
	table     bool      // of a database, which the target's text describes wholly
	file      *fileDecl // nil: another connector
	encode    encodeDecl
	record    recordDecl
	bySlots   *node        // the setting delivered_by, if it is slots
	changes   *changesDecl // nil unless the sink takes changes; from then names their stream

	// declaration.connect sets these.
	target   connector.Sink // nil after a problem
	describe string         // the target's own description

	sqlTypes map[string]sqlfunc.Type // of the columns of its query, by name. Only SQL sets them.
}

func (b *declReader) sink(name string, n *node) *sinkDecl {
	s := &sinkDecl{name: name, at: n.keyAt}
	if f := n.get("from"); f != nil {
		s.from = f.list
	}
	for i, f := range s.from {
		if slices.ContainsFunc(s.from[:i], func(g *node) bool { return g.text == f.text }) {
			b.add(f.at, "", "%s is listed twice", f.text)
		}
	}
	if f := n.get("fields"); f != nil {
		s.fields = f.list
	}
	if by := n.get("delivered_by"); by.str() == "slots" {
		s.bySlots = by
	}
	s.connector, s.settings = n.operator()
	switch traitsOf(s.connector).rows {
	case asRecords:
		b.kafkaRecord(s)
	case asColumns:
		b.tableRows(s, n)
	case asFiles:
		b.fileRows(s, n)
	case asValues:
	}
	form := n.get("encode")
	if s.file == nil && (form.str() == "csv" || form.str() == "parquet") {
		b.add(form.at, "encode: json", "%s is only for file sinks", form.text)
	}
	if !s.table {
		s.encode = encodeOf(form)
		if k := s.settings.get("key"); k != nil && k.field.kind == kindExpr {
			s.key = &b.exprs(nil, "key", k)[0]
		}
	}
	if changes := n.get("changes"); changes != nil {
		b.readChanges(s, changes)
	}
	return s
}

// text says what the sink does, without what has no effect on its output.
func (s *sinkDecl) text() string {
	parts := []string{s.describe}
	switch {
	case s.file != nil:
		parts = append(parts, string(s.file.format.Form))
		if s.file.micros {
			parts = append(parts, "time_unit us")
		}
		if s.file.by != nil {
			parts = append(parts, fmt.Sprintf("by %s of %s", s.file.unit, s.file.by.text))
		}
	case !s.table:
		parts = append(parts, s.encode.text())
	}
	if s.key != nil {
		parts = append(parts, "key "+s.key.e.String())
	}
	if s.remove != nil {
		parts = append(parts, "removed if "+s.remove.e.String())
	}
	parts = append(parts, s.record.text()...)
	if len(s.fields) > 0 && !s.table {
		parts = append(parts, "fields "+strings.Join(textsOf(s.fields), ", "))
	}
	return strings.Join(parts, ", ") + ", from " + strings.Join(slices.Sorted(slices.Values(textsOf(s.from))), ", ")
}

// label names the sink in messages.
func (s *sinkDecl) label() string {
	if s.from == nil { // it takes dead letters
		return s.name
	}
	return "sink " + s.name
}

// connectSink constructs the connector of a sink from a table.
func connectSink[T connector.Sink](c *checker, t *connector.Table[T], s *sinkDecl) {
	target, ok := constructEntry(c, t, connectorUse{s.name, s.label(), s.at, s.settings})
	if !ok {
		return
	}
	if builtin, ok := any(target).(outputSetter); ok {
		builtin.SetOutput(s.output())
	}
	s.target, s.describe = target, target.Describe()
}

// output returns what a built-in connector needs to know about the sink beyond its own settings.
func (s *sinkDecl) output() sinkOutput {
	o := sinkOutput{
		keyless: s.key == nil && s.from != nil, // dead letters keep their keys
		routed:  s.record.topic != nil, deletes: s.remove != nil, upsert: s.deletes != nil, subject: s.encode.subject,
	}
	if s.table {
		o.documents = s.documents(textsOf(s.fields))
	}
	if s.file != nil {
		o.format = &s.file.format
	}
	return o
}

// removalKey lists the fields of the record that deletes a row; see sinkDecl.remove.
func (s *sinkDecl) removalKey() []string { return s.settings.get("key").texts() }

// newValidator returns a function that rejects an encoded row that the sink cannot store; nil if it stores any.
func (s *sinkDecl) newValidator() func(row []byte) error {
	if s.file == nil {
		return nil
	}
	return s.file.format.Fits()
}

// checkFields checks that the sink can write rows with these fields. It is called once for each path that leads to
// the sink; from names the path in messages.
func (s *sinkDecl) checkFields(r *reporter, fields []schemacodec.Field, from string) {
	s.fitsSchema(r, fields)
	if s.file != nil {
		s.fileColumns(r, fields, from)
	}
}

// tableRows makes a sink's columns its fields. entry is the sink's entry under `sinks`.
func (b *declReader) tableRows(s *sinkDecl, entry *node) {
	s.table = true
	for _, f := range []string{"encode", "fields"} {
		if v := entry.get(f); v != nil {
			b.add(v.keyAt, "leave it out", "%s cannot be used with a table; its columns setting selects what is written", f)
		}
	}
	if f := s.settings.get("columns"); f != nil {
		s.fields = f.list
	}
	if r := s.settings.get("delete_if"); r != nil {
		s.remove = &b.exprs(nil, "delete_if", r)[0]
		if !s.settings.has("key") {
			b.add(r.keyAt, "key: id", "delete_if needs a key to find the row to delete")
		}
	}
}

// names lists the fields that a sink names.
func (s *sinkDecl) names() []string {
	var all []string
	for _, x := range []*exprDecl{s.key, s.remove} {
		if x != nil {
			all = append(all, x.e.Fields()...)
		}
	}
	for _, f := range s.fields {
		all = append(all, f.text)
	}
	return all
}
