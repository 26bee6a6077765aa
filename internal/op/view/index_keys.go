package view

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// The first byte of each value in the key of an index.
const (
	indexNullFirst = iota
	IndexValue     // begins every value that is not null
	indexNullLast
)

// IndexPrefix returns the shard that holds all rows of an index, and what their keys begin with.
func IndexPrefix(shards int) (shard int, prefix []byte) {
	shard = state.ShardOf(nil, shards)
	return shard, index.AppendPart(nil, shard, 0)
}

// AppendIndexValue appends the value of one column to the key of an index.
func AppendIndexValue(dst []byte, v value.Value, c plan.IndexColumn) []byte {
	switch {
	case v.IsNull() && c.NullsFirst:
		return append(dst, indexNullFirst)
	case v.IsNull():
		return append(dst, indexNullLast)
	}
	start := len(dst) + 1
	dst = value.AppendKey(append(dst, IndexValue), v)
	if c.Descending {
		opstate.Invert(dst[start:])
	}
	return dst
}

// appendIndexed appends the value of the row of an index that stands for a row of the view.
func appendIndexed(dst, rowKey, rowValue []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(rowKey))), rowValue...)
}

// IndexedRow returns the key and the value of the view's row that a row of an index stands for. ok is false if that is
// malformed.
func IndexedRow(key, val []byte) (rowKey, rowValue []byte, ok bool) {
	length, n := binary.Uvarint(val)
	if n <= 0 || length > uint64(len(key)) {
		return nil, nil, false
	}
	return key[len(key)-int(length):], val[n:], true
}

// IndexColumn is a column of an Index.
type IndexColumn struct {
	plan.IndexColumn
	// Position is the column's position among the view's columns.
	Position int
	// Key computes what the index is sorted by from the stored value, which has the type Stored and is its only column.
	// It is nil if that is the stored value itself.
	Key    *scalar.Expr
	Stored vec.Type
}

// indexEncoder computes the keys of an index.
type indexEncoder struct {
	keyColumns int // the number of key columns of the view
	columns    []IndexColumn
	programs   []*scalar.Program // one for each of columns
	row        []value.Value     // the view's columns, up to the last that the index has
	in         vec.Rows
	out        vec.Column
	context    scalar.Context
}

func newIndexEncoder(rows state.Schema, columns []IndexColumn) *indexEncoder {
	e := &indexEncoder{keyColumns: len(rows.Key), columns: columns, programs: make([]*scalar.Program, len(columns))}
	e.in = vec.Rows{N: 1, Cols: []*vec.Column{new(vec.Column)}}
	needed := 0
	for i, c := range columns {
		needed = max(needed, c.Position+1)
		if c.Key != nil {
			e.programs[i] = scalar.Compile(c.Key, func(scalar.ColumnID) int { return 0 })
		}
	}
	e.row = make([]value.Value, needed)
	return e
}

// appendKey appends the key of the row that stands for a row of the view, without IndexPrefix.
func (e *indexEncoder) appendKey(dst, rowKey, rowValue []byte) (_ []byte, err error) {
	rest := rowKey
	for i := range e.row {
		if i < e.keyColumns {
			e.row[i], rest, err = value.ViewKey(rest)
		} else {
			e.row[i], rowValue, err = value.ViewBinary(rowValue)
		}
		if err != nil {
			return dst, err
		}
	}
	for i, c := range e.columns {
		v := e.row[c.Position]
		if c.Key != nil {
			if v, err = e.evaluate(e.programs[i], c.Stored, v); err != nil {
				return dst, fmt.Errorf("column %s of an index: %w", c.Name, err)
			}
		}
		dst = AppendIndexValue(dst, v, c.IndexColumn)
	}
	return append(dst, rowKey...), nil
}

// evaluate runs a program on one value. The result is valid until the next call.
func (e *indexEncoder) evaluate(p *scalar.Program, t vec.Type, v value.Value) (value.Value, error) {
	e.in.Cols[0].Reset(t, 1)
	if err := e.in.Cols[0].SetValue(0, v); err != nil {
		return v, err
	}
	e.context.Errs = e.context.Errs[:0]
	p.Eval(&e.context, &e.in, nil, &e.out)
	if len(e.context.Errs) > 0 {
		return v, errors.New(e.context.Errs[0].Msg)
	}
	return e.out.Value(0), nil
}
