package pebblestate

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/state"
)

// bloomFilter is Pebble's filter with ten bits for each key. The tables of earlier releases have it for all keys.
const bloomFilter = bloom.FilterPolicy(10)

// pointFilter is a bloomFilter that leaves out the rows of ordered indexes. Those are most rows of a pipeline with
// joins, and they are read by cursors, which consult no filter.
//
// Each table stores the name of its filter, and Pebble ignores one whose name it does not know. So a filter that leaves
// out other keys needs another name: an earlier release rewrites tables as soon as it opens a store, even if it then
// refuses it.
type pointFilter struct {
	name     string
	hasPages bool
}

var (
	currentFilter      = pointFilter{name: "tridentd.bloom.v2", hasPages: true}
	filterWithoutPages = pointFilter{name: "tridentd.bloom.v1"}
)

// earlierFilters returns the filters that only the tables of earlier releases have, by name.
func earlierFilters() map[string]pebble.FilterPolicy {
	return map[string]pebble.FilterPolicy{bloomFilter.Name(): bloomFilter, filterWithoutPages.Name(): filterWithoutPages}
}

func (f pointFilter) Name() string { return f.name }

func (f pointFilter) MayContain(t pebble.FilterType, filter, key []byte) bool {
	return f.leavesOut(key) || bloomFilter.MayContain(t, filter, key)
}

func (f pointFilter) NewWriter(t pebble.FilterType) pebble.FilterWriter {
	return pointFilterWriter{bloomFilter.NewWriter(t), f}
}

type pointFilterWriter struct {
	pebble.FilterWriter
	filter pointFilter
}

func (w pointFilterWriter) AddKey(key []byte) {
	if !w.filter.leavesOut(key) {
		w.FilterWriter.AddKey(key)
	}
}

// leavesOut reports whether the filter leaves out a key in Pebble. Stored filters depend on its results.
func (f pointFilter) leavesOut(key []byte) bool {
	const shardBytes = 2
	if len(key) == 0 || key[0] != kindRow {
		return false
	}
	_, idBytes := binary.Uvarint(key[1:])
	lead := 1 + idBytes + shardBytes
	if idBytes <= 0 || lead >= len(key) {
		return false
	}
	return state.IsIndexKey(key[lead:]) && (!f.hasPages || !index.IsPageKey(key[lead:]))
}
