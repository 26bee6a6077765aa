package daemon_test

import "testing"

func TestDuplicateRowsInSQLite(t *testing.T) {
	t.Parallel()
	j := salesJob(t, `CREATE TABLE o WITH (connector = 'sqlite', path = 'out.db', table = 'o', create_table = true)
		AS SELECT shop FROM sales WHERE units > 0;`)
	j.run(0)
	j.outDBHas("SELECT shop FROM o ORDER BY 1", "north", "north", "south")
	// Tables keep these keys, so no release may compute others.
	j.outDBHas("SELECT tridentd_key FROM o WHERE shop = 'south'", "8bf34d4d-1c6c-8025-9328-d0a47f272097")
	j.sells("2", "2,south,jam,7,2026-03-02T15:00:00Z")
	j.run(0)
	j.outDBHas("SELECT shop FROM o ORDER BY 1", "north", "south", "south")
	j.succeeds("replay", "--verify")

	j.replace("units > 0", "units > 4")
	j.succeeds("migrate")
	j.run(0)
	j.outDBHas("SELECT shop FROM o", "south")
}
