//go:build realsql

package sqldiff

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// Whatever keys a view has, a sink must accept it, and give its table the rows that PostgreSQL computes.
func TestGeneratedViewsAsSinks(t *testing.T) {
	t.Parallel()
	eachSeed(t, 1, 20, func(t *testing.T, _ *pgx.Conn, seed uint64) {
		pg := newOracle(t) // the sinks commit, so each seed needs a database
		exec := func(sql string) {
			if _, err := pg.Exec(t.Context(), sql); err != nil {
				t.Fatalf("PostgreSQL: %v\n%s", err, sql)
			}
		}
		for _, table := range tables {
			exec(table.definition())
		}
		r := rand.New(rand.NewPCG(seed, 77))
		views := newViews(r, 10)
		var text strings.Builder
		text.WriteString(pipelineFile(views))
		for _, v := range views {
			exec("CREATE VIEW " + v.name + " AS " + v.oracle)
			fmt.Fprintf(&text, "CREATE TABLE %s_copy WITH (connector = 'postgres', url = '%s', table = '%[1]s_copy', "+
				"create_table = true) AS SELECT * FROM %[1]s;\n", v.name, pg.Config().ConnString())
		}
		const steps = 4
		h := newHistory(r, steps)
		dir := t.TempDir()
		rows := 0
		for step := range steps {
			h.write(t, dir, step+1)
			catchUp(t, text.String(), dir)
			exec(fill(h.content[step]))
			for _, v := range views {
				if v.waits {
					continue
				}
				got, want := rowsWithoutKey(t, pg, v.name+"_copy"), rowsWithoutKey(t, pg, v.name)
				rows += len(want)
				if !maps.Equal(got, want) {
					t.Fatalf("%s after step %d: %s\n%s", v.name, step+1, v.query, difference(got, want))
				}
			}
		}
		if rows == 0 {
			t.Error("no view has had a row")
		}
	})
}

// rowsWithoutKey counts the equal rows of a relation. It ignores an added key, and the trailing zeros of numbers.
func rowsWithoutKey(t *testing.T, pg *pgx.Conn, relation string) (counts map[string]int) {
	err := pg.QueryRow(t.Context(), `SELECT json_object_agg(content, n) FROM (
		SELECT regexp_replace((to_jsonb(r.*) - 'tridentd_key')::text, '(\.\d*[1-9])0+\M|\.0+\M', '\1', 'g') AS content, count(*) AS n
		FROM `+relation+` r GROUP BY 1) counted`).Scan(&counts)
	if err != nil {
		t.Fatal(err)
	}
	return counts
}
