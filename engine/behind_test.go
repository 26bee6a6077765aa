package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/pebblestate"
)

// heldCompactions keeps compactions from writing until let is closed.
type heldCompactions struct {
	vfs.FS
	let chan struct{}
}

func (h heldCompactions) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == "pebble-compaction" {
		<-h.let
	}
	return h.FS.Create(name, c)
}

// While compaction is behind by as much as the memory limit allows, no batch begins. No commit hangs for it, so that a stop is orderly; and
// the run goes on by itself once it has caught up.
func TestCompactionFallsBehind(t *testing.T) {
	padding := strings.Repeat("x", 1<<20) // each batch fills a memtable; the least limit has room for 64 tables
	endings := []string{"go on", "stop"}
	if testing.Short() {
		endings = endings[:1]
	}
	for _, then := range endings {
		t.Run(then, func(t *testing.T) {
			p := engine.New("behind", engine.WithMemoryLimit(engine.MinMemoryLimit), engine.WithBatching(engine.Batching{MaxRecords: 1, MaxPending: 1}))
			in := engine.From(p, "in", gen.New(gen.Config{Count: 2000, Partitions: 1, Make: func(_ *batch.Rand, _ int32, offset int64, rec *batch.Record) {
				rec.Value = fmt.Append(rec.Value, offset)
			}}), codec.String())
			engine.Aggregate(engine.GroupBy(in, func(string) string { return "all" }, "what"), "rows", agg.LastOf("row", func(s string) string { return s + padding }))
			fs := heldCompactions{vfs.NewMem(), make(chan struct{})}
			let := sync.OnceFunc(func() { close(fs.let) })
			defer let()
			h, err := engine.Start(t.Context(), p, engine.StoreOn(engine.Options{DataDir: t.TempDir(), BeforeClose: let}, fs))
			if err != nil {
				t.Fatal(err)
			}
			waitFor(t, h, "most of the tables", func(s engine.Status) bool { return s.Txid >= 56 })
			halt := batch.Txid(0)
			for ; halt != h.Status().Txid; time.Sleep(500 * time.Millisecond) {
				halt = h.Status().Txid
			}
			if halt > (64+pebblestate.MemTables)*pebblestate.MemTables { // a flush may take all memtables at once
				t.Errorf("batches came to a halt only at txid %d", halt)
			}
			if then == "go on" {
				let()
				waitFor(t, h, "further batches", func(s engine.Status) bool { return s.Txid > halt+10 })
			}
			h.Drain()
			if err := ended(t, h); err != nil {
				t.Error(err)
			}
		})
	}
}
