//go:build realsql && unix

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
)

// TestWritten compares these views with PostgreSQL.
func TestSharedJoinsSurviveCrashesAndClusters(t *testing.T) {
	t.Parallel()
	text := pipelineFile(viewsIn(t, "shared_joins.sql"))
	pl := compile(t, text)
	var readers []int
	for _, x := range pl.Definition.JoinIndexes {
		readers = append(readers, len(x.Joins()))
	}
	slices.Sort(readers)
	if want := []int{2, 4, 9}; !slices.Equal(readers, want) {
		t.Errorf("the indexes have %v readers, want %v", readers, want)
	}
	for seed := *first; seed < *first+max(*seeds, 1); seed++ {
		h := newHistory(rand.New(rand.NewPCG(seed, 66)), 5)
		crash(t, text, h)
		script := h.script(t, pl)
		db, err := scripted.OpenMemory(t.Context(), pl)
		if err != nil {
			t.Fatal(err)
		}
		in := script.Input()
		if err := in.Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 2, Pending: 2, Spill: 1 << 10}); err != nil {
			t.Error(err)
		} else if diff, err := in.OnSlots(t.Context(), script.Plan(pl), db, 3, scripted.Circumstances{Pending: 2, Spill: 1 << 10}); diff != "" || err != nil {
			t.Errorf("seed %d on a cluster: %s%v", seed, diff, err)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Joins come to an index and leave it while batches commit. Some new views read the results of joins that stay.
func TestSharedJoinsAreReloaded(t *testing.T) {
	t.Parallel()
	edits := 2
	pg, n := newOracle(t), max(*seeds, 1)
	if testenv.Full() {
		edits = 4
		n = max(n, 30)
	}
	for seed := *first; seed < *first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 66))
			now := edition{generated: viewsIn(t, "shared_joins.sql")}
			for i := range now.generated {
				now.generated[i].sinkless = r.IntN(5) > 0
				now.forms = append(now.forms, r.IntN(2))
			}
			p := startFilling(t, newHistory(r, 2+5*edits), now.text())
			for range edits {
				form := now.forms[0]
				now = now.edited(r).edited(r)
				now.forms[0] = max(form, 1)%3 + 1 // so that there is a fill
				p.reload(now.text())
				p.commit()
			}
			p.stop()
			compareStore(t, pg, p.files.dir, now.views(), p.history.content[p.steps-1])
		})
	}
}

func TestMigrationsOfSharedJoins(t *testing.T) {
	t.Parallel()
	queries := map[string]string{
		"sums":   "SELECT a.s, sum(c.x) AS x FROM a JOIN c ON c.p = a.id GROUP BY 1",
		"some":   "SELECT a.id, c.n FROM a LEFT JOIN c ON c.p = a.x AND c.x > 1",
		"others": "SELECT a.id, c.code FROM a LEFT JOIN c ON c.p = a.x AND c.x < 3",
		"low":    "SELECT a.id, c.q FROM a LEFT JOIN c ON c.p = a.x AND c.x < 2",
		"stream": "SELECT e.s, count(*) AS n FROM e GROUP BY 1",
	}
	steps := []struct {
		what, views string
		migrate     *admin.MigrateOptions
		readers     int
	}{
		{"a single join stores both sides", "sums", nil, 0},
		{"a second one starts an index", "sums some", &admin.MigrateOptions{Backfill: []string{"v_some"}}, 1},
		{"a rebuild moves the first there", "sums some", &admin.MigrateOptions{Rebuild: []string{"v_sums"}}, 2},
		{"a removal needs no migration", "sums", nil, 1},
		{"the view returns", "sums some", &admin.MigrateOptions{Rebuild: []string{"v_some"}}, 2},
		{
			"a join is filled from rows while a stream is replayed", "sums some others stream",
			&admin.MigrateOptions{Backfill: []string{"v_others", "v_stream"}}, 3,
		},
		{
			"a fill from recorded batches leaves the index alone", "sums some others low",
			&admin.MigrateOptions{Backfill: []string{"v_low"}, Rebuild: []string{"a", "c"}}, 3,
		},
		{"the table is rebuilt below its readers", "sums some others low", &admin.MigrateOptions{Rebuild: []string{"c"}}, 3},
		{"a join leaves an index that has a copy", "sums low", nil, 1},
		{"all is rebuilt", "sums some low", &admin.MigrateOptions{RebuildAll: true}, 3},
	}
	pg := newOracle(t)
	for seed := *first; seed < *first+max(*seeds, 1); seed++ {
		r := rand.New(rand.NewPCG(seed, 66))
		h := newHistory(r, len(steps))
		for len(h.content[0]["c"]) == 0 { // a store without a batch has nothing to migrate
			h = newHistory(r, len(steps))
		}
		files := &daemonIn{t: t, dir: t.TempDir()}
		for i, step := range steps {
			t.Log(step.what)
			text := strings.TrimPrefix(untimedTables(), "SET migration.auto = true;")
			var views []view
			for name := range strings.FieldsSeq(step.views) {
				views = append(views, view{name: "v_" + name, query: queries[name], sinkless: true})
				text += fmt.Sprintf("CREATE MATERIALIZED VIEW v_%s AS %s;\n", name, queries[name])
			}
			if step.migrate != nil {
				_, err := admin.Migrate(t.Context(), admin.Target{Pipeline: pipelineIn(t, text, files.dir), DataDir: files.dir}, *step.migrate)
				files.must(err)
			}
			files.feed(h.steps[i])
			catchUp(t, text, files.dir)
			compareStore(t, pg, files.dir, views, h.content[i])
			if got := files.sharingJoins(); len(got) != step.readers {
				t.Fatalf("the joins %v share an index, want %d", got, step.readers)
			}
			_, err := admin.Verify(t.Context(), admin.Target{Pipeline: pipelineIn(t, text, files.dir), DataDir: files.dir}, admin.VerifyOptions{})
			files.must(err)
		}
	}
}

// sharingJoins names the joins of a stopped pipeline that read an index.
func (d *daemonIn) sharingJoins() (names []string) {
	db, err := pebblestate.Open(d.t.Context(), pebblestate.Options{Dir: filepath.Join(d.dir, "p"), Pipeline: "p"})
	d.must(err)
	defer func() { d.must(db.Close()) }()
	was, _, err := definition.Stored(d.t.Context(), db, plan.Definition{})
	d.must(err)
	for _, x := range was.JoinIndexes {
		names = append(names, x.Joins()...)
	}
	return names
}
