package decode

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/serde"
)

// serializedDecoder reads a key that one of Kafka's serializers has written. Such a key has only one field.
type serializedDecoder struct {
	serializer serde.Serializer
	column     *vec.Column
	sql        *sqlReader // nil unless the field is declared in SQL
}

func newSerializedDecoder(s serde.Serializer, field catalog.Target, mem *vec.Arena) *serializedDecoder {
	return &serializedDecoder{serializer: s, column: field.Column, sql: newSQLReader(field, mem, nil)}
}

func (*serializedDecoder) Header([]string) error { return nil }
func (*serializedDecoder) Reset()                {}

func (d *serializedDecoder) Decode(r *batch.Record, i int) error { return d.set(i, r.Value) }

// set fills row i from the bytes of a key that is not null.
func (d *serializedDecoder) set(i int, key []byte) error {
	v, err := d.serializer.Decode(key)
	switch {
	case err != nil:
		return err
	case d.sql != nil:
		return d.sql.setValue(d.column, i, v)
	}
	return SetValue(d.column, i, v)
}
