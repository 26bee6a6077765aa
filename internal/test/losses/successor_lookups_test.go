package losses

import (
	"strings"
	"testing"
)

const (
	withRegions = " FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c ON c.name = o.customer"
	byRegion    = "SELECT region, sum(amount) AS total, count(*) AS n" + withRegions + " WHERE amount > 0 GROUP BY region"
	dedupByID   = "dedup.by = 'id', dedup.ttl = '24h', "
)

// deduplicatingShop is like openShop, with dedupByID.
func deduplicatingShop(t *testing.T, statements ...string) *fileShop {
	t.Helper()
	t.Parallel()
	s := newFileShop(t, statements...)
	s.edit("event_time", dedupByID+"event_time")
	s.sell(sale{"a", 500, 0}, sale{"b", 20, 0})
	return s
}

// sellAgain is sell, and gives the first order the ID of the latest one.
func (s *fileShop) sellAgain(orders ...sale) {
	s.t.Helper()
	s.sold--
	s.sell(orders...)
}

func TestEditsAfterADedupAndALookup(t *testing.T) {
	for name, c := range map[string]struct{ old, with, flag, rows string }{
		"removed aggregate": {", count(*) AS n", "", "--accept", "north,500 south,20 west,7"},
		"wider types":       {"id int, customer text", "id bigint, customer varchar", "", "north,500 south,20 west,7"},
		"unused column":     {"least int,", "", "", "north,500 south,20 west,7"},
		"filter":            {"amount > 0", "amount > 100", "--accept", "north,500 south,20"},
		"left join":         {" JOIN", " LEFT JOIN", "--accept", "north,500 south,20 west,7"},
		"longer ttl":        {"24h", "48h", "--accept", "north,500 south,20 west,7"},
		"no ttl":            {"dedup.ttl = '24h', ", "", "--accept", "north,500 south,20 west,7"},
		"other key":         {"'id'", "'amount'", "--accept --accept-loss regions", "north,500 south,22 west,7"},
		"no dedup":          {dedupByID, "", "--accept", "north,500 south,22 west,7"},
	} {
		t.Run(name, func(t *testing.T) {
			s := deduplicatingShop(t, view("regions", byRegion))
			s.edit(c.old, c.with)
			if c.flag != "" {
				s.refuses(c.flag)
			}
			s.must("migrate", strings.Fields(c.flag)...)
			s.settle("a", "west")
			s.sell() // within one run, the orders could be read first
			s.sellAgain(sale{"b", 2, 1}, sale{"a", 7, 1})
			s.expect("SELECT region, total FROM regions", strings.Fields(c.rows)...)
		})
	}
}

func TestAddedDedupAndLookupApplyFromNowOn(t *testing.T) {
	s := openShop(t, revenueView)
	s.edit("event_time", dedupByID+"event_time")
	s.edit(" FROM orders", withRegions)
	s.refuses("--accept")
	s.must("migrate", "--accept", "--accept-loss", "revenue") // a duplicate of an earlier order would pass
	s.sell(sale{"unknown", 1, 1}, sale{"a", 7, 1})
	s.sellAgain(sale{"a", 7, 1})
	s.expect("TABLE revenue", "a,507,2", "b,20,1")
}

func TestAnAddedLookupCanBeRolledBack(t *testing.T) {
	s := openShop(t, revenueView)
	s.edit(" FROM orders", withRegions)
	s.must("migrate", "--accept")
	s.sell(sale{"unknown", 1, 1}, sale{"a", 7, 1})
	s.edit(withRegions, " FROM orders")
	s.refuses("--accept")
	s.must("migrate", "--accept")
	s.sell(sale{"unknown", 2, 1})
	s.expect("TABLE revenue", "a,507,2", "b,20,1", "unknown,2,1")
}

func TestRemovingAnAsOfLookupWouldLoseItsWaitingRows(t *testing.T) {
	const lookup = " LEFT JOIN rates FOR SYSTEM_TIME AS OF at r ON r.name = customer"
	s := openShop(t, `CREATE TABLE rates (name text PRIMARY KEY, rate int, since timestamptz)
		WITH (connector = 'file', paths = 'rates-*.jsonl', format = 'json', event_time = 'since', lateness = '0s', history = '1h')`,
		view("revenue", "SELECT customer, sum(amount * coalesce(rate, 1)) FROM orders"+lookup+" GROUP BY customer"))
	s.edit(lookup, "")
	s.edit(" * coalesce(rate, 1)", "")
	s.refuses("revenue", "--accept")
}

func TestRenamedStreamRemembersItsKeys(t *testing.T) {
	s := deduplicatingShop(t, revenueView)
	s.edit("orders ", "sales ")
	s.must("migrate", "--rename", "orders=sales")
	s.sellAgain(sale{"b", 20, 0}, sale{"a", 7, 1})
	s.expect("TABLE revenue", "a,507,2", "b,20,1")
}

func TestRenamedStreamRemembersItsKeysIfAReaderIsRefilled(t *testing.T) {
	s := deduplicatingShop(t, revenueView, view("overall", "SELECT sum(total) AS total FROM revenue"))
	s.edit("orders ", "sales ")
	s.edit("sum(total) AS total FROM revenue", "max(total) AS total FROM revenue; "+
		"SET migration.name = 'sales'; SET migration.rename = 'orders=sales'; SET migration.accept = true")
	s.must("migrate")
	s.sellAgain(sale{"b", 20, 0}, sale{"a", 7, 1})
	s.expect("TABLE revenue", "a,507,2", "b,20,1")
}

func TestKeyConditionAfterALookupHidesItsGroups(t *testing.T) {
	s := deduplicatingShop(t, view("spent", "SELECT customer, sum(amount)"+withRegions+" GROUP BY customer"))
	s.edit(" GROUP BY", " WHERE customer <> 'b' GROUP BY")
	s.must("migrate")
	s.expect("TABLE spent", "a,500")
}

func TestEditOfAViewThatIsLookedUp(t *testing.T) {
	s := openShop(t, "CREATE VIEW known AS SELECT name, region FROM customers WHERE region <> 'south'",
		view("regions", strings.Replace(byRegion, "customers", "known", 1)))
	s.edit("'south'", "'north'")
	s.refuses("--accept")
	s.must("migrate", "--accept")
	s.sell(sale{"a", 7, 1}, sale{"b", 1, 1})
	s.expect("TABLE regions", "north,500,1", "south,1,1")
}

func TestNewLookupNeedsThePast(t *testing.T) {
	s := openShop(t, revenueView)
	s.text += view("regions", byRegion)
	s.refuses("regions")
}
