//go:build realsql

package pgviews_test

import (
	"os"
	"strings"
	"testing"
)

// The views at the top read none of the columns that change, but share operators that do.
func TestPostgresChangesBelowAView(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"all", "used"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			f := newFollowing(t, checkSoon+"SET connections.postgres.store = '"+store+"';"+`
				CREATE MATERIALIZED VIEW grouped AS
					SELECT id % 2 AS k, count(*) AS n, sum(note) AS total, max(who) AS who, max(m) AS m FROM orders GROUP BY 1;
				CREATE MATERIALIZED VIEW joined AS SELECT o.id, note, who, m, t.id AS tick FROM orders o LEFT JOIN ticks t ON t.id = o.n;
				CREATE MATERIALIZED VIEW projected AS SELECT id, note + 1 AS next FROM orders;`)
			for name, query := range map[string]string{
				"of_groups": "SELECT sum(n) AS n FROM grouped",
				"of_join":   "SELECT count(*) AS n FROM joined",
				"of_rows":   "SELECT count(*) AS n FROM projected",
			} {
				f.AddView(name, query)
				f.Views[name] = "SELECT count(*) AS n FROM orders"
			}
			f.launch()
			f.heals()
			f.heals("ALTER TYPE mood ADD VALUE 'ok'", "ALTER TABLE orders ALTER who TYPE varchar(9), ALTER note TYPE bigint",
				"INSERT INTO orders VALUES (5, 'longer', 'ok', 5, 5, 3000000000)")
			f.heals("ALTER TABLE orders ALTER note TYPE numeric(12,2)", "INSERT INTO orders VALUES (6, 'c', 'ok', 6, 6, 1.5)")

			withoutNote := strings.NewReplacer("sum(note)", "sum(n)", "o.id, note", "o.id", "note + 1", "n + 1")
			text, err := os.ReadFile(f.File)
			if err != nil {
				t.Fatal(err)
			}
			f.Put("shop.sql", withoutNote.Replace(string(text)))
			f.Does("reload")
			f.heals("ALTER TABLE orders DROP note", "INSERT INTO orders VALUES (7, 'c', 'ok', 7, 7)")
			f.kill()
			f.launch()
			f.heals("DELETE FROM orders WHERE id IN (2, 5)")
		})
	}
}
