package pebblestate

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/tridentd/tridentd/state"
)

// createEarlier creates a store of format version 1 with the states a, b and c.
func createEarlier(t *testing.T, o Options) model {
	t.Helper()
	o, err := o.withDefaults()
	if err == nil {
		err = makeDir(o.FS, o.Dir)
	}
	if err == nil {
		err = create(&o, func(p *pebble.DB) (format, error) {
			f, err := fillEmpty(&o, p)
			f.Format = 1
			return f, also(err, p.Set(keyFormat, f.encode(), pebble.Sync))
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	db := mustOpen(t, o)
	mustCommit(t, db, commitOf(1, setOf("a", 4, set("old", "1")), setOf("b", 4, set("stays", "2")), setOf("c", 4, set("goes", "3"))))
	mustClose(t, db)
	return model{"a": {"old": "1"}, "b": {"stays": "2"}, "c": {"goes": "3"}}
}

// convertRows replaces the rows of state a with n others, in several writes, and drops state c.
func convertRows(t *testing.T, db *DB, prefix string, n int) model {
	t.Helper()
	want := model{"a": {}, "b": {"stays": "2"}}
	err := db.Convert(t.Context(), []state.Schema{{Name: "a"}}, []string{"c"}, func(put PutWrite) error {
		for i := range n {
			key := fmt.Sprint(prefix, i)
			want["a"][key] = "new"
			if err := put("a", set(key, "new")); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return want
}

func outdated(t *testing.T, db *DB) (version int, a, b bool) {
	t.Helper()
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	return snap.Format(), snap.Outdated("a"), snap.Outdated("b")
}

func TestAConversionIsAtomicWhereverItCrashes(t *testing.T) {
	mem := vfs.NewCrashableMem()
	o := testOptions(mem)
	before := createEarlier(t, o)
	crashes := make(chan vfs.FS, 1000)
	o.MaxBatchBytes = 1 << 10
	o.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			crashes <- mem.CrashClone(vfs.CrashCloneCfg{})
		}
		return nil
	}))
	db := mustOpen(t, o)
	for len(crashes) > 0 {
		<-crashes
	}
	after := convertRows(t, db, "first ", 200)
	mustHold(t, db, after)
	mustClose(t, db)
	close(crashes)
	versions := map[int]int{}
	for disk := range crashes {
		db := mustOpen(t, testOptions(disk))
		version, a, b := outdated(t, db)
		versions[version]++
		if a != (version == 1) || !b {
			t.Errorf("format version %d: a is outdated: %v, b: %v", version, a, b)
		}
		want := after
		if version == 1 {
			mustHold(t, db, before)
			// An earlier release may add a state, which must not find the rows of the interrupted conversion.
			mustCommit(t, db, commitOf(2, setOf("d", 4, set("later", "4"))))
			want = convertRows(t, db, "second ", 3)
			want["d"] = map[string]string{"later": "4"}
		}
		mustHold(t, db, want)
		rows := 0
		if err := db.each(kindRow, func(_, _ []byte) error { rows++; return nil }); err != nil || rows != len(want["a"])+len(want["b"])+len(want["d"]) {
			t.Errorf("the database has %d rows, and its states have fewer: %v", rows, err)
		}
		mustClose(t, db)
	}
	if versions[1] < 4 || versions[2] == 0 {
		t.Errorf("the crashes have left these format versions: %v", versions)
	}
}
