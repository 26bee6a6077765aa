package share

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

func wantError(t *testing.T, err error, kind batch.Kind, text string) {
	t.Helper()
	if err == nil || batch.KindOf(err) != kind || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want a %v error with %q", err, kind, text)
	}
}

// A slot is disturbed before and after each commit, and the store is gathered and seeded again in between.
func TestSharesFollowTheOracle(t *testing.T) {
	seeds := uint64(3)
	if testenv.Full() {
		seeds = 100
	} else if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		c := newCluster(t, seed)
		for generation := uint64(1); generation <= 2; generation++ {
			for range c.rand.IntN(3) {
				c.commit(c.draw(10, 4))
			}
			c.seed(generation)
			old := c.crashed(0)
			disturb := func() {
				switch slot := c.rand.IntN(testSlots); c.rand.IntN(10) {
				case 0:
					c.restart(slot, c.crashed(slot))
				case 1:
					c.restart(slot, vfs.NewCrashableMem())
				case 2: // the slot returns to a worker that had it earlier
					disk := old
					old = c.crashed(0)
					c.restart(0, disk)
				case 3, 4:
					c.must(c.shares[slot].Compact(t.Context()))
				}
			}
			for range 15 {
				if c.rand.IntN(3) == 0 {
					c.prepare(c.draw(10, 4), c.rand.IntN(testSlots))
					disturb()
				}
				a := c.draw(10, 4)
				for slot := range testSlots {
					c.prepare(a, slot)
					disturb()
				}
				c.commit(a)
				disturb()
				for _, s := range c.shares {
					if s.applied.mark.Txid < a.ref.Txid {
						c.must(s.Apply(t.Context(), a.ref))
					}
				}
				disturb()
				c.check(c.snapshot(c.master), c.want)
			}
			c.prepare(c.draw(10, 4), 1)
			c.must(Gather(t.Context(), c.master, c))
			if p := c.master.Placement(); p.Generation != 0 {
				t.Fatalf("the gathered store has the placement %+v", p)
			}
			c.check(c.snapshot(c.master), c.want)
		}
	}
}

func TestLargeStatesArePaged(t *testing.T) {
	keys, size := 1000, 3000
	if testing.Short() {
		keys, size = 40, 50_000 // few rows, which still fill a page
	}
	c := newCluster(t, 1)
	c.commit(c.draw(keys, size))
	c.seed(1)
	if n := len(c.journals[0].content.image); n < 5 {
		t.Fatalf("the image has %d records, so no state has several pages", n)
	}
	c.restart(0, vfs.NewCrashableMem())
	c.check(c.snapshot(c.master), c.want)
}

func TestLatePagesEndAfterOneRowOrShard(t *testing.T) {
	c := newCluster(t, 1)
	c.commit(c.draw(20, 4))
	d := dump{snap: c.snapshot(c.master), shards: testShards, deadline: time.Now()}
	defer d.snap.Close()
	names, err := statesOf(d.snap)
	c.must(err)
	want := 0 // a page for each row, and for each empty shard
	for _, name := range names {
		used := map[int]bool{}
		for key := range c.want[name] {
			used[state.ShardOf([]byte(key), testShards)] = true
		}
		want += len(c.want[name]) + testShards - len(used)
	}
	pages := 0
	for p := (page{more: true}); p.more; pages++ {
		p, err = d.page(t.Context(), p.next)
		c.must(err)
		if len(p.rows) > 1 {
			t.Fatalf("a page has %d rows", len(p.rows))
		}
		for _, row := range p.rows {
			delete(c.want[p.state], string(row.Key))
		}
	}
	if pages != want {
		t.Errorf("%d pages, want %d", pages, want)
	}
	for name, missing := range c.want {
		if len(missing) > 0 {
			t.Errorf("the pages lack %d rows of %s", len(missing), name)
		}
	}
}

// Most pages are empty here, and must not be taken for the last one.
func TestSlowSeedsAndCopiesAreAnsweredInManyPages(t *testing.T) {
	usual := pageTime
	pageTime = 0
	t.Cleanup(func() { pageTime = usual })
	c := newCluster(t, 1)
	c.commit(c.draw(5, 4))
	var requests atomic.Int64
	checkRequests := func(what string, passes int64) {
		t.Helper()
		if n := requests.Swap(0); n < passes*testShards {
			t.Errorf("%s took %d requests, want at least one for each shard in %d passes", what, n, passes)
		}
	}

	askMaster := func(ctx context.Context, request []byte) ([]byte, error) {
		requests.Add(1)
		return c.ask(ctx, request)
	}
	c.must(c.master.Place(t.Context(), placement(1, false)))
	for _, s := range c.shares {
		c.must(s.Seed(t.Context(), 1, c.last.Txid, askMaster))
	}
	c.must(c.master.Place(t.Context(), placement(1, true)))
	checkRequests("the seed", 1)
	c.check(c.snapshot(c.master), c.want)

	askSlot := func(ctx context.Context, slot int, request []byte) ([]byte, error) {
		requests.Add(1)
		return c.shares[slot].Serve(ctx, request)
	}
	copied := rows{"counts": {}, "nodes": {}}
	put := func(name string, page []pebblestate.Row) error {
		for _, row := range page {
			copied[name][string(row.Key)] = string(row.Value)
		}
		return nil
	}
	at := pebblestate.Point{Generation: 1, Txid: c.last.Txid}
	c.must(NewRemote(testSlots, nil, askSlot).Copy(t.Context(), at, put))
	checkRequests("the copy", testSlots)
	for name, got := range copied {
		if len(got) == 0 || !maps.Equal(got, c.want[name]) {
			t.Errorf("the copy of %s is %q, want %q", name, got, c.want[name])
		}
	}
}

func TestCheckpointIsWhole(t *testing.T) {
	c := newCluster(t, 2)
	c.commit(c.draw(20, 4))
	c.seed(1)
	c.run(c.draw(20, 4))
	_, err := c.master.Checkpoint(t.Context(), "/copy")
	c.must(err)
	db, err := pebblestate.Open(t.Context(), storeOn(pebblestate.PartOptions(c.master, "").FS, "/copy"))
	c.must(err)
	defer db.Close()
	c.check(c.snapshot(db), c.want)
	sets, _, err := db.Changes(t.Context(), c.last.Txid)
	c.must(err)
	if len(sets) != 3 || len(slices.Concat(sets[0].Shards...)) == 0 {
		t.Errorf("the changes of a placed state were not kept: %+v", sets)
	}
}

func TestReadsAreAsOfTheSnapshot(t *testing.T) {
	c := newCluster(t, 3)
	c.seed(1)
	c.run(c.draw(20, 4))
	before, expired, was := c.snapshot(c.master), c.snapshot(c.master), c.want
	defer expired.Close()
	a := c.draw(20, 4)
	for slot := range testSlots {
		c.prepare(a, slot)
	}
	c.commit(a)
	ahead := c.snapshot(c.master)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := ahead.Get(cancelled, "counts", []byte("a1"))
	wantError(t, err, batch.Transient, "has not reached txid 2")

	applied := make(chan error)
	go func() {
		var err error
		for _, s := range c.shares {
			err = errors.Join(err, s.Apply(t.Context(), a.ref))
		}
		applied <- err
	}()
	c.check(ahead, c.want)
	c.must(<-applied)
	c.check(before, was)

	for _, s := range c.shares {
		s.history.expire(time.Now().Add(2 * keepPaged))
	}
	_, _, err = expired.Get(t.Context(), "counts", []byte("a1"))
	wantError(t, err, batch.Transient, "no longer has the rows as of txid 1")
	c.check(c.snapshot(c.master), c.want)
}

func TestOpenRebuildsOnlyWhenItMust(t *testing.T) {
	c := newCluster(t, 4)
	c.seed(1)
	stale := c.crashed(0)
	c.run(c.draw(20, 4))
	c.run(c.draw(20, 4))
	c.restart(0, stale)
	if c.journals[0].imageReads != 0 {
		t.Error("a directory that the journal continues was rebuilt")
	}
	damaged := c.crashed(0)
	c.must(damaged.RemoveAll("/slot/db"))
	c.restart(0, damaged)
	if c.journals[0].imageReads != 1 {
		t.Error("a damaged directory was not rebuilt")
	}
	c.check(c.snapshot(c.master), c.want)
}

func TestSmallSlotGetsAnImageAfterAPause(t *testing.T) {
	c := newCluster(t, 7)
	c.seed(1)
	s := c.shares[0]
	s.cfg.compactBytes = 0
	imaged := func() bool {
		before := c.journals[0].content.head.Image
		c.must(s.Compact(t.Context()))
		return c.journals[0].content.head.Image > before
	}
	write := func(bytes int) {
		value := make([]byte, bytes)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		set := &state.WriteSet{State: "blobs", Shards: make([][]state.Write, s.DB().Shards())}
		set.Shards[state.ShardOf([]byte("k"), len(set.Shards))] = []state.Write{{Key: []byte("k"), Value: value}}
		ref := protocol.Ref{Txid: s.applied.mark.Txid + 1}
		c.must(s.Append(t.Context(), ref, ref.Txid-1, []*state.WriteSet{set}, nil, ""))
		c.must(s.Apply(t.Context(), ref))
	}
	write(minCompactBytes / 2)
	s.imaged = time.Now().Add(-imagePause)
	if imaged() {
		t.Error("an image has replaced few writes")
	}
	write(minCompactBytes / 2)
	s.imaged = time.Now().Add(time.Hour)
	if imaged() {
		t.Error("an image was written during the pause")
	}
	s.imaged = time.Now().Add(-imagePause)
	if !imaged() {
		t.Error("no image was written after the pause")
	}
}

func TestInterruptedSeedKeepsTheJournal(t *testing.T) {
	c := newCluster(t, 5)
	c.seed(1)
	c.run(c.draw(20, 4))
	c.must(Gather(t.Context(), c.master, c))
	c.must(c.master.Place(t.Context(), placement(2, false)))
	c.journals[0].failReplace = true
	wantError(t, c.shares[0].Seed(t.Context(), 2, c.last.Txid, c.ask), batch.Transient, errInjected.Error())
	c.must(c.shares[0].Close())
	if r := c.open(0); r.Generation != 1 || r.Applied != 0 || len(r.Pending) != 1 {
		t.Fatalf("restored %+v, want generation 1 with txid 1 pending", r)
	}
	c.journals[0].failReplace = false
	c.seed(2)
	c.check(c.snapshot(c.master), c.want)
}

func TestDamagedJournalIsRefused(t *testing.T) {
	for want, damage := range map[string]func(*memoryView){
		"wrong checksum": func(v *memoryView) { v.writes[1] = append(slices.Clone(v.writes[1]), 0) },
		"follow the one": func(v *memoryView) { v.writes, v.ends = v.writes[1:], v.ends[1:] },
		"records end at": func(v *memoryView) { v.writes, v.ends = v.writes[:1], v.ends[:1] },
		"is incomplete":  func(v *memoryView) { v.image = v.image[:1] },
	} {
		c := newCluster(t, 6)
		c.seed(1)
		for range 3 {
			c.run(c.draw(5, 4))
		}
		intact := c.journals[2].content
		c.journals[2].content.writes = slices.Clone(intact.writes)
		damage(&c.journals[2].content)
		cfg := c.config(2)
		cfg.Store.FS = vfs.NewMem()
		_, _, err := Open(t.Context(), cfg)
		wantError(t, err, batch.Permanent, want)
		wantError(t, Gather(t.Context(), c.master, c), batch.Permanent, want)

		c.journals[2].content = intact
		c.must(Gather(t.Context(), c.master, c))
		c.check(c.snapshot(c.master), c.want)
	}
}

func TestGatherChecksTheAttempt(t *testing.T) {
	c := newCluster(t, 7)
	c.seed(1)
	a := c.draw(5, 4)
	c.prepare(a, 0)
	c.prepare(c.draw(5, 4), 1)
	c.commit(a)
	wantError(t, Gather(t.Context(), c.master, c), batch.Permanent, "and the ledger has committed")
}
