package updater

import (
	"bytes"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file reads and rewrites stored maps. The package comment has their layout.

// mapPart is the part of the index that holds the maps.
const mapPart = 1

// afterKeys is greater than the first byte of any encoded key.
const afterKeys = state.IndexMark

// mapRows locates the rows of one map within those of a key.
type mapRows struct {
	entries []byte // precedes the key of each entry
	length  []byte // the row with their number
}

func rowsOfMap(name string) mapRows {
	return mapRows{
		entries: append(value.AppendKeyString(nil, name), 0),
		length:  append(value.AppendKeyString(nil, name), 1),
	}
}

// rowOf returns a new copy of an entry's row, with room to grow.
func (m mapRows) rowOf(key []byte) []byte {
	const room = 32
	row := make([]byte, 0, len(m.entries)+len(key)+room)
	return append(append(row, m.entries...), key...)
}

// deleteMaps deletes all maps of the selected key.
func deleteMaps(x *index.Index) {
	rows := x.Part(mapPart)
	for row := range rows.Scan(nil, nil) {
		rows.Delete(row)
	}
}

// RewriteEntry returns the new value of an entry, or plan.ErrRowDeleted. key has the columns of the updater's key,
// followed by those of the entry's.
type RewriteEntry func(key, value []byte) ([]byte, error)

// RewriteMap rewrites the entries of one map in the state of an updater's timers. It passes all other rows to others,
// which may be nil.
func RewriteMap(name string, keyColumns int, rewrite RewriteEntry, others plan.RewriteRow) plan.RewriteRow {
	w := &mapRewriter{mapRows: rowsOfMap(name), rewrite: rewrite}
	return func(stored plan.StoredRow) ([]byte, error) {
		switch key, row, err := splitMapRow(stored.Key, keyColumns); {
		case err != nil:
			return nil, err
		case bytes.HasPrefix(row, w.entries):
			return w.rewriteEntry(slices.Concat(key, row[len(w.entries):]), stored.Value)
		case bytes.Equal(row, w.length):
			return w.rewriteLength(stored.Value)
		case others == nil:
			return stored.Value, nil
		}
		return others(stored)
	}
}

// splitMapRow splits a stored key into the updater's key and the row of a map. Both are nil for any other row.
func splitMapRow(stored []byte, keyColumns int) (key, row []byte, _ error) {
	if !state.IsIndexKey(stored) {
		return nil, nil, nil
	}
	part, row, err := opstate.SplitIndexKey(stored, keyColumns)
	if err != nil || part != mapPart {
		return nil, nil, err
	}
	lead := len(index.AppendPart(nil, 0, 0))
	return stored[lead : len(stored)-len(row)], row, nil
}

// mapRewriter relies on the stored order, in which the length of a map directly follows its entries.
type mapRewriter struct {
	mapRows
	rewrite RewriteEntry
	deleted int64 // entries since the last length
}

func (w *mapRewriter) rewriteEntry(key, stored []byte) ([]byte, error) {
	rewritten, err := w.rewrite(key, stored)
	if errors.Is(err, plan.ErrRowDeleted) {
		w.deleted++
	}
	return rewritten, err
}

func (w *mapRewriter) rewriteLength(stored []byte) ([]byte, error) {
	length := index.Weight(stored) - w.deleted
	w.deleted = 0
	if length == 0 {
		return nil, plan.ErrRowDeleted
	}
	return index.AppendWeight(nil, length), nil
}
