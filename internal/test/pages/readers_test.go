package pages

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

func TestQueriesListTheKeysOfEachPagedState(t *testing.T) {
	pl := must(must(spec.Parse("orders.sql", []byte(everyOperator), spec.Options{})).Plan())
	script := must(scripted.NewScript(pl, "pages", nil, randomSteps(rand.New(rand.NewPCG(1, 1)), pl)))
	pl = script.Plan(pl)
	snapshotWith := func(pages paging.Config) *pebblestate.Snapshot {
		db := newStore(t, pl)
		must(0, script.Input().Run(t.Context(), pl, db, scripted.Circumstances{Procs: 1, Pending: 1, Pages: pages}))
		snap := must(db.Snapshot())
		t.Cleanup(func() { must(0, snap.Close()) })
		return snap
	}
	plain := snapshotWith(paging.Config{IndexBytes: paging.NoIndex})
	paged := snapshotWith(paging.Config{Sizes: paging.Sizes{Tail: 1}})
	listed := func(snap *pebblestate.Snapshot, s state.Schema) (rows []string) {
		for row, err := range query.StoredRows(t.Context(), snap, s) {
			rows = append(rows, string(must(row, err).Key)+string(row.Value))
		}
		return rows
	}
	refused := 0
	program := compute.NewProgram(pl, plain.Shards())
	for _, s := range compute.SchemasOf(pl) {
		if !program.IsPaged(s.Name) || s.Name == compute.TimersState {
			continue
		}
		if got, want := listed(paged, s), listed(plain, s); !slices.Equal(got, want) {
			t.Errorf("%s lists %d rows, want %d", s.Name, len(got), len(want))
		}
		for row, err := range query.StoredRows(t.Context(), plain, s) {
			_, found, err := query.Find(t.Context(), paged, s, must(row, err).Key)
			if err == nil && !found {
				t.Errorf("%s is said to lack the key %s", s.Name, value.KeyText(row.Key))
			}
			if batch.CodeOf(err) == batch.CodeConfiguration {
				refused++
			}
		}
	}
	if refused == 0 {
		t.Error("no key was in a page")
	}
}

func TestAFollowerOfADedupSeesItsKeys(t *testing.T) {
	const keys = 20
	p := engine.New("test", engine.WithBatching(engine.Batching{MaxRecords: 1}))
	source := gen.New(gen.Config{Count: keys, Rate: 100, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = append(r.Value, byte('a'+n))
	}})
	first := engine.Dedup(engine.From(p, "in", source, codec.String()), "first", strings.ToUpper, engine.TTLByBatch(time.Hour))
	engine.Latest(first, "last", strings.ToUpper)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	h := must(engine.Start(ctx, p, engine.Options{DataDir: t.TempDir()}))
	defer func() {
		cancel()
		_ = h.Wait()
	}()
	seen := map[string]bool{}
	for delta, err := range engine.FollowView[struct{ Value []byte }](ctx, h, "first") {
		for _, row := range must(delta, err).Rows {
			seen[row.Key] = true
		}
		if len(seen) >= keys {
			break
		}
	}
	if len(seen) != keys {
		t.Errorf("the follower has seen %d keys", len(seen))
	}
	if _, err := engine.NewReader[string, []byte](h, "first"); err == nil || !strings.Contains(err.Error(), "private rows") {
		t.Errorf("a typed read gives %v", err)
	}
}

func TestWorkersGetTheLimitOfTheIndexes(t *testing.T) {
	const limit = 256 << 20
	if pages := exec.NewBudget(limit, 0, 0).OfWorker().Pages; pages.IndexBytes != limit/16 || pages.RecentBytes != limit/32 {
		t.Errorf("a worker has %+v", pages)
	}
}
