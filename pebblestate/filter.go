package pebblestate

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/tridentd/tridentd/internal/base/stageport"
	"github.com/tridentd/tridentd/state"
)

// bloomFilter is Pebble's filter with ten bits for each key. The tables of earlier releases have it for all keys.
const bloomFilter = bloom.FilterPolicy(10)

// pointFilter is a bloomFilter that leaves out the rows of ordered indexes. Those are most rows of a pipeline with
// joins, and they are read by cursors, which consult no filter.
type pointFilter struct{}

// Name is stored in each table. Pebble ignores a filter whose name it does not know.
func (pointFilter) Name() string { return "tridentd.bloom.v1" }

func (pointFilter) MayContain(t pebble.FilterType, filter, key []byte) bool {
	return isIndexRow(key) || bloomFilter.MayContain(t, filter, key)
}

func (pointFilter) NewWriter(t pebble.FilterType) pebble.FilterWriter {
	return pointFilterWriter{bloomFilter.NewWriter(t)}
}

type pointFilterWriter struct{ pebble.FilterWriter }

func (w pointFilterWriter) AddKey(key []byte) {
	if !isIndexRow(key) {
		w.FilterWriter.AddKey(key)
	}
}

// isIndexRow reports whether a key in Pebble is that of a row of an ordered index, other than a page. Stored filters
// depend on its results.
func isIndexRow(key []byte) bool {
	const shardBytes = 2
	if len(key) == 0 || key[0] != kindRow {
		return false
	}
	_, idBytes := binary.Uvarint(key[1:])
	lead := 1 + idBytes + shardBytes
	return idBytes > 0 && lead < len(key) && state.IsIndexKey(key[lead:]) && !stageport.IsPageKey(key[lead:])
}
