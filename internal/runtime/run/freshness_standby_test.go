package run

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

func TestStandbyWaitsForALogWhoseGenerationsAreArchived(t *testing.T) {
	dir := t.TempDir()
	options := pebblestate.Options{Dir: t.TempDir(), Pipeline: "logs", CreateIfMissing: true, Shards: 1, MinFreeBytes: -1}
	db, err := pebblestate.Open(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	generation := func(n int32) batch.Partition { return batch.Partition{Source: "in", Topic: "app.log", Number: n} }
	old := txstate.AdmittedAt(batch.Position{Partition: generation(0), Next: 5, Identity: "9:0000000000000001"})
	if err := db.Store().(archive.Store).Archive(t.Context(), []archive.Entry{{SavedPosition: old}}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "app.log"), []byte("new\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	source := &plan.Source{ID: "in"}
	source.Survey = func(ctx context.Context, _ plan.Env, q emitter.SurveyQuery) ([]emitter.Survey, error) {
		env := emitter.Env{Dir: dir, Logger: hclog.NewNullLogger()}
		return file.Paths("app.log").Rotate(true).Survey(ctx, "in", emitter.Lines, env, q)
	}
	f := newFreshness(&Supervisor{store: &Store{db: db}})
	ends, err := f.surveyEnds(t.Context(), []*plan.Source{source})
	if want := map[batch.Partition]int64{generation(1): 1}; err != nil || !maps.Equal(ends, want) {
		t.Errorf("the ends are %v, %v; want %v", ends, err, want)
	}
	if fresh, err := f.hasFollowed(t.Context(), ends); fresh || err != nil {
		t.Errorf("the standby is fresh: %t, %v", fresh, err)
	}
}
