package storesink

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/sink"
)

// codec converts values to records and back, because the engine digests, spills and transfers output as records. The
// ledger has digests of these bytes, so they must not change.
type codec[T any] struct {
	wire *value.Wire[T] // not used for strings and records
	// shape is a digest of T's fields, or "" for strings and records. Fields are encoded by position, so a program with
	// another shape would swap them. In the plan text, it keeps such programs from sharing a batch.
	shape string
	err   error // why T cannot be encoded
}

func codecOf[T any]() codec[T] {
	switch any(new(T)).(type) {
	case *sink.Record, *string:
		return codec[T]{}
	}
	c, err := wireCodecOf[T]()
	if err != nil {
		return codec[T]{err: fmt.Errorf("the store cannot receive values of type %s: %w", reflect.TypeFor[T](), err)}
	}
	return c
}

func wireCodecOf[T any]() (codec[T], error) {
	wire, err := value.WireOf[T]()
	if err != nil {
		return codec[T]{}, err
	}
	described, err := gotype.Of(reflect.TypeFor[T](), gotype.Wire)
	if err != nil {
		return codec[T]{}, err
	}
	shape, err := json.Marshal(described.Shape)
	return codec[T]{wire: wire, shape: fmt.Sprintf("%016x", xxhash.Sum64(shape))}, err
}

func (c codec[T]) encode(v T, r *sink.Record) (err error) {
	if c.err != nil {
		return c.err
	}
	switch from := any(&v).(type) {
	case *sink.Record:
		*r = *from
	case *string:
		r.Value = []byte(*from)
	default:
		r.Value, err = c.wire.Append(nil, &v)
	}
	return err
}

// decode reads a record into a zero value.
func (c codec[T]) decode(r sink.Record, v *T) error {
	switch into := any(v).(type) {
	case *sink.Record:
		*into = r
	case *string:
		if r.Value == nil {
			return errors.New("it is null, or deletes a row")
		}
		*into = string(r.Value)
	default:
		_, err := c.wire.DecodeInto(r.Value, v)
		return err
	}
	return nil
}

// values iterates over the values of an output. It ends after an error.
func (c codec[T]) values(out *sink.Output) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var v, zero T
		for partition, r := range out.All() {
			record := *r
			if record.Timestamp == sink.NoTimestamp {
				record.Timestamp = out.Time.UnixMilli()
			}
			v = zero
			if err := c.decode(record, &v); err != nil {
				cause := fmt.Errorf("the record is not a valid %s: %w", reflect.TypeFor[T](), err)
				const advice = "in a pipeline file, use a store of sink.Record; in Go, correct the type's marshalers"
				failure := batch.NewError(batch.Permanent, batch.CodeBadRecord, "prepare", cause, advice)
				yield(zero, failure.At(partition, r.Offset))
				return
			}
			if !yield(v, nil) {
				return
			}
		}
		if err := out.Err(); err != nil {
			yield(zero, err)
		}
	}
}
