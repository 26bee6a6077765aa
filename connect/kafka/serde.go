package kafka

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/serde"
)

// Serde reads and writes a T like the matching serializer of Kafka's Java client, so that Java programs can share a
// topic and its partitioning. Its zero value is a codec.Decoder, a codec.Encoder and a KeyFormat:
//
//	entries := codec.KeyValue(kafka.Serde[int64]{}, codec.StdJSON[User]())
//	users := engine.From(p, "users", cluster.Topics("users"), entries)
//	target := kafka.EncodedKey(kafka.JSON[User, string](cluster, "copy", nil), User.ID, kafka.Serde[int64]{})
//
// The types stand for Java's Long, Integer, Short, Double, Float, Boolean, String, byte[] and UUID, in that order.
// Null, or input of another length, is a bad record; codec.Nullable accepts null. A nil []byte is written as null, and
// a negative zero as zero.
type Serde[T ~int64 | ~int32 | ~int16 | ~float64 | ~float32 | ~bool | ~string | ~[]byte | ~[16]byte] struct{}

var serializers = map[reflect.Kind]serde.Serializer{
	reflect.Int64: serde.Long, reflect.Int32: serde.Integer, reflect.Int16: serde.Short,
	reflect.Float64: serde.Double, reflect.Float32: serde.Float, reflect.Bool: serde.Boolean,
	reflect.String: serde.String, reflect.Slice: serde.Bytes, reflect.Array: serde.UUID,
}

func (Serde[T]) serializer() serde.Serializer { return serializers[reflect.TypeFor[T]().Kind()] }

// Describe names the serializer.
func (s Serde[T]) Describe() string { return "kafka " + string(s.serializer()) }

// CSV implements codec.Decoder.
func (Serde[T]) CSV() bool { return false }

// Err implements codec.Decoder.
func (Serde[T]) Err() error { return nil }

// New implements codec.Decoder.
func (s Serde[T]) New() codec.Decode[T] { return serialized[T]{s.serializer()} }

// Writer implements codec.Encoder.
func (s Serde[T]) Writer(string) (codec.Encode[T], codec.Head, error) {
	return serialized[T]{s.serializer()}.encode, nil, nil
}

// KeyWriter implements KeyFormat.
func (s Serde[T]) KeyWriter(topic string) (codec.Encode[T], codec.Head, error) {
	return s.Writer(topic)
}

// serialized converts between a T and the values of its serializer.
type serialized[T any] struct{ serializer serde.Serializer }

func (serialized[T]) Begin([]string) error { return nil }

func (s serialized[T]) Decode(r *batch.Record, into *T) error {
	if r.Value == nil {
		return errors.New("it is null")
	}
	v, err := s.serializer.Decode(r.Value)
	if err != nil {
		return err
	}
	switch to := reflect.ValueOf(into).Elem(); s.serializer {
	case serde.Long, serde.Integer, serde.Short:
		to.SetInt(v.Int())
	case serde.Double, serde.Float:
		to.SetFloat(v.Float())
	case serde.Boolean:
		to.SetBool(v.Bool())
	case serde.String:
		to.SetString(strings.Clone(v.Str()))
	case serde.UUID:
		_, err = hex.Decode(to.Bytes(), []byte(strings.ReplaceAll(v.Str(), "-", "")))
	case serde.Bytes:
		to.SetBytes(bytes.Clone(r.Value))
	}
	return err
}

func (s serialized[T]) encode(dst []byte, x T) ([]byte, error) {
	var v value.Value
	switch from := reflect.ValueOf(&x).Elem(); s.serializer {
	case serde.Long, serde.Integer, serde.Short:
		v = value.IntOf(from.Int())
	case serde.Double, serde.Float:
		v = value.FloatOf(from.Float())
	case serde.Boolean:
		v = value.BoolOf(from.Bool())
	case serde.String:
		v = value.StringOf(from.String())
	case serde.UUID:
		b := from.Bytes()
		v = value.StringOf(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
	case serde.Bytes:
		if from.IsNil() {
			return nil, nil
		}
		v = value.BytesOf(from.Bytes())
	}
	if dst == nil {
		dst = []byte{} // an empty string is not null
	}
	return s.serializer.Append(dst, v)
}
