package opstate

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// These functions help an operator to rewrite its stored rows when their Go type or their columns change.

// RewriteMap rewrites the values in a saved Map that has no counts. Those of its tail are the values of index rows.
func RewriteMap(saved []byte, rewrite plan.RewriteValue) ([]byte, error) {
	return RewriteEntries(saved, func(key []byte) ([]byte, error) { return key, nil }, rewrite)
}

// RewriteEntries is RewriteMap for the keys too. They must keep their order.
func RewriteEntries(saved []byte, keys, values plan.RewriteValue) (_ []byte, err error) {
	if len(saved) == 0 {
		return saved, nil
	}
	var m Map
	var x index.Index
	m.Open(&x, 0, saved)
	if m.bound != nil {
		if m.bound, err = keys(m.bound); err != nil {
			return nil, err
		}
	}
	out := enc.AppendNullable([]byte{savedMark}, m.bound)
	for _, e := range m.head {
		if e.Key, err = keys(e.Key); err != nil {
			return nil, err
		}
		if e.Value, err = values(e.Value); err != nil {
			return nil, err
		}
		out = enc.AppendBytes(enc.AppendBytes(out, e.Key), e.Value)
	}
	return out, x.Err()
}

// RewriteNextMap returns val with the values of one of its maps rewritten. r reads val, and is at that map's length.
func RewriteNextMap(val []byte, r *enc.Reader, rewrite plan.RewriteValue) ([]byte, error) {
	before := slices.Clone(val[:len(val)-len(r.Rest())])
	saved, err := RewriteMap(r.Bytes(), rewrite)
	return append(enc.AppendBytes(before, saved), r.Rest()...), cmp.Or(r.Err(), err)
}

// RewriteLastMap is like RewriteNextMap for a map without a length, which ends val.
func RewriteLastMap(val []byte, r *enc.Reader, rewrite plan.RewriteValue) ([]byte, error) {
	saved, err := RewriteMap(r.Rest(), rewrite)
	return slices.Concat(val[:len(val)-len(r.Rest())], saved), cmp.Or(r.Err(), err)
}

// SplitIndexKey returns the part and the row of an index key. keyColumns is the length of the operator's key.
func SplitIndexKey(key []byte, keyColumns int) (part int, row []byte, err error) {
	const partAt = 3 // after the mark and the shard
	row = key[partAt+1:]
	for i := 0; i < keyColumns && err == nil; i++ {
		_, row, err = value.ViewKey(row)
	}
	if err == nil && len(row) == 0 {
		err = Corrupt(enc.ErrMalformed)
	}
	return int(key[partAt]), row, err
}

// RewriteTail rewrites the value of an index row if it belongs to the map with the given number.
func RewriteTail(stored plan.StoredRow, keyColumns int, id uint64, rewrite plan.RewriteValue) ([]byte, error) {
	_, row, err := SplitIndexKey(stored.Key, keyColumns)
	if err != nil || enc.NewReader(row).Uvarint() != id {
		return stored.Value, err
	}
	return rewrite(stored.Value)
}

// RewriteCountedKeys rewrites the keys in a saved Map that has counts. That must keep their order.
func RewriteCountedKeys(saved []byte, rewrite plan.RewriteValue) (_ []byte, err error) {
	if len(saved) == 0 {
		return saved, nil
	}
	m := Map{Counted: true}
	var x index.Index
	m.Open(&x, 0, saved)
	if m.bound != nil {
		m.bound, err = rewrite(m.bound)
	}
	out := enc.AppendNullable([]byte{savedMark}, m.bound)
	for i := 0; i < len(m.head) && err == nil; i++ {
		var key []byte
		key, err = rewrite(m.head[i].Key)
		out = enc.AppendVarint(enc.AppendBytes(out, key), m.head[i].Count)
	}
	return out, cmp.Or(err, x.Err())
}

// RewriteTailKey is RewriteCountedKeys for the key of an index row, if it belongs to map 0.
func RewriteTailKey(key []byte, keyColumns int, order Order, rewrite plan.RewriteValue) ([]byte, error) {
	_, row, err := SplitIndexKey(key, keyColumns)
	if err != nil {
		return nil, err
	}
	m := Map{Order: order}
	m.Open(new(index.Index), 0, nil)
	entry, err := rewrite(m.entryOf(row, nil).Key)
	if err != nil {
		return nil, err
	}
	return slices.Concat(key[:len(key)-len(row)], m.rowOf(entry)), nil
}
