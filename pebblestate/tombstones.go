package pebblestate

import (
	"github.com/cockroachdb/pebble/v2"
)

// maxRangeDeletions is how many range deletions a memtable takes before it is flushed. It corresponds to 16 dropped
// windows. There are two reasons for the limit. After each new range deletion, the next read sorts all those in the
// memtable. And those of an SSTable form one block, which every iterator loads, so it must fit in the block cache.
const maxRangeDeletions = 16 * DefaultShards

// limitRangeDeletions starts a flush if the memtable has no room for the range deletions of b, which is applied next.
func limitRangeDeletions(db *DB, b *pebble.Batch) error {
	var n int64
	for r := b.Reader(); len(r) > 0; {
		kind, _, _, _, err := r.Next()
		if err != nil {
			return err
		}
		if kind == pebble.InternalKeyKindRangeDelete {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	if total := db.rec.rangeDeletions.Add(n); total <= maxRangeDeletions || total == n {
		return nil
	}
	db.rec.rangeDeletions.Store(n)
	_, err := pebbleOf(db).AsyncFlush()
	return err
}
