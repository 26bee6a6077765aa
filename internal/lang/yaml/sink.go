package yaml

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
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
	bySlots   *node // the setting delivered_by, if it is slots

	sqlTypes map[string]sqlfunc.Type // of the columns of its query, by name; nil in YAML
}

func (b *modeler) sink(name string, n *node) *sinkDecl {
	s := &sinkDecl{name: name, at: n.keyAt, sqlTypes: b.m.sql.sinkTypes(name)}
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
	if rows := builtinTraits[s.connector].rows; rows != nil {
		rows(b, s, n)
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
		b.changesStream(s, changes)
	}
	return s
}

// text says what the sink does, without what has no effect on its output.
func (s *sinkDecl) text(target string) string {
	parts := []string{target}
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
		parts = append(parts, "fields "+strings.Join((&node{list: s.fields}).texts(), ", "))
	}
	return strings.Join(parts, ", ") + ", from " + strings.Join(slices.Sorted(slices.Values((&node{list: s.from}).texts())), ", ")
}

func (s *sinkDecl) label() string {
	if s.from == nil { // it takes dead letters
		return s.name
	}
	return "sink " + s.name
}

// targetDecl is the connector of a sink or of the dead letters.
type targetDecl struct {
	sink     connector.Sink
	describe string
}

// encodingSink is a built-in sink that depends on the settings encode or changes, which are not among its own.
type encodingSink interface{ setEncoding(s *sinkDecl) }

// targetOf constructs the connector of a sink from a table.
func targetOf[T connector.Sink](c *checker, t *connector.Table[T], s *sinkDecl) targetDecl {
	target, ok := constructEntry(c, t, connectorUse{s.name, s.label(), s.at, s.settings})
	if !ok {
		return targetDecl{}
	}
	if e, ok := any(target).(encodingSink); ok {
		e.setEncoding(s)
	}
	return targetDecl{sink: target, describe: target.Describe()}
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

// planSinks returns the sinks of a plan, that of dead letters among them, sorted by name.
func (p *Pipeline) planSinks() []*catalog.Sink {
	var all []*catalog.Sink
	for i, s := range p.m.sinks {
		out := &catalog.Sink{Connector: p.planSink(s.name, s.text(p.c.targets[i].describe), p.c.targets[i].sink), NewValidator: s.newValidator}
		if out.Connector.KeepsEmpty = s.encode.plain(); s.encode.schema != nil {
			out.NewWriter = func(fields []types.Field, columns []*vec.Column) catalog.RowWriter {
				return s.encode.writer(codecFields(fields), columns)
			}
		}
		out.Convert, out.Connector.BySlots = s.convert, s.bySlots != nil
		if s.file != nil {
			out.Folder = func(at time.Time) string { return filesink.Folder(at, s.file.unit) }
		}
		all = append(all, out)
	}
	if p.m.dead != nil {
		all = append(all, &catalog.Sink{Connector: p.planSink(plan.DeadLettersSink, p.c.dead.describe+", dead letters", p.c.dead.sink)})
	}
	slices.SortFunc(all, func(a, b *catalog.Sink) int { return strings.Compare(a.Connector.Name, b.Connector.Name) })
	return all
}

// planSink wires a connector and the optional methods that it has.
func (p *Pipeline) planSink(name, describe string, target connector.Sink) plan.Sink {
	out := plan.Sink{Name: name, Describe: describe, Check: p.checkOf(target)}
	open := func(name string, env plan.Env) (sink.Sink, error) { return target.Open(p.name, name, p.inDir(env)) }
	out.Open = func(env plan.Env) (sink.Sink, error) { return open(name, env) }
	if name != plan.DeadLettersSink {
		_ = out.Divide(target, open) // checkDelivery has reported the error if it matters
	}
	if t, ok := target.(interface{ AtLeastOnce() bool }); ok {
		out.AtLeastOnce = t.AtLeastOnce()
	}
	if t, ok := target.(interface {
		Transactions(pipeline, name string) (sink.Transactions, error)
	}); ok {
		out.Transactions = func() (sink.Transactions, error) { return t.Transactions(p.name, name) }
	}
	return out
}
