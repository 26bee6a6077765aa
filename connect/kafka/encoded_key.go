package kafka

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// KeyFormat encodes the keys of records. Serde and the results of CSV, schema.Avro and schema.Protobuf implement it.
type KeyFormat[K any] interface {
	// Describe identifies the format and its schema.
	Describe() string
	// KeyWriter returns the encoder of a topic's keys, and the provider of their prefix, which may be nil. It does no
	// network I/O.
	KeyWriter(topic string) (codec.Encode[K], codec.Head, error)
}

// EncodedKey returns a copy of a target that writes its keys in a KeyFormat, and not as text. Apply it
// directly to the result of JSON or Encoded, whose own key function may be nil:
//
//	kafka.EncodedKey(kafka.JSON[Stock, string](cluster, "stock", nil), Stock.Key, schema.Avro[StockKey](keySchema))
//
// With a registry, each key begins with its schema's ID, and the partition depends on that too. Kafka compares keys as
// bytes, so after a change of the schema or its ID, a transactional sink that writes tombstones stops until it is reset.
func EncodedKey[T, K any](t Target[T], key func(T) K, format KeyFormat[K]) Target[T] {
	refuse := func(cause error, remedy string) Target[T] {
		cause = fmt.Errorf("topic %s: key: %w", t.cfg.Topic, cause)
		t.err = cmp.Or[error](t.err, batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka", cause, remedy))
		return t
	}
	encode, head, err := format.KeyWriter(t.cfg.Topic)
	switch {
	case err != nil:
		return refuse(err, "fix the format or its schema")
	case key == nil:
		return refuse(errors.New("the function is nil"), "pass a key function")
	case t.form == recordsForm:
		return refuse(errors.New("the function of Records sets it"), "use a target from JSON or Encoded")
	}
	t.key = func(v T) ([]byte, error) { return encode(nil, key(v)) }
	t.cfg.KeyFormat = format.Describe()
	if described, ok := format.(interface{ DescribeKey() string }); ok {
		t.cfg.KeyFormat = described.DescribeKey()
	}
	t.topicField = unexported.New(sinkport.TopicTarget{Topic: t.cfg.Topic, KeyFormat: t.cfg.KeyFormat, HasKey: true})
	t.keyHead = head
	t.cfg.Keyless = false
	t.cfg.KeyHead = nil
	if head != nil {
		t.cfg.KeyHead = head.Head
	}
	return t
}
