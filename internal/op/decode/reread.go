package decode

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
)

// Rereader converts values that have been decoded without their SQL types. It is for one goroutine.
type Rereader struct {
	format  *catalog.Format
	readers map[string]*sqlReader
	mem     vec.Arena
	column  vec.Column
}

// NewRereader returns a Rereader for the columns of a source in SQL.
func NewRereader(f *catalog.Format) *Rereader {
	return &Rereader{format: f, readers: map[string]*sqlReader{}}
}

// Read reads a stored value as if the source had sent it. The result is valid until the next call.
func (r *Rereader) Read(c *catalog.SQLColumn, stored value.Value) (_ value.Value, err error) {
	r.mem.Reset()
	r.column.Reset(c.Type.Decoded(), 1)
	reader := r.readers[c.Name]
	if reader == nil {
		reader = newSQLReader(catalog.Target{SQL: c, Column: &r.column}, &r.mem)
		r.readers[c.Name] = reader
	}
	switch {
	case r.format.Encoding == catalog.CSV:
		err = reader.setText(&r.column, 0, stored.Bytes())
	case r.format.Encoding == catalog.JSON && c.Type.Kind == sqlfunc.JSONB.Kind:
		return stored, nil
	case r.format.Encoding == catalog.JSON:
		var f jsonscan.Field
		if f, err = jsonscan.Value(value.AppendJSON(nil, stored)); err == nil {
			err = reader.setJSON(&r.column, 0, &f)
		}
	case c.Type.Kind == sqlfunc.JSONB.Kind:
		err = reader.setValue(&r.column, 0, jsonvalue.MarkText(stored, c.Type.Array))
	default:
		err = reader.setValue(&r.column, 0, stored)
	}
	if err != nil {
		return stored, err
	}
	return sqlfunc.Conform(r.column.Value(0), c.Type)
}
