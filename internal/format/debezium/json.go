package debezium

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// JSON is the Reader for Kafka Connect's JsonConverter, with or without schemas.
type JSON struct {
	columns []Column
	mem     *vec.Arena
	values  jsonvalue.Decoder
	omitted []int // the memory of Parts.Omitted

	envelope, event, source, row object
	// The schemas of the last event and of the last key, which the next ones most likely have too.
	ofEvent, ofKey knownSchema
}

// object finds the wanted members of a JSON object.
type object struct {
	scanner *jsonscan.Scanner
	found   []jsonscan.Field
}

func newObject(names ...string) object {
	return object{jsonscan.New(names), make([]jsonscan.Field, len(names))}
}

func (o *object) scan(doc []byte) ([]jsonscan.Field, error) {
	return o.found, o.scanner.Scan(doc, o.found)
}

// knownSchema is a schema that has been parsed.
type knownSchema struct {
	prefix []byte // the envelope up to the payload, as the converter writes it
	types  []Type
}

// ReadJSON is the NewReader of JSON.
func ReadJSON(columns []Column, mem *vec.Arena) Reader { return NewJSON(columns, mem) }

// NewJSON returns a reader of the given columns.
func NewJSON(columns []Column, mem *vec.Arena) *JSON {
	return &JSON{
		columns: columns, mem: mem, envelope: newObject("schema", "payload"),
		row:    object{jsonscan.NewExactFirst(Names(columns)), make([]jsonscan.Field, len(columns))},
		event:  newObject("op", "before", "after", "source", "updateDescription"),
		source: newObject(SourceFields[:]...),
	}
}

// ReadEvent implements Reader.
func (j *JSON) ReadEvent(r *batch.Record, p *Parts) error {
	doc, err := j.unwrap(r.Value, &j.ofEvent, p)
	if err != nil || p.Null {
		return err
	}
	found, err := j.event.scan(doc)
	if err != nil {
		return err
	}
	op := &found[0]
	before := &found[1]
	after := &found[2]
	source := &found[3]
	if p.Op, err = j.values.Field(op, j.mem); err != nil {
		return err
	}
	if source.Kind == jsonscan.Object {
		if err := j.readSource(source.Raw, p); err != nil {
			return fmt.Errorf("source: %w", err)
		}
	}
	if before.Kind == jsonscan.Object {
		p.OldJSON = before.Raw
		if err := j.readRow(before.Raw, p, p.Before); err != nil {
			return fmt.Errorf("before: %w", err)
		}
	}
	if after.Kind == jsonscan.Object {
		return j.readRow(after.Raw, p, p.After)
	}
	if before.Kind == jsonscan.String || after.Kind == jsonscan.String || p.Source.text(srcConnector) == "mongodb" {
		return j.readDocument(before, after, &found[4], p)
	}
	if p.operation().Sets() {
		return errors.New("the event's after is not an object")
	}
	return nil
}

func (j *JSON) readDocument(before, after, update *jsonscan.Field, p *Parts) error {
	var d Document
	var errs [3]error
	d.Before, errs[0] = j.values.Field(before, j.mem)
	d.After, errs[1] = j.values.Field(after, j.mem)
	if d.After.IsNull() {
		d.Update, errs[2] = j.values.Field(update, j.mem)
	}
	p.Document = &d
	return errors.Join(errs[:]...)
}

func (j *JSON) readSource(doc []byte, p *Parts) error {
	found, err := j.source.scan(doc)
	for i := 0; i < len(found) && err == nil; i++ {
		if found[i].Kind == jsonscan.String {
			p.Source[i], err = j.values.Field(&found[i], j.mem)
		} else {
			p.Source[i] = integer(&found[i])
		}
	}
	return err
}

// ReadKey implements Reader.
func (j *JSON) ReadKey(r *batch.Record, p *Parts) error {
	doc, err := j.unwrap(r.Value, &j.ofKey, p)
	if err != nil || p.Null {
		return err
	}
	return j.readRow(doc, p, p.Before)
}

// unwrap returns the payload of a document and sets p.Types and p.Null. A document without a schema is its own payload.
func (j *JSON) unwrap(doc []byte, known *knownSchema, p *Parts) ([]byte, error) {
	doc, _ = schemaid.Trim(doc)
	if rest, ok := bytes.CutPrefix(doc, known.prefix); ok && known.prefix != nil && bytes.HasSuffix(rest, []byte("}}")) {
		if payload := rest[:len(rest)-1]; isObject(payload) {
			p.Types = known.types
			return payload, nil
		}
	}
	found, err := j.envelope.scan(doc)
	if err != nil {
		return nil, err
	}
	schema, payload := found[0], found[1]
	if schema.Kind != jsonscan.Object && schema.Kind != jsonscan.Null ||
		payload.Kind != jsonscan.Object && payload.Kind != jsonscan.Null {
		return doc, nil
	}
	p.Null = payload.Kind == jsonscan.Null
	if p.Null || schema.Kind == jsonscan.Null {
		return payload.Raw, nil
	}
	prefix := slices.Concat([]byte(`{"schema":`), schema.Raw, []byte(`,"payload":`))
	if !bytes.Equal(prefix, known.prefix) {
		types, err := j.typesIn(schema.Raw, known == &j.ofEvent)
		if err != nil {
			return nil, err
		}
		*known = knownSchema{prefix, types}
	}
	p.Types = known.types
	return payload.Raw, nil
}

// hasOneValue reports whether exactly one member of a valid object is not null. It is false for nil.
func hasOneValue(object []byte) bool {
	n := 0
	if object != nil {
		jsonscan.Members(object, func(_, v jsonscan.Field) bool {
			if v.Kind != jsonscan.Null {
				n++
			}
			return n < 2
		})
	}
	return n == 1
}

func isObject(doc []byte) bool {
	f, err := jsonscan.Value(doc)
	return err == nil && f.Kind == jsonscan.Object
}

// ConnectSchema is a Kafka Connect schema as JsonConverter writes it.
type ConnectSchema struct {
	Type, Name, Field string
	Fields            []ConnectSchema
	Items             *ConnectSchema
	Parameters        struct {
		Scale     string
		Precision string `json:"connect.decimal.precision"`
	}
	Default any
}

// Member returns the schema of a struct's field, or an empty one if there is no such field.
func (s *ConnectSchema) Member(name string) *ConnectSchema {
	if i := slices.IndexFunc(s.Fields, func(f ConnectSchema) bool { return f.Field == name }); i >= 0 {
		return &s.Fields[i]
	}
	return new(ConnectSchema)
}

func (s *ConnectSchema) columnType() (Type, error) {
	if s.Items != nil {
		elem, err := s.Items.columnType()
		return ArrayOf(elem), err
	}
	return TypeOf(s.Type, s.Name, s.Parameters.Scale)
}

// typesIn returns the types of the wanted columns in the schema of an event or of a key.
func (j *JSON) typesIn(text []byte, event bool) (_ []Type, err error) {
	row := new(ConnectSchema)
	if err := json.Unmarshal(text, row); err != nil {
		return nil, fmt.Errorf("the event's schema is not one of Kafka Connect: %w", err)
	}
	if event {
		row = row.Member("after")
	}
	types := make([]Type, len(j.columns))
	var inSchema []string
	for i := range row.Fields {
		inSchema = append(inSchema, row.Fields[i].Field)
	}
	wanted := Names(j.columns)
	for i, c := range j.columns {
		name, err := names.Match(c.Name, inSchema, wanted)
		if err != nil {
			return nil, err
		}
		column := row.Member(name)
		if types[i], err = column.columnType(); err != nil {
			return nil, fmt.Errorf("field %s: %w", c.Name, err)
		}
		types[i].Default, types[i].Absent = column.Default, column.Field == ""
	}
	return types, nil
}

// readRow fills an image of p, and sets p.Omitted.
func (j *JSON) readRow(doc []byte, p *Parts, into []value.Value) error {
	found, err := j.row.scan(doc)
	if err != nil {
		return err
	}
	j.omitted = j.omitted[:0]
	for i := range found {
		if found[i].Kind == jsonscan.Missing {
			j.omitted = append(j.omitted, i)
		}
		if into[i], err = j.column(&found[i], p.Types, i); err != nil {
			return fmt.Errorf("field %s: %w", j.columns[i].Name, err)
		}
	}
	p.Omitted = j.omitted
	return nil
}

// column converts the value of column i.
func (j *JSON) column(f *jsonscan.Field, types []Type, i int) (value.Value, error) {
	c := &j.columns[i]
	j.values.Exact = c.Holds == Documents
	mayBeWhole := c.Kind == vec.Int && !c.Parses && f.Kind != jsonscan.Number // such as 1.0
	v, err := j.field(f, c.Kind == vec.Decimal || mayBeWhole || types != nil && types[i].element().form == asUnscaled)
	j.values.Exact = false
	return v, err
}

// field converts a value. Under decimal.format=numeric a decimal is a JSON number, which no float may round.
func (j *JSON) field(f *jsonscan.Field, exact bool) (value.Value, error) {
	if exact && (f.Kind == jsonscan.Float || f.Kind == jsonscan.Number) {
		d, err := decimal.ParseBytes(f.Raw)
		return value.DecimalOf(d), err
	}
	v, err := j.values.Field(f, j.mem)
	if exact && f.Kind == jsonscan.Array && err == nil {
		elems := v.List()[:0] // they are replaced in place
		jsonscan.Elements(f.Raw, func(elem jsonscan.Field) bool {
			var e value.Value
			e, err = j.field(&elem, true)
			elems = append(elems, e)
			return err == nil
		})
		v = value.ListOf(elems)
	}
	return v, err
}

// integer returns null for anything but an int64.
func integer(f *jsonscan.Field) value.Value {
	if n, ok := jsonscan.ParseInt(f.Raw); ok && f.Kind == jsonscan.Number {
		return value.IntOf(n)
	}
	return value.NullValue()
}
