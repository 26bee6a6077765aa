// Package debeziumavro reads the Debezium events of an Avro converter that uses a Confluent-compatible schema registry.
package debeziumavro

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// reader implements debezium.Reader.
type reader struct {
	registry    *schema.Registry
	columns     []debezium.Column
	mem         *vec.Arena
	events, key layout
	documents   layout         // the layout of events from MongoDB
	jsonKeys    *debezium.JSON // keys often have another converter than values
}

// layout reads the records of one kind into columns with a single row.
type layout struct {
	targets []schemacodec.Target
	schemas schemaid.Cache[writerSchema]
}

type writerSchema struct {
	rows  *schemacodec.AvroReader
	into  *layout
	types []debezium.Type
	err   error // set if records with this schema cannot be read
}

func newLayout(paths []string) layout {
	var l layout
	for _, path := range paths {
		c := new(vec.Column)
		c.Reset(vec.Type{Kind: vec.Any}, 1)
		l.targets = append(l.targets, schemacodec.Target{Name: path, Col: c})
	}
	return l
}

// header is the number of field paths that precede those of the old and new rows: op, and then the fields of source.
const header = 1 + len(debezium.SourceFields)

// NewReader returns a constructor of readers that use a registry.
func NewReader(registry *schema.Registry) debezium.NewReader {
	return func(columns []debezium.Column, mem *vec.Arena) debezium.Reader {
		wanted := debezium.Names(columns)
		paths := []string{"op"}
		for _, name := range debezium.SourceFields {
			paths = append(paths, "source."+name)
		}
		documents := newLayout(append(slices.Clone(paths), "before", "after", "updateDescription"))
		for _, name := range wanted {
			paths = append(paths, "before."+name, "after."+name)
		}
		return &reader{registry, columns, mem, newLayout(paths), newLayout(wanted), documents, debezium.NewJSON(columns, mem)}
	}
}

// SetLookups implements schemaid.Decoder.
func (r *reader) SetLookups(l *schemaid.Lookups) {
	r.events.schemas.SetLookups(l)
	r.key.schemas.SetLookups(l)
}

func (r *reader) ReadEvent(rec *batch.Record, p *debezium.Parts) error {
	l, err := r.read(rec, &r.events, p)
	if err != nil {
		return err
	}
	p.Op = l.value(0)
	for i := range p.Source {
		p.Source[i] = l.value(1 + i)
	}
	if l == &r.documents {
		p.Document = &debezium.Document{Before: l.value(header), After: l.value(header + 1), Update: l.value(header + 2)}
		return nil
	}
	for i := range r.columns {
		p.Before[i], p.After[i] = l.value(header+2*i), l.value(header+2*i+1)
	}
	return nil
}

func (r *reader) ReadKey(rec *batch.Record, p *debezium.Parts) error {
	if bytes.HasPrefix(rec.Value, []byte("{")) && r.jsonKeys.ReadKey(rec, p) == nil {
		return nil
	}
	if _, err := r.read(rec, &r.key, p); err != nil {
		return err
	}
	for i := range r.columns {
		p.Before[i] = r.key.value(i)
	}
	return nil
}

func (l *layout) value(target int) value.Value { return l.targets[target].Col.Value(0) }

// read sets p.Types and returns the layout whose columns it has filled: l, or r.documents for an event from MongoDB.
func (r *reader) read(rec *batch.Record, l *layout, p *debezium.Parts) (*layout, error) {
	tag, data, err := schemaid.Split(rec, false)
	if err != nil {
		return nil, err
	}
	w := l.schemas.Get(rec, tag, func(ctx context.Context, tag []byte) (_ writerSchema, lasts bool) {
		s, err := schemacodec.LookupsOf(r.registry).AvroOf(ctx, tag)
		if err != nil {
			return writerSchema{err: err}, schemacodec.Lasts(err)
		}
		return r.compile(s, l), true
	})
	if w.err != nil {
		return nil, w.err
	}
	for _, t := range w.into.targets {
		t.Col.Reset(vec.Type{Kind: vec.Any}, 1)
	}
	p.Types = w.types
	return w.into, w.rows.Read(data, 0)
}

func (r *reader) compile(s *schemacodec.AvroSchema, l *layout) (w writerSchema) {
	row := nonNull(s.Parsed().Root())
	w.into = l
	if l == &r.events && field(row, "after").Type == "string" {
		w.into = &r.documents
	}
	if w.rows, w.err = schemacodec.NewAvroReader(s, nil, w.into.targets, r.mem, (*vec.Column).SetValue); w.err != nil {
		return w
	}
	if l == &r.events {
		row = rowIn(row)
	}
	w.types = make([]debezium.Type, len(r.columns))
	inSchema := fieldNames(row)
	wanted := debezium.Names(r.columns)
	for i, c := range r.columns {
		name, err := names.Match(c.Name, inSchema, wanted)
		if err != nil {
			return writerSchema{err: err}
		}
		column := field(row, name)
		if w.types[i], err = typeOf(column); err != nil {
			return writerSchema{err: fmt.Errorf("field %s: %w", c.Name, err)}
		}
		w.types[i].Default, w.types[i].Absent = column.Props["connect.default"], column.Type == ""
	}
	return w
}

// rowIn returns the type of an event's rows. One image defines it, and the other refers to it.
func rowIn(envelope *avro.SchemaNode) *avro.SchemaNode {
	if row := field(envelope, "before"); len(row.Fields) > 0 {
		return row
	}
	return field(envelope, "after")
}

// field returns the type of a record's field without its null branch; an empty type if there is no such field.
func field(record *avro.SchemaNode, name string) *avro.SchemaNode {
	for i := range record.Fields {
		if f := &record.Fields[i]; f.Name == name {
			return nonNull(&f.Type)
		}
	}
	return new(avro.SchemaNode)
}

func fieldNames(record *avro.SchemaNode) []string {
	all := make([]string, len(record.Fields))
	for i := range record.Fields {
		all[i] = record.Fields[i].Name
	}
	return all
}

func nonNull(n *avro.SchemaNode) *avro.SchemaNode {
	for i := range n.Branches {
		if n.Branches[i].Type != "null" {
			return &n.Branches[i]
		}
	}
	return n
}

// typeOf reads the Kafka Connect schema that the converter has stored in the attributes of a type.
func typeOf(n *avro.SchemaNode) (debezium.Type, error) {
	if n.Items != nil {
		elem, err := typeOf(nonNull(n.Items))
		return debezium.ArrayOf(elem), err
	}
	name, _ := n.Props["connect.name"].(string)
	parameters, _ := n.Props["connect.parameters"].(map[string]any)
	scale, _ := parameters["scale"].(string)
	return debezium.TypeOf(n.Type, name, scale)
}

// Inspect returns the Inspector of the events that use a registry. A header is the ID of an event's schema.
func Inspect(registry *schema.Registry, flattened bool) debezium.Inspector {
	missing := func(header, columns []string) map[string]string {
		s, err := schemacodec.LookupsOf(registry).AvroOf(schemaid.ParseHeader(header))
		if err != nil {
			return nil
		}
		row := nonNull(s.Parsed().Root())
		if !flattened {
			row = rowIn(row)
		}
		if len(row.Fields) == 0 { // the schema does not describe the documents of MongoDB
			return map[string]string{}
		}
		return debezium.MissingAmong(fieldNames(row), columns)
	}
	return debezium.Inspector{Header: schemaid.Header(false), Missing: missing}
}
