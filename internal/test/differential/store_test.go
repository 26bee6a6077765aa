package differential

import (
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// openStore opens the store of a case. It has room for no resident shard, for a few, or for all.
func (p *pipeline) openStore(t *testing.T, pl *plan.Plan, disk vfs.FS, dir string, log hclog.Logger) *pebblestate.DB {
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: dir, FS: disk, Pipeline: pl.Name, Shards: 3, CreateIfMissing: true, Logger: log,
		ResidentBytes: pick[int64](rand.New(rand.NewPCG(p.seed, 3)), 0, 4<<10, 1<<20, 1<<20),
	}))
	db.NoteBacklog(1, false) // no shard is loaded during a backlog
	return db
}

// residents counts the commits that follow a load of resident shards.
type residents struct {
	pause   time.Duration // after each commit, until shards are loaded
	loaded  atomic.Bool
	commits int
}

// watch returns the logger for the next store.
func (r *residents) watch() hclog.Logger {
	r.loaded.Store(false)
	note := func(_ hclog.Level, msg string, _ ...any) bool {
		if msg == "loaded resident shards" {
			r.loaded.Store(true)
		}
		return true
	}
	return hclog.New(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Trace, Exclude: note})
}

func (r *residents) noteCommit() {
	if r.loaded.Load() {
		r.commits++
		return
	}
	time.Sleep(r.pause)
}

// With the normal thresholds, most cases end before their store begins to load shards. This test slows its cases down,
// and runs as many as it takes.
func TestResidentShardsKeepTheResultsOfSQL(t *testing.T) {
	const wanted, maxCases = 20, 200
	resident := &residents{pause: 100 * time.Millisecond}
	for seed := *first; resident.commits < wanted && !t.Failed(); seed++ {
		if seed == *first+maxCases {
			t.Fatalf("only %d commits have had resident shards", resident.commits)
		}
		runCase(t, seed, map[string]int{}, resident)
	}
}
