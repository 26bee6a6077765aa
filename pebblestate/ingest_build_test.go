package pebblestate

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/state"
)

// largeSection claims to fill a table with rows of the given size. It emits one, and then calls end.
func largeSection(id uint64, rowBytes int64, end func() error) section {
	return section{
		volume: volume{keys: streamTableKeys, bytes: streamTableKeys * rowBytes},
		operations: func(emit emitFunc) error {
			return errors.Join(emit(pebble.InternalKeyKindSet, rowPrefix(id), nil), end())
		},
	}
}

func TestTablesAreTheSameOnAnyNumberOfCores(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.Shards = 16
	o.MemTableBytes = DefaultMemTableBytes
	o.tableKeys = 1000
	db := mustOpen(t, o)
	defer mustClose(t, db)
	sets := []*state.WriteSet{spilled(t, setOf("large", o.Shards, counts(3500, 1)...))}
	for i := range 20 {
		sets = append(sets, setOf(fmt.Sprint("small", i), o.Shards, set("k", "v")))
	}
	w, err := buildStream(db, commitOf(1, sets...), nil, DefaultMaxBatchBytes)
	if err != nil {
		t.Fatal(err)
	}
	build := func(cores int) (tables []string) {
		paths, err := buildTables(db, w.stream.sections, random(), cores)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			table, err := readFile(o.FS, path)
			if err != nil {
				t.Fatal(err)
			}
			tables = append(tables, string(table))
		}
		return tables
	}
	serial := build(1)
	if len(serial) != 5 {
		t.Errorf("%d tables, want four of the large state and one of all others", len(serial))
	}
	if !slices.Equal(build(16), serial) {
		t.Error("16 cores build other tables than one")
	}
}

func TestTablesAreBuiltTogetherAsMemoryAllows(t *testing.T) {
	for _, c := range []struct{ memTable, rowBytes, want int64 }{
		{16 << 20, 100, 16},
		{2 << 20, 100, 2},
		{16 << 20, 8 << 20, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := testOptions(vfs.NewMem())
			o.MemTableBytes = c.memTable
			db := mustOpen(t, o)
			defer mustClose(t, db)
			var begun atomic.Int64
			proceed := make(chan struct{})
			var all sections
			for id := range uint64(20) {
				all = append(all, largeSection(id, c.rowBytes, func() error {
					begun.Add(1)
					<-proceed
					return nil
				}))
			}
			go func() {
				defer close(proceed)
				synctest.Wait()
				if got := begun.Load(); got != c.want {
					t.Errorf("%+v: %d tables are built at once", c, got)
				}
			}()
			if paths, err := buildTables(db, all, 0, 16); err != nil || len(paths) != len(all) {
				t.Errorf("%+v: %d tables, %v", c, len(paths), err)
			}
		})
	}
}

func TestAFailedBuildReportsItsFirstErrorAndLeavesNoFile(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.MemTableBytes = DefaultMemTableBytes
	db := mustOpen(t, o)
	defer mustClose(t, db)
	for want, fail := range map[string]func() error{
		"unreadable":      func() error { return errors.New("unreadable") },
		"panicked: a bug": func() error { panic("a bug") },
		"cut short":       func() error { runtime.Goexit(); return nil },
	} {
		laterFailed := make(chan struct{})
		_, err := buildTables(db, sections{
			largeSection(1, 1, func() error { return nil }),
			largeSection(2, 1, func() error { <-laterFailed; return fail() }),
			largeSection(3, 1, func() error { close(laterFailed); return errors.New("later") }),
		}, 0, 3)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		noTemporaryFiles(t, db)
	}
}

func TestABatchIsCutByStateAndSize(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.tableKeys = 2
	db := mustOpen(t, o)
	defer mustClose(t, db)
	var b pebble.Batch
	for _, key := range []string{"\x01x", "\x10\x01a", "\x10\x01b", "\x10\x01c", "\x10\x02d", "\x01y", "\x10\x02e", "\x01z"} {
		if err := b.Set([]byte(key), nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	cut, err := cutBatch(db, b.Reader())
	var got []byte
	for _, s := range cut {
		err = errors.Join(err, s.operations(func(_ pebble.InternalKeyKind, key, _ []byte) error {
			got = append(got, key[len(key)-1])
			return nil
		}))
		got = append(got, '|')
	}
	if want := "ab|c|de|"; err != nil || string(got) != want {
		t.Errorf("the sections are %q, %v; want %q", got, err, want)
	}
}
