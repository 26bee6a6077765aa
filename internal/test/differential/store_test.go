package differential

import (
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

const roomForAllShards = 1 << 20

// residentBytes returns room for no resident shard, for a few, or for all.
func residentBytes(seed uint64) int64 {
	return pick[int64](rand.New(rand.NewPCG(seed, 3)), 0, 4<<10, roomForAllShards, roomForAllShards)
}

func (p *pipeline) openStore(t *testing.T, pl *plan.Plan, disk vfs.FS, dir string, log hclog.Logger) *pebblestate.DB {
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: dir, FS: disk, Pipeline: pl.Name, Shards: 3, CreateIfMissing: true, Logger: log,
		ResidentBytes: residentBytes(p.seed),
	}))
	db.NoteBacklog(1, false) // no shard is loaded during a backlog
	return db
}

// residents counts the commits that follow a load of resident shards.
type residents struct {
	forced  bool // each store loads its shards as soon as it has rows
	loaded  chan struct{}
	commits int
}

// watch returns the logger for the next store.
func (r *residents) watch() hclog.Logger {
	loaded := make(chan struct{})
	r.loaded = loaded
	signal := sync.OnceFunc(func() { close(loaded) })
	note := func(_ hclog.Level, msg string, _ ...any) bool {
		if msg == "loaded resident shards" {
			signal()
		}
		return true
	}
	return hclog.New(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Trace, Exclude: note})
}

func (r *residents) noteCommit(t *testing.T, db *pebblestate.DB) {
	select {
	case <-r.loaded:
		r.commits++
	default:
		if r.forced {
			r.force(t, db)
		}
	}
}

// force reads absent keys of all states, which makes their shards worth loading, and waits for the load.
func (r *residents) force(t *testing.T, db *pebblestate.DB) {
	snap := must(db.Snapshot())
	defer snap.Close()
	hasRows := false
	for _, s := range must(snap.StateDigests(t.Context())) {
		hasRows = hasRows || s.Rows > 0
		reader := must(db.State(s.State))
		for i := range 200 {
			if _, _, err := reader.Get(t.Context(), fmt.Appendf(nil, "%040d", i)); err != nil {
				t.Error(err)
				return
			}
		}
	}
	if !hasRows {
		return
	}
	select {
	case <-r.loaded:
	case <-time.After(time.Minute):
		t.Error("the store loads no shard")
	}
}

// With the normal thresholds, the other cases are too small and too short for their store to load a shard.
func TestResidentShardsKeepTheResultsOfSQL(t *testing.T) {
	resident := &residents{forced: true}
	for seed := uint64(0); seed < 10 && !t.Failed(); seed++ {
		if residentBytes(seed) == roomForAllShards {
			runCase(t, seed, map[string]int{}, resident)
		}
	}
	t.Log("commits with resident shards:", resident.commits)
	if resident.commits == 0 {
		t.Error("no commit has had resident shards")
	}
}
