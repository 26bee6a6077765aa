package pebblestate

import (
	"fmt"
	"iter"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/pebblestate/internal/upkeep"
	"github.com/tridentd/tridentd/state"
)

// write commits one write for each of n keys of an index in shard 0.
func (l *loaded) write(n int, op func(key string) state.Write) {
	writes := make([]state.Write, n)
	for i := range writes {
		writes[i] = op(fmt.Sprintf("\xff\x00\x00%06d", i))
	}
	l.txid++
	s := setOf("s", l.Shards(), writes...)
	l.NoteBacklog(l.txid, false)
	mustCommit(l.t, l.DB, commitOf(l.txid, s))
	l.model.apply(s)
}

// entries returns how many entries a scan of all rows visits, once the database has nothing left to do.
func (l *loaded) entries() int {
	l.depth()
	it, err := pebbleOf(l.DB).NewIter(&pebble.IterOptions{LowerBound: []byte{kindRow}})
	if err != nil {
		l.t.Fatal(err)
	}
	defer it.Close() //nolint:errcheck // it only reads
	for more := it.First(); more; {
		more = it.Next()
	}
	return it.Stats().ForwardStepCount[pebble.InternalIterCall]
}

func TestScansPayForDroppingDeletedRows(t *testing.T) {
	const deleted, live = 2000, 10
	const enough = upkeep.CompactionBytes / upkeep.StepBytes / deleted * 5 / 4
	first := func(rows iter.Seq2[Row, error]) error {
		for _, err := range rows {
			return err
		}
		return nil
	}
	scans := map[string]func(*Snapshot) error{
		"in key order": func(s *Snapshot) error { return first(s.Scan(t.Context(), "s", nil, nil)) },
		"of a shard":   func(s *Snapshot) error { return first(s.ScanShard(t.Context(), "s", 0, nil, nil)) },
		"as stored": func(s *Snapshot) error {
			_, err := ReadStored(s, "s", nil, func(_, _ []byte) bool { return true })
			return err
		},
	}
	for name, scan := range scans {
		for _, deep := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, rows below the base level: %t", name, deep), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := openLoaded(t, func(o *Options) {
						o.ingestKeys, o.MemTableBytes = ingestKeys, 4<<20
						if deep {
							o.baseLevelBytes = 32 << 10
						}
					})
					value := make([]byte, 64)
					l.write(deleted+live, func(key string) state.Write {
						_, _ = l.random.Read(value) // it never fails
						return set(key, string(value))
					})
					if deep {
						l.compactAll()
					}
					l.write(deleted, del)
					for _, times := range []int{enough / 8, enough} {
						if n := l.entries(); n < deleted {
							t.Fatalf("before %d scans, there are only %d entries", times, n)
						}
						for range times {
							s, err := l.Snapshot()
							if err != nil {
								t.Fatal(err)
							}
							if err := also(scan(s), s.Close()); err != nil {
								t.Fatal(err)
							}
						}
					}
					if n := l.entries(); n != live {
						t.Errorf("a scan of %d rows visits %d entries", live, n)
					}
					mustHold(t, l.DB, l.model)
				})
			})
		}
	}
}

func TestTombstonesDoNotPileUpWithoutReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows = 30_000
		l := openLoaded(t, func(*Options) {})
		insert := func(key string) state.Write { return set(key, "") }
		l.write(rows, insert)
		l.write(rows, del)
		l.depth() // Pebble loads the statistics of the table
		l.write(1, insert)
		if n := l.entries(); n != 1 {
			t.Errorf("a scan of one row visits %d entries", n)
		}
	})
}

func (l *loaded) compactAll() {
	if err := pebbleOf(l.DB).Compact(l.t.Context(), []byte{0}, []byte{0xff}, false); err != nil {
		l.t.Fatal(err)
	}
}

func TestACompactionForReadsLeavesTheLedgerAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLoaded(t, func(*Options) {})
		history := make([]byte, 6<<20)
		_, _ = l.random.Read(history) // it never fails
		if err := pebbleOf(l.DB).Set(txidKey(kindChanges, 0), history, pebble.Sync); err != nil {
			t.Fatal(err)
		}
		l.load(1, 1<<10, true)
		l.compactAll()
		large := func() pebble.TableNum {
			tables := slices.Concat(l.tables()...)
			return tables[slices.IndexFunc(tables, func(t pebble.SSTableInfo) bool { return t.Size > 6<<20 })].FileNum
		}
		before := large()
		l.load(8, 128<<10, true)
		l.NoteBacklog(l.txid+1, false)
		if depth := l.depth(); depth != 0 {
			t.Errorf("the rows of level 0 are still %d deep", depth)
		}
		if large() != before {
			t.Error("the ledger has been rewritten")
		}
		mustHold(t, l.DB, l.model)
	})
}
