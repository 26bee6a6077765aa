// Package schemadecode decodes Avro and Protobuf records into columns, by the schema in a file, in a registry or in the
// header of a container file. It is separate from package vecop so that the column operators do not depend on the
// registry's client.
package schemadecode

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/plan"
)

// Schemas says where the schemas of records come from.
type Schemas struct {
	Protobuf  bool                      // otherwise Avro
	Avro      *schemacodec.AvroSchema   // from a file, or nil
	Proto     *schemacodec.ProtoMessage // from a file, or nil
	Registry  *schema.Registry          // nil if records have no schema ID
	Container bool                      // the header of each chunk is the Avro schema of its records
}

// decoder implements catalog.Decoder.
type decoder struct {
	schemas Schemas
	fields  []catalog.Target
	mem     *vec.Arena
	current schemaReader                 // the reader to use without a registry
	omitted map[string]string            // that of the last record with a schema ID
	members []string                     // likewise
	readers schemaid.Cache[schemaReader] // the readers to use with a registry
	lacking map[string]string            // the fields that the current file does not have
}

// schemaReader decodes the records of one writer schema.
type schemaReader struct {
	rows rowReader
	err  error // why no such record can be decoded, or nil
	// omitted has the fields that such a record does not have, even after it is resolved to the pipeline's schema.
	omitted map[string]string
	members []string // the names of its own fields
	bare    bool     // see schemacodec.AvroSchema.IsBare
}

// NewDecoder returns a decoder of the given fields for one task.
func (s Schemas) NewDecoder(fields []catalog.Target, mem *vec.Arena) catalog.Decoder {
	d := &decoder{schemas: s, fields: fields, mem: mem}
	switch {
	case s.Proto != nil:
		d.current = d.proto(s.Proto)
	case s.Avro != nil:
		d.current = d.avro(s.Avro)
	default:
		d.current.err = errors.New("the record has no schema")
	}
	return d
}

func (d *decoder) avro(writer *schemacodec.AvroSchema) schemaReader {
	readAs := cmp.Or(d.schemas.Avro, writer)
	targets := targetsOf(d.fields, readAs.Meaning)
	r, err := schemacodec.NewAvroReader(writer, d.schemas.Avro, targets, d.mem, decode.SetValue)
	return schemaReader{
		rows: withZones(r, d.fields, readAs.Meaning), err: err, omitted: readAs.Missing(d.names()), members: readAs.Members(),
		bare: writer.IsBare(),
	}
}

func (d *decoder) proto(m *schemacodec.ProtoMessage) schemaReader {
	r := schemacodec.NewProtoReader(m, targetsOf(d.fields, m.Meaning), d.mem, decode.SetValue)
	return schemaReader{rows: withZones(r, d.fields, m.Meaning), omitted: m.Missing(d.names()), members: m.Members()}
}

func (d *decoder) Header(header []string) error {
	if !d.schemas.Container || len(header) != 1 {
		return nil
	}
	writer, err := schemacodec.ParseAvroWriter(header[0])
	if err == nil {
		d.current = d.avro(writer)
		d.lacking = writer.Missing(d.names())
		err = d.current.err
	}
	if err != nil {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode",
			fmt.Errorf("the file's schema cannot be read as the pipeline's: %w", err),
			"make the pipeline's schema compatible with it, or remove the setting schema")
	}
	return nil
}

func (d *decoder) names() (all []string) {
	for _, f := range d.fields {
		all = append(all, f.Name)
	}
	return all
}

// Lacks reports whether the schema of the current file does not have a field. See decode.PartitionColumns.
func (d *decoder) Lacks(field string) bool {
	_, lacks := d.lacking[field]
	return lacks
}

// Omits reports whether the schema of the last record does not have a field. See decode.Defaults.
func (d *decoder) Omits(field string) bool {
	omitted := d.current.omitted
	if d.schemas.Registry != nil {
		omitted = d.omitted
	}
	_, omits := omitted[field]
	return omits
}

// Members names the fields in the schema of the last record. See decode.LostFieldCheck.
func (d *decoder) Members() []string {
	if d.schemas.Registry != nil {
		return d.members
	}
	return d.current.members
}

func (d *decoder) Reset() {}

// SetLookups implements schemaid.Decoder.
func (d *decoder) SetLookups(l *schemaid.Lookups) { d.readers.SetLookups(l) }

func (d *decoder) Decode(r *batch.Record, i int) error {
	switch {
	case r.Value == nil:
		return decode.ErrNull
	case d.schemas.Registry != nil:
		return d.tagged(r, i)
	case d.current.err != nil:
		return d.current.err
	}
	err := d.current.rows.Read(r.Value, i)
	if err != nil && !d.schemas.Container && len(r.Value) > 5 && r.Value[0] == 0 && r.Value[1] == 0 {
		return batch.WithRemedy(err, "set registry next to schema if the records start with a schema ID, as this one may")
	}
	return err
}

// tagged decodes a record that has a schema ID.
func (d *decoder) tagged(r *batch.Record, i int) error {
	tag, data, err := schemaid.Split(r, d.schemas.Protobuf)
	if err != nil {
		return err
	}
	known := d.readers.Get(r, tag, d.readerOf)
	if known.err != nil {
		return known.err
	}
	d.omitted = known.omitted
	d.members = known.members
	if known.bare {
		data = schemacodec.AppendWithLength(d.mem.Alloc(len(data) + binary.MaxVarintLen64)[:0], data)
	}
	return known.rows.Read(data, i)
}

// readerOf returns the reader of the records with a tag, and whether it can be kept.
func (d *decoder) readerOf(ctx context.Context, tag []byte) (_ schemaReader, lasts bool) {
	registry := schemacodec.LookupsOf(d.schemas.Registry)
	switch {
	case d.schemas.Proto != nil:
		lasts, err := registry.Expect(ctx, tag, d.schemas.Proto)
		return schemaReader{rows: d.current.rows, err: err, omitted: d.current.omitted, members: d.current.members}, lasts
	case d.schemas.Protobuf:
		m, err := registry.MessageOf(ctx, tag)
		if err != nil {
			return schemaReader{err: err}, schemacodec.Lasts(err)
		}
		return d.proto(m), true
	}
	writer, err := registry.AvroOf(ctx, tag)
	if err != nil {
		return schemaReader{err: err}, schemacodec.Lasts(err)
	}
	r := d.avro(writer)
	if r.err != nil {
		id, _ := schemaid.ParseTag(tag)
		r.err = fmt.Errorf("schema %s cannot be read as the pipeline's: %w", id, r.err)
	}
	return r, true
}

// described is a schema of Avro or Protobuf.
type described interface {
	Missing(paths []string) map[string]string
	Spelled(path string) string
	Meaning(path string) schemacodec.Meaning
}

// schemaOf returns the schema by which the records with a header are read, or nil if it is unknown. The header is a
// file's, or else a result of schemaid.Header.
func (s Schemas) schemaOf(header []string) (found described) {
	var err error
	switch {
	case s.Avro != nil:
		return s.Avro
	case s.Proto != nil:
		return s.Proto
	case s.Container && len(header) == 1:
		found, err = schemacodec.ParseAvroWriter(header[0])
	case s.Registry == nil || header == nil:
	case s.Protobuf:
		found, err = schemacodec.LookupsOf(s.Registry).MessageOf(schemaid.ParseHeader(header))
	default:
		found, err = schemacodec.LookupsOf(s.Registry).AvroOf(schemaid.ParseHeader(header))
	}
	if err != nil {
		return nil
	}
	return found
}

// Missing implements plan.Fields.Missing.
func (s Schemas) Missing(header, paths []string) map[string]string {
	if found := s.schemaOf(header); found != nil {
		return found.Missing(paths)
	}
	return nil
}

// InSchema implements plan.Fields.InSchema.
func (s Schemas) InSchema(header []string, path string) plan.SchemaField {
	found := s.schemaOf(header)
	if found == nil {
		return plan.SchemaField{}
	}
	m := found.Meaning(path)
	return plan.SchemaField{Path: found.Spelled(path), IsLocalTime: schemacodec.IsLocalTime(m), IsInstant: schemacodec.IsInstant(m)}
}
