package pebblestate

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/txstate"
)

func savedAt(source, topic string, number int32, next int64) txstate.SavedPosition {
	p := batch.Partition{Source: source, Topic: topic, Number: number}
	return txstate.AdmittedAt(batch.Position{Partition: p, Next: next, Identity: "of " + topic})
}

func mustArchive(t *testing.T, db *DB, at txstate.SavedPosition, tags ...string) {
	t.Helper()
	if err := (store{db}).Archive(t.Context(), []archive.Entry{{SavedPosition: at, Tags: tags}}); err != nil {
		t.Fatal(err)
	}
}

// wantTags compares the tags of a source, each followed by its partitions.
func wantTags(t *testing.T, db *DB, source string, want ...string) {
	t.Helper()
	index, err := store{db}.OpenIndex(t.Context(), source)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for tag, found := index.Next(""); found; tag, found = index.Next(tag + "\x00") {
		got = append(got, tag)
		for _, p := range index.Tagged(tag) {
			got = append(got, p.String())
		}
	}
	if err := index.Close(); err != nil || !slices.Equal(got, want) {
		t.Errorf("tags of %s: %q, %v; want %q", source, got, err, want)
	}
}

func wantPositions(t *testing.T, db *DB, current, all []txstate.SavedPosition) {
	t.Helper()
	if got := positionsOf(t, db); !slices.Equal(got, current) {
		t.Errorf("current positions %v, want %v", got, current)
	}
	if got, err := archive.LoadAll(t.Context(), db.Store()); err != nil || !slices.Equal(got.Positions, all) {
		t.Errorf("all positions %v, %v; want %v", got.Positions, err, all)
	}
}

func TestArchivedPositionsAreFoundByNameAndTag(t *testing.T) {
	o := testOptions(vfs.NewMem())
	db := mustOpen(t, o)
	first, second, other := savedAt("s", "a", 0, 1), savedAt("s", "a", 1, 2), savedAt("s", "ab", 0, 3)
	if err := db.Store().Admit(t.Context(), []batch.Position{first.Position, second.Position, other.Position}); err != nil {
		t.Fatal(err)
	}
	mustArchive(t, db, first, "x", "x\x00y")
	mustArchive(t, db, second, "x")
	mustClose(t, db)
	db = mustOpen(t, o)
	defer mustClose(t, db)
	wantPositions(t, db, []txstate.SavedPosition{other}, []txstate.SavedPosition{first, second, other})
	wantTags(t, db, "s", "x", "s/a-0", "s/a-1", "x\x00y", "s/a-0")
	if got, found, err := (store{db}).LastArchived(t.Context(), "s", "a"); got != second || !found || err != nil {
		t.Errorf("the last partition of a is %v, %t, %v", got, found, err)
	}
	for from, want := range map[string]txstate.SavedPosition{"": first, "a": first, "a\x00": {}} {
		got, found, err := store{db}.NextArchived(t.Context(), "s", from)
		if got != want || found != (want == first) || err != nil {
			t.Errorf("the first position from %q is %v, %t, %v", from, got, found, err)
		}
	}
	if _, found, err := archive.Lookup(t.Context(), db.Store(), other.Partition); found || err != nil {
		t.Errorf("a current position is archived: %t, %v", found, err)
	}

	first.Next = 10
	if err := (store{db}).SetCurrent(t.Context(), []txstate.SavedPosition{first}); err != nil {
		t.Fatal(err)
	}
	wantPositions(t, db, []txstate.SavedPosition{first, other}, []txstate.SavedPosition{first, second, other})
	mustArchive(t, db, first, "z")
	wantPositions(t, db, []txstate.SavedPosition{other}, []txstate.SavedPosition{first, second, other})
	wantTags(t, db, "s", "x", "s/a-1", "z", "s/a-0")
}

func TestArchiveFollowsRenamedSources(t *testing.T) {
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	for _, source := range []string{"a", "b", "c", "removed"} {
		mustArchive(t, db, savedAt(source, "from "+source, 0, 1), source)
	}
	err := db.Migrate(t.Context(), Migration{
		Entry: txstate.Entry{Txid: 1, Reset: true, Migrated: []string{"rename"}},
		Plan:  Plan{Sum: 1, Definition: []byte("{}")}, Sources: map[string]string{"a": "b", "b": "a", "c": "removed"},
	})
	if err != nil {
		t.Fatal(err)
	}
	wantPositions(t, db, nil, []txstate.SavedPosition{
		savedAt("a", "from b", 0, 1), savedAt("b", "from a", 0, 1), savedAt("removed", "from c", 0, 1),
	})
	wantTags(t, db, "c")
	wantTags(t, db, "removed", "c", "removed/from c-0")
}

// Earlier releases decode every key among the positions.
func TestEarlierReleasesCannotLoadAStoreWithAnArchive(t *testing.T) {
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	mustArchive(t, db, savedAt("s", "a", 0, 1))
	value, closer, err := pebbleOf(db).Get(keyHasArchive)
	if err != nil {
		t.Fatal(err)
	}
	defer closer.Close()
	if _, err := decodePosition(keyHasArchive, value); err == nil || keyHasArchive[0] != kindPosition {
		t.Errorf("the key %x is no obstacle", keyHasArchive)
	}
}
