package pebblestate

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// A queue grows beyond what is cached, and is then emptied. Other keys surround it.
func TestQueueHeadsFollowCommits(t *testing.T) {
	o := testOptions(vfs.NewMem())
	db := mustOpen(t, o)
	defer mustClose(t, db)
	rng := rand.New(rand.NewPCG(1, 2))
	keyAt := func(n int) string { return fmt.Sprintf("q%06d", n) }
	queued := map[string]bool{}
	var due []string
	const rounds = 40
	for n := range rounds {
		writes := map[string]state.Write{"p": set("p", ""), "r": set("r", "")}
		for _, key := range due {
			writes[key] = del(key)
		}
		for i := 0; n < 10 && i < 600; i++ {
			key := keyAt(1000*n + rng.IntN(25_000))
			writes[key] = []state.Write{set(key, ""), set(key, ""), del(key)}[i%3]
		}
		for key, w := range writes {
			delete(queued, key)
			if w.Op == state.Set && key[0] == 'q' {
				queued[key] = true
			}
		}
		mustCommit(t, db, commitOf(batch.Txid(n+1), setOf("s", o.Shards, slices.Collect(maps.Values(writes))...)))

		from, to := keyAt(1000*n), keyAt(1000*n+1000)
		if n == 20 {
			from = "q" // below the cached head
		}
		keys, next, err := db.QueueHead(t.Context(), "s", []byte("q"), []byte(from), []byte(to))
		all := slices.Sorted(maps.Keys(queued))
		stop, _ := slices.BinarySearch(all, to)
		due = all[:stop]
		same := slices.EqualFunc(keys, due, func(a []byte, b string) bool { return string(a) == b })
		if want := append(all, "")[stop]; err != nil || !same || string(next) != want {
			t.Fatalf("round %d: %d keys and then %q, want %d and %q: %v", n, len(keys), next, len(due), want, err)
		}
	}
	scans := db.current.Load().states["s"].cache.Stats().QueueScans
	if len(queued) > 0 || scans < 3 || scans > rounds/4 {
		t.Errorf("%d scans; %d keys are left", scans, len(queued))
	}
}
