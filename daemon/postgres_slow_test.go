//go:build realsql

package daemon_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// The corrected view needs another column, whose copy would wait for the slow batch.
func TestPostgresReloadDropsASlowBatchDuringACopy(t *testing.T) {
	if !testenv.Full() {
		t.Skip("a batch is slow only after ten seconds, so it is part of scripts/test --full")
	}
	const table = "people (id int PRIMARY KEY, phone text, city int)"
	r := newReplicated(t, "CREATE TABLE "+table+"; INSERT INTO people SELECT i, i, i FROM generate_series(1, 50000) i")
	declare := func(condition string) {
		r.declare(storeUsed, []string{table},
			"blank", "SELECT count(*) AS n FROM people WHERE phone = ''",
			"twins", "SELECT a.id FROM people a JOIN people b ON a.phone = b.phone AND a.id + b.id < 9"+condition)
	}
	declare("")
	r.catchesUp()
	r.start()
	r.sql("UPDATE people SET phone = ''")
	r.await("the batch is slow", func(st *server.Status) bool {
		return len(st.Slow) > 0 && strings.Contains(st.Slow[0].Step, "twins")
	})
	r.tells(r.succeeds("status"), "slow: batch", "the join in view twins")
	declare(" AND a.city = b.city")
	r.does("reload")
	r.follows()
}
