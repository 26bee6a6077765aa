package sqlfunc

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// The index of a list is a sorted sequence of entries. Each has the hash of an element's key, and then its position.
const (
	indexHashSize  = 8
	indexEntrySize = indexHashSize + 4
)

var (
	indexRows = helper("index_rows(bytea[]) bytea", fn1(newListIndex))
	seekRows  = helper("seek_rows(bytea,bytea) int8[]", fn2(seekInListIndex))

	rowPositions = helper("row_positions(any[]) int8[]", pure1(func(all list) list {
		positions := make(list, len(all))
		for i := range all {
			positions[i] = value.IntOf(int64(i + 1))
		}
		return positions
	}))
)

// IndexRows takes a list of keys, which are tuples, and returns an index of those that have no null.
func IndexRows(keys *scalar.Expr) *scalar.Expr { return indexRows.node(keys) }

// SeekRows returns the positions of a key in the list of an index, from 1 and in ascending order. Rarely, it also
// returns positions of other keys.
func SeekRows(index, key *scalar.Expr) *scalar.Expr { return seekRows.node(index, key) }

// IsSeekRows reports whether e is a result of SeekRows.
func IsSeekRows(e *scalar.Expr) bool { return e.Func == seekRows.scalar }

// RowPositions returns all positions of a list, from 1.
func RowPositions(rows *scalar.Expr) *scalar.Expr { return rowPositions.node(rows) }

func newListIndex(keys list) (value.Value, error) {
	type entry struct {
		hash     uint64
		position uint32
	}
	tuples, err := decodeTuples(keys)
	if err != nil {
		return value.Value{}, err
	}
	entries := make([]entry, 0, len(tuples))
	for i, fields := range tuples {
		if !slices.ContainsFunc(fields, value.Value.IsNull) {
			entries = append(entries, entry{hashOfFields(fields), uint32(i + 1)})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.position, b.position))
	})
	index := make([]byte, 0, len(entries)*indexEntrySize)
	for _, e := range entries {
		index = binary.BigEndian.AppendUint64(index, e.hash)
		index = binary.BigEndian.AppendUint32(index, e.position)
	}
	return value.BytesOf(index), nil
}

func seekInListIndex(index, key value.Value) (positions list, _ error) {
	fields, err := appendFields(nil, key)
	if err != nil {
		return nil, err
	}
	hash := hashOfFields(fields)
	entries := index.Bytes()
	count := len(entries) / indexEntrySize
	hashAt := func(i int) uint64 { return binary.BigEndian.Uint64(entries[i*indexEntrySize:]) }
	first := sort.Search(count, func(i int) bool { return hashAt(i) >= hash })
	for i := first; i < count && hashAt(i) == hash; i++ {
		position := binary.BigEndian.Uint32(entries[i*indexEntrySize+indexHashSize:])
		positions = append(positions, value.IntOf(int64(position)))
	}
	return positions, nil
}

// hashOfFields hashes the key encoding, which is the same for equal values such as 1.0 and 1.00.
func hashOfFields(fields list) uint64 {
	var key []byte
	for _, v := range fields {
		key = value.AppendKey(key, v)
	}
	return xxhash.Sum64(key)
}
