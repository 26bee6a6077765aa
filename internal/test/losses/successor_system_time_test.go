package losses

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	asOfNow = "FOR SYSTEM_TIME AS OF proctime()"
	market  = `
CREATE TABLE sales (id int, shop int, currency text, amount int, at timestamptz) WITH (connector = 'file',
	paths = 'sales', format = 'csv', event_time = 'at', lateness = '0s', dedup.by = 'id', dedup.ttl = '2h');
CREATE TABLE shops (id int PRIMARY KEY, city text NOT NULL, size int, twice int GENERATED ALWAYS AS (coalesce(size, 0) * 2) STORED)
	WITH (connector = 'file', paths = 'shops', format = 'csv', compute_generated = true);
CREATE TABLE rates (currency char(4), bank int, rate numeric(4,1), since timestamptz, PRIMARY KEY (bank, currency))
	WITH (connector = 'file', paths = 'rates', format = 'csv', event_time = 'since', lateness = '0s', history = '1d');
CREATE MATERIALIZED VIEW sizes AS SELECT size, count(*) AS n FROM shops WHERE id > 0 GROUP BY size;
CREATE VIEW large AS SELECT id, upper(city) AS city FROM shops WHERE size > 1;
CREATE VIEW everything AS SELECT count(*) AS n FROM shops;
`
)

// deliver appends lines to the file of a table. @ stands for the day of their times.
func (s *fileShop) deliver(table string, lines ...string) {
	earlier, err := os.ReadFile(filepath.Join(s.dir, table))
	if err != nil && !os.IsNotExist(err) {
		s.t.Fatal(err)
	}
	s.write(table, string(earlier)+strings.ReplaceAll(strings.Join(lines, "\n"), "@", "2024-01-01 ")+"\n")
}

func (s *fileShop) catchUp() {
	s.t.Helper()
	s.must("run", "--until", "caught-up", "--listen", "off", "--log-level", "error")
}

func newMarket(t *testing.T) *fileShop {
	t.Parallel()
	s := &fileShop{t: t, dir: t.TempDir(), text: market}
	s.deliver("shops", "id,city,size", "1,Oslo,1", "2,Rome,2", "3,Bern,")
	s.deliver("rates", "currency,bank,rate,since", "EUR,1,2,@00:00", "EUR,2,9,@00:00", "EUR,1,3,@00:25")
	s.deliver("sales", "id,shop,currency,amount,at",
		"1,1,EUR,10,@00:10", "1,1,EUR,99,@00:15", "2,2,EUR,20,@00:25", "3,9,EUR x,30,@00:30", "4,,,40,@00:40")
	return s
}

func TestLookupsInUnchangedTablesEqualJoins(t *testing.T) {
	queries := []string{
		"SELECT s.id, city, twice FROM sales s JOIN shops % AS h ON h.id = s.shop",
		"SELECT s.id, city, twice, to_jsonb(h) FROM sales s LEFT JOIN public.shops AS h % ON s.shop = h.id",
		"SELECT s.id, city, twice FROM sales s LEFT JOIN shops % h ON h.id = shop AND amount > 10 / coalesce(size, 0)",
		"SELECT s.id, city FROM sales s LEFT JOIN shops % h ON h.id = shop WHERE h.id IS NULL OR size = 2",
		"SELECT * FROM sales LEFT JOIN shops % USING (id)",
		"SELECT count(*) FROM sales JOIN shops % ON shops.id = 3",
		"SELECT a.city, b.city AS b FROM sales JOIN shops % a ON a.id = shop LEFT JOIN shops % b ON b.id = a.size + 1",
		"SELECT id, rate, since FROM sales s LEFT JOIN rates % r ON r.currency = s.currency AND bank = 1",
		"SELECT id, rate FROM sales s JOIN rates % r ON r.currency = s.currency::varchar(9) AND bank = shop",
		"SELECT id, size, n FROM sales LEFT JOIN sizes % ON size = shop",
		"SELECT id FROM sales JOIN sizes % ON size = shop",
		"SELECT s.id, city FROM sales s LEFT JOIN large % l ON l.id = shop AND city LIKE 'R_ME'",
		"SELECT id, n FROM sales CROSS JOIN everything %",
		"SELECT k, city FROM (SELECT id AS k FROM sales UNION ALL SELECT shop FROM sales) u JOIN shops % ON id = k",
		"SELECT id, (SELECT max(city) FROM sales JOIN shops % h ON h.id = shop WHERE amount < o.amount) FROM sales o",
		"SELECT id, (SELECT count(*) FROM sales JOIN shops % h ON h.id = shop + o.id) FROM sales o",
		"SELECT city, now() > at AS past, (now() - at) * 0 AS zero FROM sales JOIN shops % h ON h.id = shop",
		"SELECT c, n FROM sales JOIN shops % h ON h.id = shop JOIN sizes USING (size), unnest(ARRAY[city, currency]) c",
	}
	s := newMarket(t)
	for i, query := range queries {
		s.text += view(fmt.Sprint("lookup", i), strings.ReplaceAll(query, "%", asOfNow)) + ";\n"
	}
	s.text += view("kept", "TABLE sales")
	s.catchUp()
	s.expect("SELECT id, amount FROM kept", "1,10", "2,20", "3,30", "4,40")
	for i, query := range queries { // an ad hoc query runs a plain join, on operators of its own
		want := s.rows("WITH sales AS (TABLE kept) " + strings.ReplaceAll(query, "%", asOfNow))
		if len(want) == 0 {
			t.Errorf("%s has no rows", query)
		}
		s.expect(fmt.Sprint("TABLE lookup", i), want...)
	}
}

func TestAddedLookupsFindWhatRunningOnesHaveFound(t *testing.T) {
	const (
		shops  = " JOIN shops " + asOfNow + " h ON h.id = shop"
		rates  = " JOIN rates FOR SYSTEM_TIME AS OF s.at r ON r.currency = s.currency AND r.bank = 1"
		hours  = " CROSS JOIN tumble(at, interval '1 hour')"
		sums   = "SELECT extract(hour FROM window_start), city, sum(amount * rate)::int FROM sales s"
		summed = "0,Oslo,20 0,Rome,60 3,Kiel,4"
	)
	cases := []struct{ query, rows string }{
		{sums + shops + rates + hours + " GROUP BY window_start, city", summed},
		{sums + hours + rates + shops + " WHERE shop = 2 GROUP BY window_start, city", "0,Rome,60"},
		{"SELECT amount, city FROM sales" + shops, "1,Kiel 10,Oslo 2,Rome 20,Rome"},
		{"SELECT amount, rate::int FROM sales s LEFT" + rates, "1,4 10,2 2,4 20,3 30, 40,"},
		{"SELECT amount, n FROM sales LEFT JOIN sizes " + asOfNow + " ON size = shop", "1, 10,1 2,2 20,1 30, 40,"},
	}
	for _, isAdded := range []bool{false, true} {
		t.Run(fmt.Sprint("added=", isAdded), func(t *testing.T) {
			s := newMarket(t)
			s.text += view("kept", "TABLE sales") + ";\n"
			s.edit("compute_generated", "load = 'first', compute_generated") // also while no lookup implies it
			addViews := func() {
				for i, c := range cases {
					s.text += view(fmt.Sprint("v", i), c.query) + ";\n"
				}
			}
			if !isAdded {
				addViews()
			}
			s.catchUp()
			s.deliver("shops", "1,Kiel,2")
			s.catchUp() // within one run, the sales could be read first
			s.deliver("rates", "EUR,1,4,@02:00", "EUR,1,5,@09:00")
			s.deliver("sales", "2,2,EUR,99,@00:50", "1,1,EUR,1,@03:00", "5,2,EUR,2,@05:00")
			s.catchUp()
			if isAdded {
				addViews()
				s.must("migrate")
				s.catchUp()
			}
			for i, c := range cases {
				s.expect(fmt.Sprint("TABLE v", i), strings.Fields(c.rows)...)
			}
			if !isAdded {
				s.must("replay", "--verify")
			}
		})
	}
}
