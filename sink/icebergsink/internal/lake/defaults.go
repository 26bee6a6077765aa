package lake

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// bindDefault handles a column that the writer lacks. If it has a default, each new row gets the write default. That may
// be a null, which must be stored because readers would otherwise see the initial default.
func (t *Table) bindDefault(b *Binding, column iceberg.NestedField) error {
	if column.Required && column.WriteDefault == nil {
		return t.Refusal("make that column optional, give it a default, or drop it",
			"has the column %s, which is required, but which the sink does not write", column.Name)
	}
	if column.WriteDefault == nil && column.InitialDefault == nil {
		return nil
	}
	field, isKnown := fieldOf(column)
	value, err := defaultOf(field, column.WriteDefault)
	if !isKnown || err != nil {
		return t.Refusal("change that column's default, or drop the column",
			"has the column %s of type %s, whose default the sink cannot write", column.Name, column.Type)
	}
	b.defaults = append(b.defaults, value.Level(0, value.DefinitionLevel(), len(b.stored)))
	b.stored = append(b.stored, field)
	return nil
}

// defaultOf converts a default, which is a value from the JSON of the table's metadata.
func defaultOf(field parquetrow.Field, value any) (_ parquet.Value, err error) {
	const maxExactInteger = 1<<53 - 1
	switch v := value.(type) {
	case []any:
		err = errors.ErrUnsupported
	case float64:
		if field.Type == parquetrow.TypeInt && math.Abs(v) > maxExactInteger { // the library has rounded it
			err = errors.ErrUnsupported
		}
	case string:
		if field.Type == parquetrow.TypeBytes {
			value, err = hex.DecodeString(v)
		}
		if field.Type == parquetrow.TypeLocalTimestamp {
			value = v + "Z"
		}
	}
	if err != nil {
		return parquet.Value{}, err
	}
	object, err := json.Marshal(map[string]any{field.Name: value})
	if err != nil {
		return parquet.Value{}, err
	}
	row, err := parquetrow.NewDocument([]parquetrow.Field{field}).Row(object)
	if err != nil {
		return parquet.Value{}, err
	}
	return row[0], nil
}
