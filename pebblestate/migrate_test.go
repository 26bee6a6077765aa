package pebblestate

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/txstatetest"
)

func rowsOf(pairs ...string) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for i := 0; i < len(pairs); i += 2 {
			if !yield(Row{Key: []byte(pairs[i]), Value: []byte(pairs[i+1])}, nil) {
				return
			}
		}
	}
}

func migrationOf(txid batch.Txid) Migration {
	e, _ := txstatetest.Simple(txid, 1)
	e.Ranges, e.Reset, e.Migrated = nil, true, []string{"accept"}
	return Migration{Entry: e, Plan: Plan{Sum: uint64(txid), Definition: []byte(`{"n":1}`)}}
}

func TestMigrateDropsRenamesAndKeepsTheRest(t *testing.T) {
	fs := vfs.NewMem()
	db := mustOpen(t, testOptions(fs))
	mustCommit(t, db, commitOf(1, setOf("a", 4, set("k", "1")), setOf("b", 4, set("k", "2")), setOf("c", 4, set("k", "3"))))
	m := migrationOf(2)
	m.Drop, m.Rename = []string{"c"}, map[string]string{"a": "b", "b": "a"}
	m.Sources = map[string]string{positionsOf(t, db)[0].Source: "other"}
	if err := db.Migrate(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	check := func() {
		t.Helper()
		mustHold(t, db, model{"a": {"k": "2"}, "b": {"k": "1"}, "c": {}})
		for _, p := range positionsOf(t, db) {
			if p.Source != "other" {
				t.Errorf("a position of source %s", p.Source)
			}
		}
		if p, ok, err := db.Plan(t.Context()); err != nil || !ok || p.Sum != 2 || string(p.Definition) != `{"n":1}` {
			t.Errorf("plan %+v, %v, %v", p, ok, err)
		}
		for e, err := range db.Store().Entries(t.Context(), 2, 2) {
			if err != nil || !slices.Equal(e.Migrated, []string{"accept"}) {
				t.Errorf("entry %+v, %v", e, err)
			}
		}
	}
	check()
	mustClose(t, db)
	db = mustOpen(t, testOptions(fs))
	check()
	// The id of what was dropped is nobody's: a new state is empty.
	mustCommit(t, db, commitOf(3, setOf("d", 4, set("x", "9"))))
	mustHold(t, db, model{"a": {"k": "2"}, "b": {"k": "1"}, "d": {"x": "9"}})
	if got := db.current.Load().states["d"].id; got != 4 {
		t.Errorf("state d has id %d, c had 3", got)
	}
	mustClose(t, db)
}

// TestMigrateEndsWhatAnEarlierSourceHasLeft: a source that takes a name begins with its own positions only.
func TestMigrateEndsWhatAnEarlierSourceHasLeft(t *testing.T) {
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	left := batch.Position{Partition: batch.Partition{Source: "other", Topic: "gone", Number: 7}}
	if err := db.Store().Admit(t.Context(), []batch.Position{left}); err != nil {
		t.Fatal(err)
	}
	mustCommit(t, db, commitOf(1, setOf("a", 4, set("k", "1"))))
	before := positionsOf(t, db)
	m := migrationOf(2)
	for _, p := range before {
		if p.Source != "other" {
			m.Sources = map[string]string{p.Source: "other"}
		}
	}
	if err := db.Migrate(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	after := positionsOf(t, db)
	if len(after) != len(before)-1 || slices.ContainsFunc(after, func(p txstate.SavedPosition) bool { return p.Source != "other" || p.Partition == left.Partition }) {
		t.Errorf("positions %v, were %v", after, before)
	}
}

func TestLoadReplacesAState(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.MaxBatchBytes = 1 << 10 // so that it takes several writes
	db := mustOpen(t, o)
	mustCommit(t, db, commitOf(1, setOf("a", 4, set("old", "1"))))
	var pairs []string
	want := map[string]string{}
	for i := range 200 {
		k, v := fmt.Sprintf("key %d", i), fmt.Sprintf("value %d", i)
		pairs, want[k] = append(pairs, k, v), v
	}
	n, err := db.Load(t.Context(), state.Schema{Name: "a", Kind: "rows"}, rowsOf(pairs...))
	if err != nil || n != 200 {
		t.Fatalf("Load: %d, %v", n, err)
	}
	mustHold(t, db, model{"a": want})
	if _, err := db.Load(t.Context(), state.Schema{Name: "b"}, func(yield func(Row, error) bool) { yield(Row{}, errStop) }); !errors.Is(err, errStop) {
		t.Errorf("a source of rows that fails: %v", err)
	}
	mustClose(t, db)
	db = mustOpen(t, o)
	mustHold(t, db, model{"a": want})
	mustClose(t, db)
}

var errStop = errors.New("stop")

func TestAGarbledPlanIsRefused(t *testing.T) {
	p := Plan{Sum: 7, Definition: []byte(`{"states":[]}`)}
	key, value := planKey(7), appendPlan(nil, &p)
	if got, err := decodePlan(key, value); err != nil || got.Sum != 7 || string(got.Definition) != string(p.Definition) {
		t.Fatalf("%+v, %v", got, err)
	}
	for i := range value {
		b := slices.Clone(value)
		b[i] ^= 1
		if _, err := decodePlan(key, b); err == nil {
			t.Errorf("byte %d changed: no error", i)
		}
	}
	if _, err := decodePlan(planKey(8), value); err == nil {
		t.Error("it passes for another plan")
	}
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	if _, ok, err := db.Plan(t.Context()); ok || err != nil {
		t.Errorf("a plan in an empty store: %v, %v", ok, err)
	}
	if err := db.SetPlan(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	if err := pebbleOf(db).Delete(planKey(7), nil); err != nil {
		t.Fatal(err)
	}
	if err := db.publish(0, db.current.Load().states); err != nil {
		t.Fatal(err)
	}
	if _, _, err := db.Plan(t.Context()); batch.CodeOf(err) != batch.CodeStoreDamaged {
		t.Errorf("a description that is missing: %v", err)
	}
}

// FuzzDecodePlan checks that a plan survives a round trip. Its bytes may differ, because compression is optional.
func FuzzDecodePlan(f *testing.F) {
	p := Plan{Sum: 7, Definition: []byte(`{"states":[]}`)}
	f.Add(planKey(7), appendPlan(nil, &p))
	compressed := enc.AppendBytes([]byte{compressedPlanVersion}, compressPlan(p.Definition))
	f.Add(planKey(7), enc.AppendUint64(compressed, p.check()))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if len(key) == 0 {
			return
		}
		p, err := decodePlan(key, value)
		if err != nil {
			return
		}
		if !bytes.HasSuffix(value, enc.AppendUint64(nil, p.check())) {
			t.Errorf("%x is read as %+v, which has another checksum", value, p)
		}
		if again, err := decodePlan(key, appendPlan(nil, &p)); err != nil || !bytes.Equal(again.Definition, p.Definition) {
			t.Errorf("%+v came back as %+v, %v", p, again, err)
		}
	})
}

// A fill is cut short by an error, as it would be by a crash, and then repeated.
func TestMigrateShowsFilledStatesOnlyAtItsEnd(t *testing.T) {
	fs := vfs.NewMem()
	db := mustOpen(t, testOptions(fs))
	mustCommit(t, db, commitOf(1, setOf("a", 4, set("k", "old"))))
	before := model{"a": {"k": "old"}, "b": {}}
	m, failure := migrationOf(2), errors.New("cut short")
	m.Filled = []state.Schema{{Name: "a"}, {Name: "b"}}
	m.Fill = func(put PutWrite) error {
		err := errors.Join(put("a", set("lost", "1")), put("b", set("large", strings.Repeat("x", stagingBytes))))
		mustHold(t, db, before)
		return errors.Join(err, failure)
	}
	if err := db.Migrate(t.Context(), m); !errors.Is(err, failure) {
		t.Fatal(err)
	}
	mustClose(t, db)

	db = mustOpen(t, testOptions(fs))
	defer mustClose(t, db)
	mustHold(t, db, before)
	for _, want := range []bool{true, false} {
		if found, err := db.DiscardStaged(); found != want || err != nil {
			t.Errorf("staged rows found: %t, %v; want %t", found, err, want)
		}
	}
	earlier, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer earlier.Close()
	m.Fill = func(put PutWrite) error { return errors.Join(put("a", set("j", "new")), put("b", set("k", "2"))) }
	if err := db.Migrate(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	mustHold(t, db, model{"a": {"j": "new"}, "b": {"k": "2"}})
	if got := scan(t, earlier, "a", nil, nil); !slices.Equal(got, before.rows("a", "", "")) {
		t.Errorf("the earlier snapshot has %v", got)
	}
}
