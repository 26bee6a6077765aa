//go:build realsql

package outage

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func init() {
	const name = "postgres/paused/promoted-late"
	table[name] = postgresPromotedLate
	longCells[name] = true
}

// longOutage is enough for every backoff to reach its maximum, although each attempt waits for a timeout.
const longOutage = 3 * time.Minute

// postgresPromotedLate leaves the processes without a primary for minutes. One of them starts during that time.
func postgresPromotedLate(t *testing.T) {
	pair := newPostgresPair(t)
	pair.primary.Exec(t, "CREATE TABLE late (value text)")
	w := startPostgresWork(t, pair, followSchema)
	pair.primary.Pause(t)
	start(t, "late", w.numbers.pipeline(t, "late", fmt.Sprintf(
		"sinks: {late: {from: numbers, postgres: {url: %q, table: late, columns: [value]}}}", pair.url)))
	time.Sleep(longOutage)

	// The worst moment for the promotion is the start of a backoff.
	failures := strings.Count(w.sink.Output(), "batch failed and will be retried")
	await(t, "the sink's next failure", w.sink.logs(fmt.Sprintf("failures=%d", failures+1)))
	pair.promote()
	late := pair.gauge(distinctValues("late"))
	uses := w.uses()
	uses["a start during the outage"] = late.exceeds(w.numbers.last.Load())
	requireRecovery(t, pair.insertOrder(1), uses)
	w.requireExact()
	await(t, "the exact sink of that start", late.equals(w.numbers.last.Load()))
}

// distinctValues returns a query for the number of values in a table, or -1 if any is there twice.
func distinctValues(table string) string {
	return "SELECT CASE WHEN count(DISTINCT value) < count(*) THEN -1 ELSE count(*) END FROM " + table
}
