package longlist

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Each batch adds far less than the distance between two checks, and other rows come before the long one.
func TestWatchRefusesARowSoonAfterTheLimit(t *testing.T) {
	const limit, added = 1 << 20, 100
	for shard := range 200 {
		var w Watch
		size, checks := 0, 0
		for txid := batch.Txid(1); size < 2*limit; txid++ {
			w.Begin(Copies*limit, txid, shard)
			w.Due(shard * 1000)
			size += added
			if w.Due(added) {
				checks++
				if w.Check(size, phrase.Plain("row")) != nil {
					break
				}
			}
		}
		if size <= limit || size >= 2*limit || checks > 3*checksPerLimit {
			t.Errorf("shard %d: stopped at %d bytes after %d checks", shard, size, checks)
		}
	}
}
