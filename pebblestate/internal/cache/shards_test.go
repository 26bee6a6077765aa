package cache

import (
	"maps"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/state"
)

func newTestCache(shards int) *Cache {
	limit := new(atomic.Int64)
	limit.Store(1 << 20)
	return New(NewBudget(limit, NewResidency(1<<20, nil, func() {})), shards)
}

// writingAll returns a commit that sets a key in each shard.
func writingAll(shards int, key []byte) *state.WriteSet {
	set := new(state.WriteSet)
	for range shards {
		set.Shards = append(set.Shards, []state.Write{{Op: state.Set, Key: key, Value: []byte("value")}})
	}
	return set
}

func TestOnlyShardsThatAreReadTakeMemory(t *testing.T) {
	for _, shards := range []int{4, 256} {
		c := newTestCache(shards)
		key := []byte{state.IndexMark, 1}
		set := writingAll(shards, key)
		c.SplitGaps(set, 1)
		c.Commit(1, set)
		c.Gaps(0, 1)
		if c.shards.slots.Load() != nil {
			t.Errorf("a state with %d shards takes memory before its first read", shards)
		}
		c.Get(3, key)
		c.Commit(2, set)
		if value, _, _ := c.Get(3, key); string(value) != "value" {
			t.Errorf("the shard that was read has cached %q", value)
		}
		if n := len(maps.Collect(c.shards.all())); n != 1 {
			t.Errorf("%d of %d shards exist, want 1", n, shards)
		}
	}
}

func TestANewShardRefusesAGapThatACommitHasFilled(t *testing.T) {
	c := newTestCache(1)
	c.SplitGaps(writingAll(1, []byte{state.IndexMark, 5}), 2)
	c.AddGap(0, Gap{From: []byte{state.IndexMark, 1}, To: []byte{state.IndexMark, 9}, Since: 1})
	if gaps := c.Gaps(0, 2); len(gaps) != 0 {
		t.Errorf("%v hides a row", gaps)
	}
	c.AddGap(0, Gap{From: []byte{state.IndexMark, 6}, To: []byte{state.IndexMark, 9}, Since: 2})
	if gaps := c.Gaps(0, 2); len(gaps) != 1 {
		t.Errorf("got %v, want the gap of the current version", gaps)
	}
}
