package schemacodec

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/unexported"
)

// Lookups finds schemas in a registry. A tag is the schema ID of a record, followed for Protobuf by its message index,
// as they are encoded in the record's prefix or header. An error that is not a *batch.Error makes the record a bad
// record.
type Lookups interface {
	// AvroOf returns the Avro schema that a record was written with.
	AvroOf(ctx context.Context, tag []byte) (*AvroSchema, error)
	// MessageOf returns the Protobuf message to decode a record as.
	MessageOf(ctx context.Context, tag []byte) (*ProtoMessage, error)
	// Expect returns an error if the records with a tag are not a version of the Protobuf message want. The encoding does
	// not reveal that: a Refund decodes as an Order. lasts reports whether the result can be kept indefinitely.
	//
	// If the registry does not know the ID, Expect compares only the message index, so that records stay readable after
	// their schema is deleted. That result must not be cached, because the registry may only be lagging.
	Expect(ctx context.Context, tag []byte, want *ProtoMessage) (lasts bool, err error)
}

// LookupsOf returns the lookups of a *schema.Registry, which must not be nil.
func LookupsOf(registry unexported.Owner) Lookups {
	lookups, _ := unexported.Of[Lookups](registry)
	return lookups
}

// ErrUnknown is schema.ErrUnknown.
var ErrUnknown = errors.New("the registry doesn't know the schema")

// Lasts reports whether the result of a schema lookup can be cached indefinitely. err is the lookup's error, and may be
// nil.
func Lasts(err error) bool {
	_, failed := errors.AsType[*batch.Error](err)
	return !failed && !errors.Is(err, ErrUnknown)
}
