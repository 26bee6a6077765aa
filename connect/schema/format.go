package schema

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Format maps values of T to Avro or Protobuf records. It is a codec.Decoder, and kafka.Encoded uses it to encode. Its
// methods return modified copies.
type Format[T any] struct {
	form     form[T]
	text     string
	err      error
	registry *Registry // nil: records have no ids
	subject  string
	register bool
}

// read decodes the data of one record.
type read[T any] func(data []byte, into *T) error

// form holds the operations that differ between Avro and Protobuf.
type form[T any] interface {
	// indexed reports whether a message index follows the schema ID.
	indexed() bool
	// reader returns the decoder for records without schema IDs. header is the header of a container file, or nil.
	reader(header []string) (read[T], error)
	// readerOf returns the decoder for records whose schema ID and message index are tag. lasts reports whether the
	// result can be cached.
	readerOf(ctx context.Context, r *Registry, tag []byte) (_ reader[T], lasts bool)
	encode(dst []byte, v T) ([]byte, error)
	// encodeAfterID is like encode, for a record that has a schema ID.
	encodeAfterID(dst []byte, v T) ([]byte, error)
	subject(r *Registry, name string, register bool) (*Subject, error)
}

// describeSchema identifies a schema and its Go type in the description of a format.
func describeSchema[T any](schema string) string {
	sum := sha256.Sum256([]byte(schema))
	return fmt.Sprintf("%x as %s", sum[:8], reflect.TypeFor[T]())
}

// Registry sets the schema registry. Records then begin with their schema's ID in r.
func (f Format[T]) Registry(r *Registry) Format[T] { f.registry = r; return f }

// Subject sets the registry subject of the writer schema. The default is the topic's name followed by "-value", or by
// "-key" for keys.
func (f Format[T]) Subject(name string) Format[T] { f.subject = name; return f }

// Register makes a sink register the schema at startup if the subject lacks it. By default the schema must already be
// registered.
func (f Format[T]) Register() Format[T] { f.register = true; return f }

// Describe implements codec.Decoder.
func (f Format[T]) Describe() string {
	if f.registry != nil {
		return plantext.WithRegistryIDs(f.text)
	}
	return f.text
}

// CSV implements codec.Decoder.
func (Format[T]) CSV() bool { return false }

// Err implements codec.Decoder.
func (f Format[T]) Err() error {
	if f.err == nil && f.registry == nil && (f.subject != "" || f.register) {
		return errors.New("a subject requires a schema registry: set one with Registry")
	}
	return f.err
}

// New implements codec.Decoder. REQUIRES: Err is nil.
func (f Format[T]) New() codec.Decode[T] {
	d := &decoder[T]{form: f.form, registry: f.registry}
	d.plain.read, d.plain.err = f.form.reader(nil)
	return d
}

// Check implements doctor.Checker. It checks the registry, if there is one.
func (f Format[T]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	if f.registry == nil {
		return nil
	}
	return f.registry.Check(ctx, env)
}

// Writer returns the encoder for a topic's values, and the provider of their schema ID prefix, which is nil without a
// registry. It does no network I/O.
func (f Format[T]) Writer(topic string) (codec.Encode[T], codec.Head, error) {
	return f.writer(topic, "-value")
}

// KeyWriter is like Writer, for a topic's keys. It implements kafka.KeyFormat.
func (f Format[T]) KeyWriter(topic string) (codec.Encode[T], codec.Head, error) {
	return f.writer(topic, "-key")
}

// DescribeKey is like Describe, for the keys that KeyWriter encodes. Keys with equal descriptions have equal bytes.
func (f Format[T]) DescribeKey() string {
	if avro, ok := f.form.(*avroForm[T]); ok && f.registry != nil && avro.schema.IsBare() {
		return f.Describe() + " without length" // earlier releases wrote the length, and a tombstone would miss those keys
	}
	return f.Describe()
}

func (f Format[T]) writer(topic, suffix string) (codec.Encode[T], codec.Head, error) {
	if err := f.Err(); err != nil {
		return nil, nil, err
	}
	if f.registry == nil {
		return f.form.encode, nil, nil
	}
	s, err := f.form.subject(f.registry, cmp.Or(f.subject, topic+suffix), f.register)
	if err != nil {
		return nil, nil, err
	}
	if f.subject == "" {
		s.PerTopic(suffix)
	}
	return f.form.encodeAfterID, s, nil
}

// reader decodes the records of one writer schema, or says why none can be decoded.
type reader[T any] struct {
	read read[T]
	err  error
}

type decoder[T any] struct {
	form     form[T]
	registry *Registry
	plain    reader[T]                 // without a registry
	tagged   schemaid.Cache[reader[T]] // with one
}

// ExpectedColumns and MissingColumns are how package engine finds the fields of T that stay zero because an Avro schema
// lacks them.
func (d *decoder[T]) ExpectedColumns() []string {
	if a, ok := d.form.(*avroForm[T]); ok && len(a.schema.Members()) > 0 {
		return schemacodec.AvroNames(reflect.TypeFor[T]())
	}
	return nil
}

func (d *decoder[T]) MissingColumns(_, columns []string) map[string]string {
	if a, ok := d.form.(*avroForm[T]); ok {
		return a.schema.Missing(columns)
	}
	return nil
}

// SetLookups implements schemaid.Decoder.
func (d *decoder[T]) SetLookups(l *schemaid.Lookups) { d.tagged.SetLookups(l) }

func (d *decoder[T]) Begin(header []string) error {
	d.plain.read, d.plain.err = d.form.reader(header)
	return d.plain.err
}

func (d *decoder[T]) Decode(r *batch.Record, into *T) (err error) {
	if r.Value == nil {
		return errors.New("value is null")
	}
	known, data := d.plain, r.Value
	if d.registry != nil {
		var tag []byte
		if tag, data, err = schemaid.Split(r, d.form.indexed()); err != nil {
			return err
		}
		known = d.tagged.Get(r, tag, d.readerOf)
	}
	if known.err != nil {
		return known.err
	}
	return known.read(data, into)
}

func (d *decoder[T]) readerOf(ctx context.Context, tag []byte) (_ reader[T], lasts bool) {
	return d.form.readerOf(ctx, d.registry, tag)
}
