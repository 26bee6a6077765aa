package codec

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Entry is a record of a changelog topic: a key, and a value that is null if the record deletes the key.
type Entry[K, V any] struct {
	Key   K
	Value Null[V]
}

// KeyValue decodes a record's key with key and its value with val. A tombstone gives an entry whose value is null.
// Neither decoder can be CSV.
func KeyValue[K, V any](key Decoder[K], val Decoder[V]) Decoder[Entry[K, V]] {
	return keyValue[K, V]{key, val}
}

type keyValue[K, V any] struct {
	key Decoder[K]
	val Decoder[V]
}

func (d keyValue[K, V]) Describe() string {
	return "key " + d.key.Describe() + ", value " + d.val.Describe()
}
func (d keyValue[K, V]) CSV() bool { return false }
func (d keyValue[K, V]) New() Decode[Entry[K, V]] {
	return &keyValueDecode[K, V]{key: d.key.New(), val: d.val.New()}
}

func (d keyValue[K, V]) Err() error {
	if d.key.CSV() || d.val.CSV() {
		return errors.New("codec.KeyValue: CSV records have no keys")
	}
	return errors.Join(d.key.Err(), d.val.Err())
}

type keyValueDecode[K, V any] struct {
	key  Decode[K]
	val  Decode[V]
	keys schemaid.Keys
}

// SetLookups implements schemaid.Decoder.
func (d *keyValueDecode[K, V]) SetLookups(l *schemaid.Lookups) {
	schemaid.Announce(d.key, l)
	schemaid.Announce(d.val, l)
}

func (d *keyValueDecode[K, V]) Begin(fields []string) error {
	return errors.Join(d.key.Begin(fields), d.val.Begin(fields))
}

func (d *keyValueDecode[K, V]) Decode(r *batch.Record, into *Entry[K, V]) error {
	if err := d.key.Decode(d.keys.AsValue(r), &into.Key); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	if r.Value == nil {
		into.Value = Null[V]{}
		return nil
	}
	into.Value.Valid = true
	return d.val.Decode(r, &into.Value.V)
}
