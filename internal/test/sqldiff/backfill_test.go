//go:build realsql

package sqldiff

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// readsMore finds the name of a stream or of a view.
var readsMore = regexp.MustCompile(`\b([etu]|v\d+)\b`)

// A view or a sink over tables with keys is filled without their input, and then follows it. So it is after its query has
// changed, also if a second migration comes before the next batch.
func TestBackfill(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, max(*seeds, 2)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, dir := rand.New(rand.NewPCG(seed, 4)), t.TempDir()
			generated := slices.DeleteFunc(newViews(r, 15), func(v view) bool { return readsMore.MatchString(v.query) })
			h, sources := newHistory(r, 5), ""
			for _, table := range tables[:3] {
				sources += table.definition() + " WITH (" + table.options() + ");\n"
			}
			h.write(t, dir, 2)
			catchUp(t, sources, dir)

			var text string
			var views []view
			// change gives each view the generated query in another form, and migrates while the files are empty.
			change := func(form string) {
				added := views == nil
				var names []string
				text, views = sources, slices.Clone(generated)
				for i, v := range views {
					views[i].query, names = fmt.Sprintf(form, v.query), append(names, v.name, "of_"+v.name)
					text += fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS %s;\n"+
						"CREATE TABLE of_%[1]s WITH (connector = 'file', dir = 'of_%[1]s', changes.op = 'op') AS TABLE %[1]s;\n", v.name, views[i].query)
				}
				h.write(t, dir, 0)
				migrate(t, text, dir, names, added)
			}
			check := func(steps int) {
				h.write(t, dir, steps)
				catchUp(t, text, dir)
				compareStore(t, pg, dir, views, h.content[steps-1])
			}
			change("%s")
			check(2)
			check(3)
			change("SELECT * FROM (%s) q WHERE c1 IS NULL")
			change("SELECT q.* FROM (%s) q, a WHERE a.id < 2")
			check(5)
		})
	}
}

// migrate fills the views and sinks that are added, or else changed.
func migrate(t *testing.T, text, dir string, names []string, added bool) {
	o := admin.MigrateOptions{Rebuild: names}
	if added {
		o = admin.MigrateOptions{Backfill: names}
	}
	if _, err := admin.Migrate(t.Context(), admin.Target{Pipeline: pipelineIn(t, text, dir), DataDir: dir}, o); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
}

// written returns the rows that the changes in the files of a directory leave.
func written(t *testing.T, dir string, columns []state.Column) map[string]int {
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]int{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range bytes.Lines(text) {
			applyChange(t, rows, columns, line)
		}
	}
	return rows
}

// compareStore compares the views in a data directory, and their sinks, with their queries over the given rows.
func compareStore(t *testing.T, pg *pgx.Conn, dir string, views []view, content map[string][]row) {
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "p"), Pipeline: "p"})
	if err != nil {
		t.Fatal(err)
	}
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(errors.Join(err, db.Close()))
	}
	defer func() {
		_, err := pg.Exec(t.Context(), "ROLLBACK")
		if err = errors.Join(err, snap.Close(), db.Close()); err != nil {
			t.Error(err)
		}
	}()
	setup := "BEGIN;"
	for _, table := range tables {
		setup += table.definition() + ";"
	}
	if _, err := pg.Exec(t.Context(), setup+fill(content)); err != nil {
		t.Fatal(err)
	}
	for _, v := range views {
		columns, got := stored(t, snap, v.name)
		want := ask(t, pg, "SELECT to_json(v.*)::text FROM ("+v.query+") v", columns)
		if !maps.Equal(got, want) {
			t.Errorf("%s\n%s", v.query, difference(got, want))
		}
		got = written(t, filepath.Join(dir, "of_"+v.name), columns)
		if !v.sinkless && !maps.Equal(got, want) {
			t.Errorf("the sink of %s\n%s", v.query, difference(got, want))
		}
	}
}
