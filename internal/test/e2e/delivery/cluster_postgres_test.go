//go:build realsql

package delivery_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// slotsToPostgres returns a cluster of two slots that copies the topic t to the table totals, with 20 records to copy.
func slotsToPostgres(t *testing.T, url string) *e2e.Job {
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	for k := range 20 {
		b.Produce("t", fmt.Sprintf(`{"k":"%d"}`, k))
	}
	return e2e.NewJob(t, b, `pipeline: copy
connections: {kafka: {brokers: BROKERS}}
cluster: {slots: 2}
sources: {in: {kafka: {topics: [t]}, decode: json, types: {k: string}}}
sinks: {out: {from: in, postgres: {url: "`+url+`", table: totals, columns: [k], key: [k]}, delivered_by: slots}}
`)
}

func (w tables) awaitTotals(j *e2e.Job, want int) {
	j.T.Helper()
	j.Eventually(func() bool {
		var rows int
		return w.db.QueryRowContext(j.T.Context(), "SELECT count(*) FROM totals").Scan(&rows) == nil && rows == want
	})
}

func TestSlotsNameAPoolThatIsTooSmall(t *testing.T) {
	t.Parallel()
	w := newTables(t, "postgres")
	pooled := func(connections string) string {
		return testenv.PgBouncer(t, w.url, testenv.Set("default_pool_size", connections), testenv.Set("query_wait_timeout", "1"))
	}
	j := slotsToPostgres(t, pooled("1"))
	stop := j.Start()
	j.Await("the cause", func(st *server.Status) bool { return strings.Contains(fmt.Sprint(st.Reasons), "lack of connections") })
	_, log := stop()
	j.Tells(log, "cluster.slots + 1")

	j = slotsToPostgres(t, pooled("3"))
	if _, err := w.db.ExecContext(t.Context(), "DROP TABLE tridentd_sinks"); err != nil { // of the first cluster
		t.Fatal(err)
	}
	j.Run(0)
	w.awaitTotals(j, 20)
}

// While one slot waits for a lock, the other must not keep its own from the session that holds it.
func TestSlotsReleaseTheirLocksWhileOneWaits(t *testing.T) {
	t.Parallel()
	w := newTables(t, "postgres")
	j := slotsToPostgres(t, w.url)
	tx, err := w.db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(t.Context(), "INSERT INTO totals (k) VALUES ('0')"); err != nil {
		t.Fatal(err)
	}
	j.Start()
	j.Await("the cause", func(st *server.Status) bool {
		return strings.Contains(fmt.Sprint(st.Reasons), "a lock on table totals")
	})
	if _, err := tx.ExecContext(t.Context(), "SET LOCAL lock_timeout = '15s'; ALTER TABLE totals ADD note text"); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	w.awaitTotals(j, 20)
}
