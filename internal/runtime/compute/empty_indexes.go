package compute

import (
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/base/index"
)

// minLoadBytes is the minimum size of an exchange's deltas at which its tasks may check whether an index is empty. For
// smaller input, the check would cost more than it can save.
const minLoadBytes = 64 << 10

// emptyIndexes returns the plan.TaskContext.WasEmpty of the tasks after an exchange. The store must have all shards.
func (s *Stages) emptyIndexes(in *shardInput) func(name string) bool {
	mayScan := in.job.Txid == 1 && in.exchange.IsLookup() // in a fill, one delta can stand for a whole table
	if !mayScan && in.spilled == nil && deltaBytes(in.deltas) < minLoadBytes {
		return nil
	}
	var mu sync.Mutex // guards known; held during reads of the store
	known := map[string]bool{}
	return func(name string) bool {
		mu.Lock()
		defer mu.Unlock()
		empty, ok := known[name]
		if !ok {
			written := slices.ContainsFunc(in.visible, func(o Overlays) bool { return o[name] != nil })
			empty = !written && s.storesNoIndexRow(name)
			known[name] = empty
		}
		return empty
	}
}

// storesNoIndexRow reports whether the store has no row of an index. After a failed read it returns false, which only
// costs time.
func (s *Stages) storesNoIndexRow(name string) bool {
	snap, err := s.cfg.Store().Snapshot()
	if err != nil {
		return false
	}
	defer snap.Close() //nolint:errcheck // it only reads
	rows := snap.Cursor(name)
	defer rows.Close() //nolint:errcheck // it only reads
	for shard := range s.Shards {
		if key, _, err := rows.Seek(shard, index.AppendPart(nil, shard, 0)); key != nil || err != nil {
			return false
		}
	}
	return true
}
