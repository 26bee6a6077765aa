package pebblestate

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/state"
)

func TestSizeSamplesWholeShards(t *testing.T) {
	const shards, rowBytes = 8, 10
	for name, c := range map[string]struct {
		rows []int // of each shard
		part int
		want int64
	}{
		"a small state is counted":      {[]int{0, 3, 0, 0, 0, 0, 0, 4}, 1, 7},
		"a large one is extrapolated":   {[]int{enoughRows - 1, 5, 900}, 1, (enoughRows + 4) * 4},
		"a part has a share of shards":  {[]int{0, enoughRows, 0, 0, 0, 900}, 4, enoughRows * 2},
		"the last share can be shorter": {[]int{0, 0, 0, 0, 0, 0, enoughRows}, 3, enoughRows},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(vfs.NewMem())
			o.Shards = shards
			db := mustOpen(t, o)
			defer mustClose(t, db)
			var writes []state.Write
			left := append(c.rows, make([]int, shards-len(c.rows))...)
			for i := range 2 * shards * enoughRows {
				key := fmt.Sprintf("%09d", i)
				if shard := state.ShardOf([]byte(key), shards); left[shard] > 0 {
					left[shard]--
					writes = append(writes, set(key, "v"))
				}
			}
			mustCommit(t, db, commitOf(1, setOf("s", shards, writes...)))
			snap, err := db.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			defer snap.Close()
			got, err := snap.PartSize(t.Context(), "s", c.part)
			if want := (Size{Keys: c.want, Bytes: c.want * rowBytes}); got != want || err != nil {
				t.Errorf("got %+v, %v; want %+v", got, err, want)
			}
		})
	}
}
