package decode

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/serde"
)

// serializedDecoder reads a key or a value that one of Kafka's serializers has written. It has only one field.
type serializedDecoder struct {
	serializer serde.Serializer
	column     *vec.Column // nil if the field is only validated
	sql        *sqlReader  // nil unless the field is declared in SQL
}

func newSerializedDecoder(s serde.Serializer, field catalog.Target, mem *vec.Arena) *serializedDecoder {
	return &serializedDecoder{serializer: s, column: field.Column, sql: newSQLReader(field, mem)}
}

func (*serializedDecoder) Header([]string) error { return nil }
func (*serializedDecoder) Reset()                {}

func (d *serializedDecoder) Decode(r *batch.Record, i int) error {
	if r.Value == nil {
		return ErrNull
	}
	return d.set(i, r.Value)
}

// set fills row i from bytes that are not null.
func (d *serializedDecoder) set(i int, b []byte) error {
	v, err := d.serializer.Decode(b)
	switch {
	case err != nil, d.column == nil:
		return err
	case d.sql != nil:
		return d.sql.setValue(d.column, i, v)
	}
	return SetValue(d.column, i, v)
}
