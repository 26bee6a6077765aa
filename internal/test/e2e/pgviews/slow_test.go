//go:build realsql

package pgviews_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// The corrected view needs another column, whose copy would wait for the slow batch.
func TestPostgresReloadDropsASlowBatchDuringACopy(t *testing.T) {
	if !testenv.Full() {
		t.Skip("a batch is slow only after ten seconds, so it is part of scripts/test --full")
	}
	const table = "people (id int PRIMARY KEY, phone text, city int)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO people SELECT i, i, i FROM generate_series(1, 50000) i")
	declare := func(condition string) {
		r.Declare(e2e.StoreUsed, []string{table},
			"blank", "SELECT count(*) AS n FROM people WHERE phone = ''",
			"twins", "SELECT a.id FROM people a JOIN people b ON a.phone = b.phone AND a.id + b.id < 9"+condition)
	}
	declare("")
	r.CatchesUp()
	r.Start()
	r.SQL("UPDATE people SET phone = ''")
	r.Await("the batch is slow", func(st *server.Status) bool {
		return len(st.Slow) > 0 && strings.Contains(st.Slow[0].Step, "twins")
	})
	r.Tells(r.Succeeds("status"), "slow: batch", "the join in view twins")
	declare(" AND a.city = b.city")
	r.Does("reload")
	r.Follows()
}
