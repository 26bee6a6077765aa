package daemon_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestDuplicateRowsInSQLite(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, `CREATE TABLE o WITH (connector = 'sqlite', path = 'out.db', table = 'o', create_table = true)
		AS SELECT shop FROM sales WHERE units > 0;`)
	j.Run(0)
	outDBHas(j, "SELECT shop FROM o ORDER BY 1", "north", "north", "south")
	// Tables keep these keys, so no release may compute others.
	outDBHas(j, "SELECT tridentd_key FROM o WHERE shop = 'south'", "8bf34d4d-1c6c-8025-9328-d0a47f272097")
	j.Sells("2", "2,south,jam,7,2026-03-02T15:00:00Z")
	j.Run(0)
	outDBHas(j, "SELECT shop FROM o ORDER BY 1", "north", "south", "south")
	j.Succeeds("replay", "--verify")

	j.Replace("units > 0", "units > 4")
	j.Succeeds("migrate")
	j.Run(0)
	outDBHas(j, "SELECT shop FROM o", "south")
}

func TestARepeatedKeyHoldsItsSinkUnderEveryPolicy(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"stop", "skip", "dead_letter", "fail_view"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			j := e2e.SalesJob(t, "SET on_bad_record = '"+policy+"';", `CREATE TABLE o
		WITH (connector = 'sqlite', path = 'out.db', table = 'o', create_table = true, key = 'units')
		AS SELECT units, 20 / units AS share FROM sales;`)
			if policy == "dead_letter" {
				j.Replace("SET on_bad", "SET dead_letters.file.dir = 'dead'; SET on_bad")
			}
			const written = "SELECT units FROM o ORDER BY 1"
			j.Run(0)
			j.Sells("2", "4,south,jam,5,2026-03-04T15:00:00Z", "5,south,jam,9,2026-03-04T15:00:00Z")
			for range 2 {
				j.Refused(4, "sink o is held", "the key (units) is not unique")
				outDBHas(j, written, "2", "4", "5")
			}
			j.Sells("3", "4,south,jam,6,2026-03-04T15:00:00Z")
			if policy == "skip" { // it still applies to the query's own expressions
				j.Sells("4", "6,south,jam,0,2026-03-04T15:00:00Z")
			}
			j.Run(0)
			outDBHas(j, written, "2", "4", "5", "6", "9")
			j.Succeeds("replay", "--verify")
		})
	}
}
