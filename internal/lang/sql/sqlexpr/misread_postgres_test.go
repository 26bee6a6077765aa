//go:build realsql

package sqlexpr_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestRefusedNamesHaveAnotherMeaningInPostgres(t *testing.T) {
	conn, err := pgconn.Connect(t.Context(), testenv.PostgresWithoutSlots(t).Database(t))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	value := func(script string) string {
		// A plain view, because PostgreSQL 17 fills a materialized one with another search path.
		script = strings.Replace(script, "MATERIALIZED ", "", 1)
		results, err := conn.Exec(t.Context(), "BEGIN;"+script+"; TABLE public.v; ROLLBACK").ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		return string(results[len(results)-2].Rows[0][0])
	}
	for _, c := range misreadCases() {
		if was, is := value(c.script("")), value(c.script(c.change)); (was != is) != c.refused {
			t.Errorf("%s: %s becomes %s", c.script(c.change), was, is)
		}
	}
}
