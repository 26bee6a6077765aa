package pebblestate

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
)

// TestWhatIsIngested runs on a file system without links.
func TestWhatIsIngested(t *testing.T) {
	o := testOptions(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpLink {
			return syscall.EPERM
		}
		return nil
	})))
	db := mustOpen(t, o)
	defer mustClose(t, db)
	small, large := setOf("a", o.Shards, add("n", 1), set("s", "x"), del("d")), setOf("b", o.Shards, counts(ingestKeys, 1)...)
	dropping := *large
	dropping.DropWindows = [][]byte{[]byte("k00")}
	m, txid := model{}, batch.Txid(0)
	for _, c := range []struct {
		name    string
		batches [][]*state.WriteSet
		tables  uint64
	}{
		{"few keys", [][]*state.WriteSet{{small}}, 0},
		{"many keys, the younger state first", [][]*state.WriteSet{{large, small}}, 1},
		{"dropped windows", [][]*state.WriteSet{{&dropping}}, 0},
		{"batches with the same keys and partition", [][]*state.WriteSet{{large, small}, {small}}, 1},
	} {
		var commits []Commit
		for _, sets := range c.batches {
			txid++
			commits = append(commits, commitOf(txid, sets...))
			for _, s := range sets {
				m.apply(s)
			}
		}
		before := pebbleOf(db).Metrics().Ingest.Count
		mustCommit(t, db, commits...)
		if got := pebbleOf(db).Metrics().Ingest.Count - before; got != c.tables {
			t.Errorf("%s: %d tables were ingested, want %d", c.name, got, c.tables)
		}
		if ps := positionsOf(t, db); len(ps) != 1 || ps[0] != commits[len(commits)-1].Positions[0] {
			t.Errorf("%s: positions %v", c.name, ps)
		}
	}
	mustHold(t, db, m)
}

// A read of the small state need not consult the table of a large one, whichever side of it that is on.
func TestLargeStatesHaveTablesOfTheirOwn(t *testing.T) {
	o := testOptions(vfs.NewMem())
	db := mustOpen(t, o)
	defer mustClose(t, db)
	sets := []*state.WriteSet{
		setOf("a", o.Shards, counts(ingestKeys, 1)...), setOf("small", o.Shards, set("s", "x")), setOf("b", o.Shards, counts(ownTableKeys, 1)...),
	}
	mustCommit(t, db, commitOf(1, sets...))
	m := model{}
	for _, s := range sets {
		m.apply(s)
	}
	mustHold(t, db, m)
	prefix := db.current.Load().states["small"].prefix
	levels, err := pebbleOf(db).SSTables(pebble.WithProperties(), pebble.WithKeyRangeFilter(prefix, enc.PrefixEnd(prefix)))
	if err != nil {
		t.Fatal(err)
	}
	if tables := slices.Concat(levels...); len(tables) != 1 || tables[0].Properties.NumEntries != 1 {
		t.Errorf("the tables that cover the small state: %+v", tables)
	}
}

// TestIngestionFails fails each step by itself. Readers don't see the batch; behind the next opening it is there once or not at all,
// and what is committed then outlasts a loss of power, whatever the failure had left unsynced.
func TestIngestionFails(t *testing.T) {
	for _, c := range []struct {
		kind errorfs.OpKind
		file string
		want batch.Txid
	}{
		{errorfs.OpCreate, stagedPrefix, 1},
		{errorfs.OpFileWrite, stagedPrefix, 1},
		{errorfs.OpFileSync, stagedPrefix, 1},
		{errorfs.OpOpen, stagedPrefix, 1},
		{errorfs.OpFileSync, dbName, 1},
		{errorfs.OpFileWrite, "MANIFEST", 1},
		{errorfs.OpFileSync, "MANIFEST", 2},
	} {
		t.Run(fmt.Sprint(c.kind, " of ", c.file), func(t *testing.T) {
			t.Parallel()
			mem := vfs.NewCrashableMem()
			var broken atomic.Bool
			o := testOptions(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if broken.Load() && op.Kind == c.kind && strings.HasPrefix(mem.PathBase(op.Path), c.file) {
					return syscall.EIO
				}
				return nil
			})))
			o.ingestKeys = 1
			one := setOf("s", o.Shards, add("n", 1))
			at := func(txid batch.Txid) model { return model{"s": {"n": string(num(uint64(txid)))}} }
			db := mustOpen(t, o)
			mustCommit(t, db, commitOf(1, one))
			broken.Store(true)
			if err := db.Commit(t.Context(), []Commit{commitOf(2, one)}); !errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, syscall.EIO) {
				t.Fatalf("Commit: %v", err)
			}
			mustHold(t, db, at(1))
			_ = db.Close()
			broken.Store(false)

			o.ingestKeys = 0
			db = mustOpen(t, o)
			defer mustClose(t, db)
			mustHold(t, db, at(c.want))
			if _, err := mem.Stat(db.fence.stagedPath(0)); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the staged table is left: %v", err)
			}
			mustCommit(t, db, commitOf(c.want+1, one))
			crashed := mustOpen(t, testOptions(mem.CrashClone(vfs.CrashCloneCfg{})))
			defer mustClose(t, crashed)
			mustHold(t, crashed, at(c.want+1))
		})
	}
}

// TestLostIngestion cuts the MANIFEST's last record off, which is all that tells of a commit.
func TestLostIngestion(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.ingestKeys = 1
	db := mustOpen(t, o)
	mustCommit(t, db, commitOf(1))
	m, err := checkFiles(mem, db.pebbleDir(), floorMark{})
	if err != nil {
		t.Fatal(err)
	}
	before, err := readFile(mem, m.path)
	if err != nil {
		t.Fatal(err)
	}
	mustCommit(t, db, commitOf(2))
	mustClose(t, db)
	o.FS = filesOf(t, mem, o.Dir).place(t, m.path, before)
	_, err = Open(t.Context(), o)
	wantCode(t, err, batch.CodeStoreDamaged, "txid 2 had been committed", mem.PathBase(m.path))
}

func TestBulkInputIsIngested(t *testing.T) {
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	for want, size := range []int{minInputTableBytes / 2, minInputTableBytes} {
		in := Input{Log: "log", Segments: []InputSegment{{Data: make([]byte, size)}}}
		if err := WriteInput(t.Context(), db, in); err != nil {
			t.Fatal(err)
		}
		if got := pebbleOf(db).Metrics().Ingest.Count; got != uint64(want) {
			t.Errorf("%d bytes: %d tables were ingested, want %d", size, got, want)
		}
	}
}

func TestBulkInputNeedsNoCompaction(t *testing.T) {
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	const writes = 5
	for number := range uint64(writes) {
		segment := InputSegment{Number: number, Data: make([]byte, minInputTableBytes)}
		if err := WriteInput(t.Context(), db, Input{Log: "log", Segments: []InputSegment{segment}}); err != nil {
			t.Fatal(err)
		}
	}
	levels, err := pebbleOf(db).SSTables(pebble.WithKeyRangeFilter([]byte{kindInput}, []byte{kindInput, inputRead}))
	if err != nil {
		t.Fatal(err)
	}
	if lowest := levels[len(levels)-1]; len(lowest) != writes {
		t.Errorf("%d tables of segments are in the lowest level, want %d", len(lowest), writes)
	}
}
