package encode

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/sink"
)

// schemaKey writes the keys of a sink's records in the format of encode_key.
type schemaKey struct {
	columns []*vec.Column
	writer  catalog.RowWriter
}

func newSchemaKey(w *rel.Write, to *catalog.Sink, computed func(*scalar.Expr) *vec.Column) *schemaKey {
	k := new(schemaKey)
	var fields []types.Field
	for _, f := range w.KeyFields {
		fields = append(fields, types.Field{Name: f.Name, Type: f.Value.Type})
		k.columns = append(k.columns, computed(f.Value))
	}
	k.writer = to.NewKeyWriter(fields, k.columns)
	return k
}

// fill sets the key of r from row i, and stores it in out. An error rejects the row.
func (k *schemaKey) fill(r *sink.Record, i int, out *Arena) (err error) {
	if len(k.columns) == 1 && k.columns[0].IsNull(i) {
		return nil
	}
	start := len(out.bytes)
	if out.bytes, err = k.writer.Write(out.bytes, i); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	r.Key = out.since(start)
	return nil
}
