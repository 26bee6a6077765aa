package waiting

import "testing"

const (
	sqlTotals = `CREATE MATERIALIZED VIEW totals AS SELECT i.k, sum(i.id) AS amount, count(*) AS n FROM invoices i /* join */
		WHERE i.k <> 'tick' GROUP BY 1 HAVING max(i.id) > 100`
	asOfLookup   = "JOIN customers FOR SYSTEM_TIME AS OF i.at c ON c.k = i.k AND region = 'north'"
	intervalJoin = "JOIN payments p ON p.k = i.k AND p.at BETWEEN i.at AND i.at + interval '1 hour'"
)

func TestAnAggregateKeepsItsRowsAfterANewLookup(t *testing.T) {
	s := openSQL(t, sqlCustomers+sqlTotals)
	s.read(input{
		"customers": {customer{"a", "north", 1, minute(0)}, customer{"b", "south", 1, minute(0)}},
		"invoices":  {event{500, "a", minute(1)}, event{200, "b", minute(2)}},
	})
	text := s.edited("/* join */", asOfLookup)
	s.refuses(s.migrate(text), "--accept")
	s.check(s.migrate(text, "--accept"))
	s.read(input{"invoices": {event{7, "a", minute(10)}, event{3, "b", minute(10)}}})
	s.read(input{"customers": {customer{"c", "west", 1, minute(20)}}})
	s.read(input{"invoices": {event{0, tick, minute(21)}}})
	s.expect("totals", s.query("SELECT * FROM totals"), "a,507,2", "b,200,1")
}

func TestAnAggregateKeepsItsRowsAfterANewJoin(t *testing.T) {
	s := openSQL(t, sqlTotals)
	s.read(input{"invoices": {event{500, "a", minute(1)}, event{200, "b", minute(2)}}})
	s.check(s.migrate(s.edited("/* join */", intervalJoin, "AS n", "AS n, sum(p.id) AS paid"), "--accept"))
	s.bill([]event{{7, "a", minute(10)}, {3, "b", minute(10)}}, []event{{9, "a", minute(15)}}, 100)
	s.expect("totals", s.query("SELECT * FROM totals"), "a,507,2,9", "b,200,1,")
}
