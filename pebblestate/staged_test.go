package pebblestate

import (
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

func mustStage(t *testing.T, host *DB) *DB {
	t.Helper()
	staged, err := OpenStaged(t.Context(), host, 1<<20, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	return staged
}

func wantUnnamedRows(t *testing.T, db *DB, want bool) {
	t.Helper()
	if found, err := db.DiscardStaged(); found != want || err != nil {
		t.Errorf("rows without a name found: %t, %v; want %t", found, err, want)
	}
}

// fillAndSwitch replaces the state a of an empty host with a staged one, while the host commits. It returns the rows.
func fillAndSwitch(t *testing.T, host *DB) model {
	mustCommit(t, host, commitOf(1, setOf("a", 4, set("k", "old"))))
	staged, filled := mustStage(t, host), model{}
	for i, s := range []*state.WriteSet{
		setOf("a", 4, counts(100, 1)...), setOf("unused", 4, set("k", "1")), setOf("a", 4, counts(50, 2)...),
	} {
		mustCommit(t, staged, commitOf(batch.Txid(i+1), s))
		filled.apply(s)
	}
	mustCommit(t, host, commitOf(2, setOf("b", 4, set("k", "2"))))
	mustHold(t, staged, filled)
	mustHold(t, host, model{"a": {"k": "old"}, "b": {"k": "2"}, "unused": {}})
	taken := []StagedState{{Store: staged, Name: "a", Schema: state.Schema{Name: "a"}}}
	if err := MigrateStaged(t.Context(), host, migrationOf(3), taken); err != nil {
		t.Fatal(err)
	}
	mustClose(t, staged)
	return model{"a": filled["a"], "b": {"k": "2"}, "unused": {}}
}

func TestAHostTakesStagedStatesOver(t *testing.T) {
	for name, adjust := range map[string]func(*Options){
		"through the log": func(*Options) {},
		"as tables":       func(o *Options) { o.ingestKeys = 10 },
		"streamed":        func(o *Options) { o.streamBytes = 100 },
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewCrashableMem()
			o := testOptions(fs)
			adjust(&o)
			host := mustOpen(t, o)
			defer mustClose(t, host)
			want := fillAndSwitch(t, host)
			mustHold(t, host, want)
			crashed := mustOpen(t, testOptions(fs.CrashClone(vfs.CrashCloneCfg{})))
			defer mustClose(t, crashed)
			wantUnnamedRows(t, crashed, false)
			mustHold(t, crashed, want)
		})
	}
}

func TestAHostCommitsInThePausesOfALargeStagedWrite(t *testing.T) {
	for name, adjust := range map[string]func(*Options){
		"as tables": func(o *Options) { o.ingestKeys = 10 },
		"streamed":  func(o *Options) { o.streamBytes = 100 },
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(vfs.NewMem())
			adjust(&o)
			host := mustOpen(t, o)
			defer mustClose(t, host)
			commitInHost := sync.OnceValue(func() error {
				return host.Commit(t.Context(), []Commit{commitOf(1, setOf("b", 4, set("k", "1")))})
			})
			staged, err := OpenStaged(t.Context(), host, 1<<20, commitInHost)
			if err != nil {
				t.Fatal(err)
			}
			defer mustClose(t, staged)

			rows := setOf("a", 4, counts(8*pauseOperations, 1)...)
			mustCommit(t, staged, commitOf(1, rows))
			filled := model{}
			filled.apply(rows)
			mustHold(t, staged, filled)
			mustHold(t, host, model{"b": {"k": "1"}})
		})
	}
}

func TestStagedRowsAreFoundAfterACrash(t *testing.T) {
	fs := vfs.NewCrashableMem()
	host := mustOpen(t, testOptions(fs))
	defer mustClose(t, host)
	staged := mustStage(t, host)
	defer mustClose(t, staged)
	mustCommit(t, staged, commitOf(1, setOf("a", 4, set("staged", "1"))))
	mustCommit(t, host, commitOf(1, setOf("a", 4, set("k", "2")))) // it has the higher id
	crashed := mustOpen(t, testOptions(fs.CrashClone(vfs.CrashCloneCfg{})))
	defer mustClose(t, crashed)
	wantUnnamedRows(t, crashed, true)
	mustHold(t, crashed, model{"a": {"k": "2"}})
}

func TestAFullDiskEndsOnlyTheStagedStore(t *testing.T) {
	fs := &smallFS{FS: vfs.NewMem()}
	fs.free.Store(DefaultMinFreeBytes + 5<<20)
	host := mustOpen(t, testOptions(fs))
	defer mustClose(t, host)
	staged := mustStage(t, host)
	large := setOf("a", 4, set("k", strings.Repeat("x", 2<<20)))
	mustCommit(t, staged, commitOf(1, large))
	wantCode(t, staged.Commit(t.Context(), []Commit{commitOf(2, large)}), batch.CodeStoreFull, "no room for the new rows")
	mustCommit(t, host, commitOf(1, large))
	mustClose(t, staged)
	wantUnnamedRows(t, host, false)
}
