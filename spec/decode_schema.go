package spec

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/columnar"
	"github.com/tridentd/tridentd/internal/vec"
)

// schemaDecoder reads the fields in use of Avro or Protobuf records.
type schemaDecoder struct {
	decl    *schemaDecl
	targets []columnar.Target
	mem     *vec.Arena
	plain   rowReader               // of records without ids
	readers map[string]schemaReader // by what stands before the record
}

// rowReader fills row i of its columns from a record.
type rowReader interface{ Read(b []byte, i int) error }

// schemaReader is what is known of records that begin in one way.
type schemaReader struct {
	read rowReader
	err  error // nil, or why none of them can be read
}

func newSchemaDecoder(d *schemaDecl, fields []target, mem *vec.Arena) *schemaDecoder {
	s := &schemaDecoder{decl: d, mem: mem, readers: map[string]schemaReader{}}
	for _, f := range fields {
		s.targets = append(s.targets, columnar.Target{Name: f.name, Col: f.col})
	}
	switch {
	case d.proto != nil:
		s.plain = columnar.NewProtoReader(d.proto, s.targets, setText)
	case d.registry == nil:
		r, err := columnar.NewAvroReader(d.avro, nil, s.targets, mem, setText)
		if err != nil {
			panic("spec: a schema can't be read by itself: " + err.Error())
		}
		s.plain = r
	}
	return s
}

func (s *schemaDecoder) header([]string) error { return nil }

func (s *schemaDecoder) reset() {}

func (s *schemaDecoder) decode(r *batch.Record, i int) error {
	if r.Value == nil {
		return errNull
	}
	if s.decl.registry == nil {
		return s.plain.Read(r.Value, i)
	}
	id, rest, err := schema.Split(r.Value)
	if err != nil {
		return err
	}
	var index []int
	if s.decl.format == "protobuf" {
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

func (s *schemaDecoder) reader(id int, index []int) (rowReader, error) {
	ctx, cancel := context.WithTimeout(context.Background(), schema.AskTimeout)
	defer cancel()
	if s.decl.format == "avro" {
		writer, err := s.decl.registry.Avro(ctx, id)
		if err != nil {
			return nil, err
		}
		r, err := columnar.NewAvroReader(writer, s.decl.avro, s.targets, s.mem, setText)
		if err != nil {
			return nil, fmt.Errorf("schema %d can't be read as the one of the file: %w", id, err)
		}
		return r, nil
	}
	file, err := s.decl.registry.Proto(ctx, id)
	if err != nil {
		return nil, err
	}
	m, err := file.At(index)
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", id, err)
	}
	return columnar.NewProtoReader(m, s.targets, setText), nil
}
