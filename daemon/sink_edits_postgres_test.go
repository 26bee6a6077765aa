//go:build realsql

package daemon_test

import (
	"regexp"
	"testing"
)

func (d refusingDB) setting() string { return "SET connections.postgres.url = '" + d.url + "';" }

func TestEditsOfASinkInPostgres(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE SCHEMA one")
	j := salesJob(t, db.setting(), `CREATE TABLE totals WITH (connector = 'postgres', table = 'one.totals', create_table = true) AS
		SELECT shop, sum(units) AS units FROM sales GROUP BY shop;`)
	stop := j.start()
	j.awaitNext(3)

	j.replace("sum(units)", "avg(units)")
	refusal := j.exitsWith(2, "reload")
	j.tells(refusal, "column units of table one.totals is bigint")
	j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.awaitNext(4)
	db.expect("SELECT shop || units FROM one.totals ORDER BY 1", "north7", "south5")
	db.exec(regexp.MustCompile(`ALTER TABLE [^;]*`).FindString(refusal))
	j.succeeds("reload")
	stop()
	j.run(0)
	db.expect("SELECT shop || units::float FROM one.totals ORDER BY 1", "north3.5", "south2.5")

	j.replace("one.totals", "two.totals")
	j.succeeds("migrate")
	j.must(0, "savepoint", "create", "--name", "moved")
	j.must(0, "savepoint", "restore", "moved", "--replace")
	j.run(0)
	db.expect("SELECT shop || units::float FROM two.totals ORDER BY 1", "north3.5", "south2.5")
	j.succeeds("replay", "--verify", "--min-batches", "1")

	db.exec("DROP SCHEMA two CASCADE") // only the first output may find no progress
	j.refused(4, "its target has no record of that")
}
