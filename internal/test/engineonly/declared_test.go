package engineonly

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestAProgramWithOnlyTheEngineAppliesItsDeclaredMigration(t *testing.T) {
	root := t.TempDir()
	in := filepath.Join(root, "words.txt")
	if err := os.WriteFile(in, []byte("a\nb\na\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(states []string, options ...engine.PipelineOption) {
		t.Helper()
		p := engine.New("words", options...)
		words := engine.From(p, "in", file.Paths(in), codec.String())
		for _, name := range states {
			engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }, "word"), name, agg.Count[string]("n"))
		}
		if err := engine.Run(t.Context(), p, engine.Options{DataDir: root, UntilCaughtUp: true}); err != nil {
			t.Fatal(err)
		}
		expectRecordedRoles(t, filepath.Join(root, "words"), states)
	}
	run([]string{"counts"})
	run([]string{"counts", "added"}, engine.WithMigration(engine.Migration{Name: "add", Backfill: []string{"added"}}))

	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(root, "words"), ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	schema, err := query.Schema(snap, "added")
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int64{}
	for stored, err := range snap.Scan(t.Context(), "added", nil, nil) {
		if err != nil {
			t.Fatal(err)
		}
		row, err := query.Decode(nil, schema, stored.Key, stored.Value)
		if err != nil {
			t.Fatal(err)
		}
		got[row[0].Str()] = row[1].Int()
	}
	if want := map[string]int64{"a": 2, "b": 1}; !maps.Equal(got, want) {
		t.Errorf("the backfilled state has %v, want %v", got, want)
	}
}

// expectRecordedRoles checks that a store has the roles of some states, so that no reader infers them from their names.
func expectRecordedRoles(t *testing.T, dir string, states []string) {
	t.Helper()
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: dir, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	stored, _, err := db.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var definition struct{ Roles plan.Roles }
	if err := json.Unmarshal(stored.Definition, &definition); err != nil {
		t.Fatal(err)
	}
	if got := slices.Sorted(maps.Keys(definition.Roles)); !slices.Equal(got, slices.Sorted(slices.Values(states))) {
		t.Errorf("the store has the roles of %q, want those of %q", got, states)
	}
}
