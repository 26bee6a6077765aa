package pebblestate

import (
	"encoding/binary"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/state"
)

func TestFilterLeavesOutIndexRowsAndHidesNoKey(t *testing.T) {
	const keys = 1000
	keyOf := func(id uint64, first byte, n int) []byte {
		key := append(appendShard(rowPrefix(id), 0xff), first)
		return binary.BigEndian.AppendUint32(key, uint32(n))
	}
	policy := currentFilter
	for _, id := range []uint64{1, 0xff, 1 << 20} {
		for _, first := range []byte{0, state.IndexMark} {
			w := policy.NewWriter(pebble.TableFilter)
			for n := range keys {
				w.AddKey(keyOf(id, first, n))
			}
			filter := w.Finish(nil)
			if isSmall := len(filter) < keys/10; isSmall != (first == state.IndexMark) {
				t.Errorf("state %d: the filter of keys that begin with %x has %d bytes", id, first, len(filter))
			}
			falsePositives := 0
			for n := range keys {
				if key := keyOf(id, first, n); !policy.MayContain(pebble.TableFilter, filter, key) {
					t.Fatalf("the filter hides %x", key)
				}
				if policy.MayContain(pebble.TableFilter, filter, keyOf(id, 1, n)) {
					falsePositives++
				}
			}
			if falsePositives > keys/20 {
				t.Errorf("state %d: %d of %d absent keys pass the filter", id, falsePositives, keys)
			}
		}
	}
}

// A release that knows no pages can rewrite their tables before it refuses the store.
func TestFiltersOfEarlierReleasesHideNoPage(t *testing.T) {
	page := append(appendShard(rowPrefix(1), 0), state.IndexMark, 0, 0, index.PagePart)
	filterOf := func(policy pebble.FilterPolicy, key []byte) []byte {
		w := policy.NewWriter(pebble.TableFilter)
		w.AddKey(rowPrefix(2))
		w.AddKey(key)
		return w.Finish(nil)
	}
	released := filterOf(bloomFilter, rowPrefix(3)) // as release 250828ac writes it for a table with the page
	reader := pebbleOptions(&Options{}, nil, nil, nil).Filters["tridentd.bloom.v1"]
	if currentFilter.Name() == reader.Name() || !reader.MayContain(pebble.TableFilter, released, page) {
		t.Error("the filter of the release hides the page")
	}
	if currentFilter.MayContain(pebble.TableFilter, released, page) {
		t.Error("the current filter rules out no page")
	}
	if !currentFilter.MayContain(pebble.TableFilter, filterOf(currentFilter, page), page) {
		t.Error("the current filter hides the page")
	}
}
