package schema

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
)

// AskTimeout bounds a question for the schema of an id, with those after the schemas that it refers to.
const AskTimeout = 30 * time.Second

// Format is how values of T are records of Avro or Protobuf. It is a codec.Decoder, and what kafka.Encoded writes by. Its methods return
// changed copies.
type Format[T any] struct {
	form     form[T]
	text     string
	err      error
	registry *Registry // nil: records have no ids
	subject  string
	register bool
}

// form is what Avro and Protobuf do differently.
type form[T any] interface {
	decode(b []byte, into *T) error
	// decodeOf decodes what follows the id of a schema.
	decodeOf(r *Registry, id int, b []byte, into *T) error
	encode(dst []byte, v T) ([]byte, error)
	subject(r *Registry, name string, register bool) (*Subject, error)
}

func newFormat[T any](f form[T], name, schema string) Format[T] {
	sum := sha256.Sum256([]byte(schema))
	return Format[T]{form: f, text: fmt.Sprintf("%s schema %x as %s", name, sum[:8], reflect.TypeFor[T]())}
}

// Registry has records begin with the id that their schema has in r.
func (f Format[T]) Registry(r *Registry) Format[T] { f.registry = r; return f }

// Subject names the subject of the registry that has the schema to write by; the default is the topic's name and "-value".
func (f Format[T]) Subject(name string) Format[T] { f.subject = name; return f }

// Register has a sink's start register the schema where the subject doesn't have it. Otherwise it must be there.
func (f Format[T]) Register() Format[T] { f.register = true; return f }

// Describe implements codec.Decoder.
func (f Format[T]) Describe() string {
	if f.registry != nil {
		return f.text + ", ids of a registry"
	}
	return f.text
}

// CSV implements codec.Decoder.
func (Format[T]) CSV() bool { return false }

// Err implements codec.Decoder.
func (f Format[T]) Err() error {
	if f.err == nil && f.registry == nil && (f.subject != "" || f.register) {
		return errors.New("a subject is one of a registry: name that by Registry")
	}
	return f.err
}

// New implements codec.Decoder. REQUIRES: Err is nil.
func (f Format[T]) New() codec.Decode[T] { return decoder[T]{f.form, f.registry} }

// Check implements doctor.Checker: it asks the registry, if there is one.
func (f Format[T]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	if f.registry == nil {
		return nil
	}
	return f.registry.Check(ctx, env)
}

// Writer returns what writes the values of a topic, and what tells the id in front of them: nil without a registry. It contacts nobody.
func (f Format[T]) Writer(topic string) (codec.Encode[T], codec.Head, error) {
	if err := f.Err(); err != nil {
		return nil, nil, err
	}
	if f.registry == nil {
		return f.form.encode, nil, nil
	}
	s, err := f.form.subject(f.registry, cmp.Or(f.subject, topic+"-value"), f.register)
	if err != nil {
		return nil, nil, err
	}
	return f.form.encode, s, nil
}

type decoder[T any] struct {
	form     form[T]
	registry *Registry
}

func (decoder[T]) Begin([]string) error { return nil }

func (d decoder[T]) Decode(r *batch.Record, into *T) error {
	if r.Value == nil {
		return errors.New("value is null")
	}
	if d.registry == nil {
		return d.form.decode(r.Value, into)
	}
	id, rest, err := Split(r.Value)
	if err != nil {
		return err
	}
	return d.form.decodeOf(d.registry, id, rest, into)
}

// Lasts tells whether the answer to an id, with this error or none, may be kept. That a registry doesn't know an id may be different
// tomorrow, as may be that it is away.
func Lasts(err error) bool {
	_, ours := errors.AsType[*batch.Error](err)
	return !ours && !errors.Is(err, ErrUnknown)
}
