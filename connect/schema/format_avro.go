package schema

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/internal/columnar"
)

// Avro is the format of a schema in JSON, which go:embed takes from a file. Without a registry it is what records were written by; with one
// they are read as it, by Avro's rules: fields meet by name or alias, and those newer than a record are their defaults.
//
// T is a struct as github.com/twmb/avro maps it: fields by the tag `avro:"name"`, a pointer for what may be null, time.Time for timestamps,
// *big.Rat for decimals. To be read it needs only the fields that are wanted; one that the schema lacks stays zero.
func Avro[T any](text string) Format[T] {
	s, err := columnar.ParseAvro(text)
	if err != nil {
		return Format[T]{err: fmt.Errorf("no schema of Avro that can be used: %w", err)}
	}
	return newFormat[T](&avroForm[T]{schema: s, text: text}, "avro", s.String())
}

type avroForm[T any] struct {
	schema *columnar.AvroSchema
	text   string
	known  sync.Map // resolved by writerID
}

type writerID struct {
	registry *Registry
	id       int
}

// resolved reads the records of one id, or says why none can be read.
type resolved struct {
	schema *avro.Schema
	err    error
}

func decodeAvro[T any](s *avro.Schema, b []byte, into *T) error {
	var zero T
	*into = zero // the library would fill the maps and slices of an earlier value
	rest, err := s.Decode(b, into, avro.SkipUnknown())
	if err == nil && len(rest) > 0 {
		return fmt.Errorf("%d bytes follow the record", len(rest))
	}
	return err
}

func (a *avroForm[T]) decode(b []byte, into *T) error { return decodeAvro(a.schema.Parsed(), b, into) }

func (a *avroForm[T]) decodeOf(r *Registry, id int, b []byte, into *T) error {
	kept, _ := a.known.Load(writerID{r, id})
	known, ok := kept.(resolved)
	if !ok {
		if known.schema, known.err = a.resolve(r, id); Lasts(known.err) {
			a.known.Store(writerID{r, id}, known)
		}
	}
	if known.err != nil {
		return known.err
	}
	return decodeAvro(known.schema, b, into)
}

func (a *avroForm[T]) resolve(r *Registry, id int) (*avro.Schema, error) {
	ctx, cancel := context.WithTimeout(context.Background(), AskTimeout)
	defer cancel()
	writer, err := r.Avro(ctx, id)
	if err != nil {
		return nil, err
	}
	s, err := avro.Resolve(writer.Parsed(), a.schema.Parsed())
	if err != nil {
		return nil, fmt.Errorf("schema %d can't be read as the pipeline's: %w", id, err)
	}
	return s, nil
}

func (a *avroForm[T]) encode(dst []byte, v T) ([]byte, error) {
	b, err := a.schema.Parsed().AppendEncode(dst, &v)
	if err != nil {
		return nil, err
	}
	if b == nil {
		return []byte{}, nil // a record of no bytes isn't null
	}
	a.schema.SortMaps(b[len(dst):])
	return b, nil
}

func (a *avroForm[T]) subject(r *Registry, name string, register bool) (*Subject, error) {
	return r.AvroSubject(name, a.text, register), nil
}
