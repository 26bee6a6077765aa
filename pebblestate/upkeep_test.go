package pebblestate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate/internal/upkeep"
	"github.com/tridentd/tridentd/state"
)

// loaded is a database in which each commit is a table that overlaps all others.
type loaded struct {
	*DB
	t      *testing.T
	model  model
	txid   batch.Txid
	random *rand.ChaCha8
}

func openLoaded(t *testing.T, tune func(*Options)) *loaded {
	o := testOptions(vfs.NewMem())
	o.ingestKeys = 1
	tune(&o)
	l := &loaded{DB: mustOpen(t, o), t: t, model: model{}, random: rand.NewChaCha8([32]byte{})}
	t.Cleanup(func() { mustClose(t, l.DB) })
	return l
}

// load commits batches of new keys, each with about size bytes that do not compress.
func (l *loaded) load(batches, size int, backlog bool) {
	for range batches {
		l.txid++
		writes, value := make([]state.Write, 32), make([]byte, size/32)
		for i := range writes {
			_, _ = l.random.Read(value) // it never fails
			writes[i] = set(fmt.Sprint(i, "-", l.txid), string(value))
		}
		s := setOf("s", l.Shards(), writes...)
		l.NoteBacklog(l.txid, backlog)
		mustCommit(l.t, l.DB, commitOf(l.txid, s))
		l.model.apply(s)
	}
}

// depth returns that of the rows in level 0 once the database has nothing left to do.
func (l *loaded) depth() int {
	time.Sleep(time.Minute)
	synctest.Wait()
	return l.rowTablesInLevel0()
}

func (l *loaded) rowTablesInLevel0() int {
	return len(slices.DeleteFunc(l.tables()[0], func(t pebble.SSTableInfo) bool { return precedesRows(t.Largest.UserKey) }))
}

func (l *loaded) tables() [][]pebble.SSTableInfo {
	levels, err := pebbleOf(l.DB).SSTables()
	if err != nil {
		l.t.Fatal(err)
	}
	return levels
}

func TestTheEndOfABacklogCompacts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLoaded(t, func(*Options) {})
		l.load(8, 128<<10, true)
		if depth := l.depth(); depth < 7 {
			t.Fatalf("during the backlog, level 0 is only %d deep", depth)
		}

		l.NoteBacklog(l.txid+1, false)
		time.Sleep(upkeep.BacklogGrace / 2)
		l.load(1, 128<<10, true)
		if depth := l.depth(); depth < 8 {
			t.Fatalf("after a pause in the backlog, level 0 is only %d deep", depth)
		}

		l.NoteBacklog(l.txid+2, false)
		if depth := l.depth(); depth < 8 {
			t.Fatalf("with the last batch of the backlog in flight, level 0 is only %d deep", depth)
		}
		l.load(1, 128<<10, false)
		if depth := l.depth(); depth != 0 {
			t.Fatalf("after the backlog, level 0 is %d deep", depth)
		}

		l.load(3, 4<<10, false)
		if depth := l.depth(); depth != 3 {
			t.Errorf("three small tables leave level 0 %d deep, but do not pay for rewriting the store", depth)
		}
		mustHold(t, l.DB, l.model)
	})
}

func TestReadsPayForACompaction(t *testing.T) {
	seek := func(s *Snapshot, n int) error {
		c := s.Cursor("s")
		for i := range n {
			if _, _, err := c.SeekBefore(i%s.Shards(), []byte{state.IndexMark, 1}); err != nil {
				return err
			}
		}
		return c.Close()
	}
	get := func(s *Snapshot, n int) (err error) {
		for i := 0; i < n && err == nil; i++ {
			_, _, err = s.Get(t.Context(), "s", []byte("1-1"))
		}
		return err
	}
	for name, read := range map[string]func(*Snapshot, int) error{"seeks": seek, "gets": get} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const tables, enough = 16, upkeep.CompactionBytes / upkeep.ProbeBytes / 16 * 3 / 2
				l := openLoaded(t, func(*Options) {})
				l.load(tables, 1<<10, false)
				for _, reads := range []int{enough / 4, enough} {
					if depth := l.depth(); depth < tables-1 {
						t.Fatalf("before %d reads, level 0 is only %d deep", reads, depth)
					}
					s, err := l.Snapshot()
					if err != nil {
						t.Fatal(err)
					}
					if err := also(read(s, reads), s.Close()); err != nil {
						t.Fatal(err)
					}
					l.load(1, 1<<10, false)
				}
				if depth := l.depth(); depth > 1 {
					t.Errorf("level 0 is still %d deep", depth)
				}
				mustHold(t, l.DB, l.model)
			})
		})
	}
}

// readBacklog returns a database after a backlog that has read enough for all shards to become resident.
func readBacklog(t *testing.T, residentBytes int64) *loaded {
	l := openLoaded(t, func(o *Options) { o.ResidentBytes = residentBytes })
	l.load(12, 64<<10, true)
	r, err := l.State("s")
	for i := 0; i < 4000 && err == nil; i++ {
		_, _, err = r.Get(t.Context(), fmt.Append(nil, "absent", i))
	}
	if err != nil {
		t.Fatal(err)
	}
	l.NoteBacklog(l.txid+1, false)
	return l
}

func TestResidentShardsPostponeTheCompaction(t *testing.T) {
	scan := func(l *loaded) error {
		s, err := l.Snapshot()
		if err != nil {
			return err
		}
		for i := 0; i < 60 && err == nil; i++ {
			_, err = ReadStored(s, "s", nil, func(_, _ []byte) bool { return true })
		}
		return also(err, s.Close())
	}
	exit := func(l *loaded) error { return l.CompactForReads(l.t.Context()) }
	for name, end := range map[string]func(*loaded) error{"until scans": scan, "until the run ends": exit} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := readBacklog(t, 16<<20)
				depth := l.depth()
				if n := residentShards(l.DB, "s"); depth < 11 || n != l.Shards() {
					t.Fatalf("after the backlog, level 0 is %d deep, and %d shards are resident", depth, n)
				}
				if err := end(l); err != nil {
					t.Fatal(err)
				}
				if depth := l.depth(); depth != 0 {
					t.Errorf("level 0 is still %d deep", depth)
				}
				mustHold(t, l.DB, l.model)
			})
		})
	}
}

func TestRowsThatCannotAllBeResidentAreCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if depth := readBacklog(t, 512<<10).depth(); depth != 0 {
			t.Errorf("after the backlog, level 0 is %d deep", depth)
		}
	})
}

func TestCompactForReadsLeavesTheLowerLevelsAlone(t *testing.T) {
	l := openLoaded(t, func(o *Options) { o.baseLevelBytes = 2 << 20 })
	compact := func() (bottom uint64) {
		t.Helper()
		if err := l.CompactForReads(t.Context()); err != nil {
			t.Fatal(err)
		}
		m := pebbleOf(l.DB).Metrics()
		if depth := l.rowTablesInLevel0(); depth != 0 {
			t.Fatalf("level 0 is %d deep", depth)
		}
		return m.Levels[len(m.Levels)-1].TableBytesCompacted
	}
	l.load(10, 512<<10, true)
	before := compact()
	l.load(10, 64<<10, true)
	if after := compact(); before == 0 || after != before {
		t.Errorf("compactions had written %d bytes to the last level, and now %d", before, after)
	}
	mustHold(t, l.DB, l.model)
}

func TestCompactForReadsWaitsForTheCompactionsThatFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLoaded(t, func(o *Options) { o.FS, o.baseLevelBytes = slowCompactions{o.FS}, 256<<10 })
		for range 2 {
			l.load(10, 256<<10, true)
			if err := l.CompactForReads(t.Context()); err != nil {
				t.Fatal(err)
			}
			if m := pebbleOf(l.DB).Metrics(); upkeep.CallsForCompaction(m) {
				t.Fatalf("compactions are left to do:\n%s", m)
			}
		}
		mustHold(t, l.DB, l.model)
	})
}

// slowCompactions takes a second for each table that a compaction writes.
type slowCompactions struct{ vfs.FS }

func (s slowCompactions) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == compactionOutput {
		time.Sleep(time.Second)
	}
	return s.FS.Create(name, c)
}

func TestTheBlockCacheFillsOnlyItsCurrentSize(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.MaxCacheBytes = 64 << 20
	db := mustOpen(t, o)
	defer mustClose(t, db)
	db.upkeep.Stop()
	db.cacheSize.Set(o.CacheBytes)
	fillTables(t, db, 8<<20)
	if first, second := missesOfScan(t, db), missesOfScan(t, db); second < first/2 {
		t.Errorf("two scans of 8 MiB missed a cache of 1 MiB %d and %d times", first, second)
	}
	db.cacheSize.Set(o.MaxCacheBytes)
	if first, second := missesOfScan(t, db), missesOfScan(t, db); second > first/10 {
		t.Errorf("two scans missed the grown cache %d and %d times", first, second)
	}
}
