package losses

import (
	"strings"
	"testing"
)

const (
	salesTable = `SET batch.max_records = 2;
CREATE TABLE sales (shop int, amount int) WITH (connector = 'file', paths = 'sales', format = 'csv');
`
	shopsTable = "CREATE TABLE shops (id int PRIMARY KEY) WITH (connector = 'file', paths = 'shops', format = 'csv');\n"
	allSales   = "CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM sales"
	knownSales = allSales + " JOIN shops " + asOfNow + " ON id = shop"
)

// soldBefore runs a pipeline over two sales. One is of the last shop in the table, and the other of none.
func soldBefore(t *testing.T, text string) *fileShop {
	t.Parallel()
	s := &fileShop{t: t, dir: t.TempDir(), text: text}
	s.deliver("shops", "id", "1", "2", "3", "4", "5", "6", "7")
	s.deliver("sales", "shop,amount", "7,1", "9,10")
	s.catchUp()
	return s
}

func TestLookupInANewTableIsNotFilledWithoutItsRows(t *testing.T) {
	for flags, want := range map[string]string{"--accept": "111", "--start-empty total": "100"} {
		t.Run(flags, func(t *testing.T) {
			s := soldBefore(t, salesTable+allSales)
			s.text = salesTable + shopsTable + knownSales
			s.refuses("first add only the table")
			s.refuses("first add only the table", "--rebuild", "total", "--from-input")
			s.must("migrate", strings.Fields(flags)...)
			s.deliver("sales", "7,100", "9,1000")
			s.catchUp()
			s.expect("TABLE total", want)
		})
	}
}

func TestFillFromTheInputReadsALateTableFirst(t *testing.T) {
	s := soldBefore(t, salesTable+allSales)
	s.text = salesTable + shopsTable + allSales
	s.catchUp()
	s.text = salesTable + shopsTable + knownSales
	s.refuses("--from-input")
	s.refuses("--from-input", "--rebuild", "total")
	s.must("migrate", "--rebuild", "total", "--from-input")
	s.deliver("sales", "7,100", "9,1000")
	s.catchUp()
	s.expect("TABLE total", "101")
}

func TestJoinThatBecomesALookupKeepsItsMatches(t *testing.T) {
	s := soldBefore(t, salesTable+shopsTable+allSales+" JOIN shops ON id = shop")
	s.deliver("shops", "9")
	s.catchUp()
	s.text = salesTable + shopsTable + knownSales
	s.refuses("could miss rows")
	s.must("migrate", "--rebuild", "total", "--from-input")
	s.expect("TABLE total", "11")
}

func TestLookupInATableThatWasLoadedFirstIsFilledAutomatically(t *testing.T) {
	s := soldBefore(t, salesTable+shopsTable+knownSales)
	s.deliver("shops", "9")
	s.catchUp()
	s.edit("sum(amount)", "sum(2 * amount)")
	s.must("migrate")
	s.expect("TABLE total", "2")
}

func TestOrderedViewCanStartEmpty(t *testing.T) {
	s := openShop(t, revenueView)
	s.text += view("amounts", "SELECT customer FROM orders ORDER BY amount")
	s.must("migrate", "--start-empty", "amounts")
	s.sell(sale{"c", 7, 1})
	s.expect("TABLE amounts", "c")
}

func TestStreamRemembersItsKeysWhenItsOnlyViewStartsAgain(t *testing.T) {
	for _, flags := range []string{"--start-empty revenue", "--rebuild revenue --from-input"} {
		t.Run(flags, func(t *testing.T) {
			s := deduplicatingShop(t, revenueView)
			s.write("orders-.jsonl", "") // a numbered name would belong before the files that have been read
			s.must("migrate", strings.Fields(flags)...)
			s.sellAgain(sale{"b", 20, 0}, sale{"a", 7, 1})
			s.expect("TABLE revenue", "a,7,1")
		})
	}
}
