package schema

import (
	"context"
	"fmt"
	"reflect"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Avro returns the format for an Avro schema, whose text is JSON. Without a registry, the records must have been
// written with this schema. With a registry, or in a container file, each record's own schema is resolved to this one:
// fields match by name or alias, and those that a record lacks take their defaults.
//
// T is mapped by github.com/twmb/avro: fields by the tag `avro:"name"`, a pointer for a nullable type, time.Time for
// timestamps and *big.Rat for decimals. For decoding, T needs only the wanted fields; one that the schema lacks stays
// zero.
func Avro[T any](text string) Format[T] {
	s, err := schemacodec.ParseAvro(text)
	if err != nil {
		return Format[T]{err: fmt.Errorf("invalid Avro schema: %w", err)}
	}
	return Format[T]{
		form: &avroForm[T]{schema: s, text: safetext.Decode(text)},
		text: plantext.Avro(describeSchema[T](s.String())),
	}
}

type avroForm[T any] struct {
	schema *schemacodec.AvroSchema
	text   string
}

func (*avroForm[T]) indexed() bool { return false }

func (a *avroForm[T]) reader(header []string) (read[T], error) {
	if len(header) != 1 {
		return a.resolve(a.schema)
	}
	writer, err := schemacodec.ParseAvroWriter(header[0])
	if err != nil {
		return nil, err
	}
	return a.resolve(writer)
}

func (a *avroForm[T]) readerOf(ctx context.Context, r *Registry, tag []byte) (_ reader[T], lasts bool) {
	writer, err := lookups{r}.AvroOf(ctx, tag)
	if err != nil {
		return reader[T]{err: err}, schemacodec.Lasts(err)
	}
	decode, err := a.resolve(writer)
	if err != nil {
		id, _ := schemaid.ParseTag(tag)
		err = fmt.Errorf("schema %s cannot be read as the pipeline's: %w", id, err)
	}
	if writer.IsBare() {
		bare := func(b []byte, into *T) error { return decode(schemacodec.AppendWithLength(nil, b), into) }
		return reader[T]{bare, err}, true
	}
	return reader[T]{decode, err}, true
}

func (a *avroForm[T]) resolve(writer *schemacodec.AvroSchema) (read[T], error) {
	if err := schemacodec.CheckGoNames(a.schema, reflect.TypeFor[T]()); err != nil {
		return nil, err
	}
	r, err := schemacodec.ResolveAvroInto(writer, a.schema, reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	opts := []avro.Opt{avro.SkipUnknown()}
	return func(b []byte, into *T) error {
		*into = *new(T) // the library would add to the maps of an earlier value
		return r.Decode(b, into, opts...)
	}, nil
}

func (a *avroForm[T]) encode(dst []byte, v T) ([]byte, error) {
	b, err := a.schema.Parsed().AppendEncode(dst, &v)
	if err != nil {
		return nil, err
	}
	if b == nil {
		return []byte{}, nil // a record without bytes is not null
	}
	a.schema.SortMaps(b[len(dst):])
	return b, nil
}

func (a *avroForm[T]) encodeAfterID(dst []byte, v T) ([]byte, error) {
	b, err := a.encode(dst, v)
	if err != nil || !a.schema.IsBare() {
		return b, err
	}
	return schemacodec.CutLength(b, len(dst)), nil
}

func (a *avroForm[T]) subject(r *Registry, name string, register bool) (*Subject, error) {
	return r.AvroSubject(name, a.text, register), nil
}
