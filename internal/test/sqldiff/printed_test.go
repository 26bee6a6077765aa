//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// Views that come from a database are spelled by pg_get_viewdef. Only a full run takes the queries of all files.
func TestQueriesAsPostgresPrintsThem(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	files, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Name() != "printed.sql" && !testenv.Full() {
			continue
		}
		t.Run(f.Name(), func(t *testing.T) {
			views := printed(t, pg, viewsIn(t, f.Name()))
			if f.Name() == "groups.sql" { // PostgreSQL prints some of these with another meaning, and an import refuses them
				for i := range views {
					views[i].oracle = views[i].query
				}
			}
			compare(t, pg, rand.New(rand.NewPCG(*first, 1)), views, false)
		})
	}
	n := max(*seeds, 2)
	if testenv.Full() {
		n = max(n, 50)
	}
	for seed := *first; seed < *first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			compare(t, pg, r, printed(t, pg, newViews(r, 10)), false)
		})
	}
}

// printed returns views with the queries that PostgreSQL prints for them. One that has another query there stays as it is.
func printed(t *testing.T, pg *pgx.Conn, views []view) []view {
	exec := func(sql string) {
		if _, err := pg.Exec(t.Context(), sql); err != nil {
			t.Fatalf("PostgreSQL: %v\n%s", err, sql)
		}
	}
	exec("BEGIN")
	defer exec("ROLLBACK")
	for _, table := range tables {
		exec(table.definition())
	}
	views = slices.Clone(views)
	for i, v := range views {
		if v.oracle != "" {
			exec("CREATE VIEW " + v.name + " AS " + v.oracle)
			continue
		}
		exec("CREATE VIEW " + v.name + " AS " + v.query)
		var text string
		row := pg.QueryRow(t.Context(), "SELECT pg_get_viewdef('"+v.name+"')", pgx.QueryExecModeSimpleProtocol)
		if err := row.Scan(&text); err != nil {
			t.Fatal(err)
		}
		views[i].oracle = v.query
		views[i].query = strings.TrimSuffix(text, ";")
	}
	return views
}
