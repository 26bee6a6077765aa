package share

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Most shards of a slot are empty. Looking into one loads the block of the next row.
func TestADumpDoesNotLoadALargeRowForEachEmptyShard(t *testing.T) {
	const rows, rowBytes = 3, 1 << 20 // too large for the cache
	var reads atomic.Int64
	o := storeOn(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
			reads.Add(1)
		}
		return nil
	})), "/slot")
	o.Shards = pebblestate.DefaultShards
	o.CacheBytes = 1
	must := (&cluster{t: t}).must
	db, err := pebblestate.Open(t.Context(), o)
	must(err)
	set := &state.WriteSet{State: "wide", Shards: make([][]state.Write, o.Shards)}
	for i := range rows {
		w := state.Write{Op: state.Set, Key: fmt.Append(nil, i), Value: bytes.Repeat([]byte{1}, rowBytes)}
		shard := &set.Shards[state.ShardOf(w.Key, o.Shards)]
		*shard = append(*shard, w)
	}
	commit := pebblestate.Commit{Entry: txstate.Entry{Txid: 1}, Sets: []*state.WriteSet{set}}
	must(db.Commit(t.Context(), []pebblestate.Commit{commit}))
	must(db.Close())
	db, err = pebblestate.Open(t.Context(), o) // the rows are now in a table
	must(err)
	defer db.Close()
	snap, err := db.Snapshot()
	must(err)
	defer snap.Close()

	reads.Store(0)
	got := 0
	for p := (page{more: true}); p.more; got += len(p.rows) {
		p, err = dump{snap: snap, shards: o.Shards}.page(t.Context(), p.next)
		must(err)
	}
	if n := reads.Load(); got != rows || n < rows || n > 10*rows {
		t.Errorf("the dump has %d of %d rows, and took %d reads of tables", got, rows, n)
	}
}
