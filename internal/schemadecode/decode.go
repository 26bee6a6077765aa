// Package schemadecode decodes Avro and Protobuf records into columns, by the schema in a file or by the schemas in a
// registry. It is separate from package vecop so that the column operators do not depend on the registry's client.
package schemadecode

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/columnar"
	"github.com/tridentd/tridentd/internal/dataflow"
	"github.com/tridentd/tridentd/internal/vec"
	"github.com/tridentd/tridentd/internal/vecop"
)

// Schemas says where the schemas of records come from: a file, a registry or both.
type Schemas struct {
	Protobuf bool                   // otherwise Avro
	Avro     *columnar.AvroSchema   // from a file, or nil
	Proto    *columnar.ProtoMessage // from a file, or nil
	Registry *schema.Registry       // nil if records do not start with a schema ID
}

// decoder implements dataflow.Decoder.
type decoder struct {
	schemas Schemas
	targets []columnar.Target
	mem     *vec.Arena
	plain   rowReader               // by the schema of the file; nil if the registry decides
	readers map[string]schemaReader // by the record's prefix: schema ID and message index
}

// rowReader fills row i of its columns from a record.
type rowReader interface{ Read(b []byte, i int) error }

// schemaReader decodes the records that have one prefix.
type schemaReader struct {
	read rowReader
	err  error // why no such record can be decoded, or nil
}

// NewDecoder returns a decoder of the given fields for one task.
func (d Schemas) NewDecoder(fields []dataflow.Target, mem *vec.Arena) dataflow.Decoder {
	s := &decoder{schemas: d, mem: mem, readers: map[string]schemaReader{}}
	for _, f := range fields {
		s.targets = append(s.targets, columnar.Target{Name: f.Name, Col: f.Column})
	}
	switch {
	case d.Proto != nil:
		s.plain = columnar.NewProtoReader(d.Proto, s.targets, vecop.SetText)
	case d.Registry == nil:
		r, err := columnar.NewAvroReader(d.Avro, nil, s.targets, mem, vecop.SetText)
		if err != nil {
			panic("schemadecode: a schema cannot read its own records: " + err.Error())
		}
		s.plain = r
	}
	return s
}

func (s *decoder) Header([]string) error { return nil }

func (s *decoder) Reset() {}

func (s *decoder) Decode(r *batch.Record, i int) error {
	if r.Value == nil {
		return vecop.ErrNull
	}
	if s.schemas.Registry == nil {
		return s.plain.Read(r.Value, i)
	}
	id, rest, err := schema.Split(r.Value)
	if err != nil {
		return err
	}
	var index []int
	if s.schemas.Protobuf {
		if index, rest, err = schema.SplitIndex(rest); err != nil {
			return err
		}
		if s.plain != nil {
			return s.plain.Read(rest, i)
		}
	}
	head := r.Value[:len(r.Value)-len(rest)]
	known, ok := s.readers[string(head)]
	if !ok {
		if known.read, known.err = s.reader(id, index); !schema.Lasts(known.err) {
			return known.err
		}
		s.readers[string(head)] = known
	}
	if known.err != nil {
		return known.err
	}
	return known.read.Read(rest, i)
}

func (s *decoder) reader(id int, index []int) (rowReader, error) {
	ctx, cancel := context.WithTimeout(context.Background(), schema.AskTimeout)
	defer cancel()
	if !s.schemas.Protobuf {
		writer, err := s.schemas.Registry.Avro(ctx, id)
		if err != nil {
			return nil, err
		}
		r, err := columnar.NewAvroReader(writer, s.schemas.Avro, s.targets, s.mem, vecop.SetText)
		if err != nil {
			return nil, fmt.Errorf("schema %d can't be read as the one of the file: %w", id, err)
		}
		return r, nil
	}
	file, err := s.schemas.Registry.Proto(ctx, id)
	if err != nil {
		return nil, err
	}
	m, err := file.At(index)
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", id, err)
	}
	return columnar.NewProtoReader(m, s.targets, vecop.SetText), nil
}
