package view

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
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

// IndexedRow returns the key and the value of the view's row that a row of an index stands for. ok is false if that is
// malformed.
func IndexedRow(key, val []byte) (rowKey, rowValue []byte, ok bool) {
	length, n := binary.Uvarint(val)
	if n <= 0 || length > uint64(len(key)) {
		return nil, nil, false
	}
	return key[len(key)-int(length):], val[n:], true
}
