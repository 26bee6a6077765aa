package waiting

import (
	"strings"
	"testing"
)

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
	text := s.edited("/* join */", intervalJoin, "AS n", "AS n, sum(p.id) AS paid")
	s.refuses(s.migrate(text, "--accept"), "view totals may miss matches with earlier rows")
	s.check(s.migrate(text, "--accept", "--accept-loss", "totals"))
	s.bill([]event{{7, "a", minute(10)}, {3, "b", minute(10)}}, []event{{9, "a", minute(15)}}, 100)
	s.expect("totals", s.query("SELECT * FROM totals"), "a,507,2,9", "b,200,1,")
}

func TestAnAggregateKeepsItsRowsAfterItsJoinIsEdited(t *testing.T) {
	const joinByID = "JOIN payments p ON p.id = i.id AND p.at BETWEEN i.at AND i.at + interval '1 hour'"
	for name, c := range map[string]struct {
		join string
		want []string
	}{
		"removed":     {"", []string{"a,507,2", "b,300,1", "c,400,1"}},
		"another key": {joinByID, []string{"a,507,2", "c,400,1"}},
		"left":        {"LEFT " + intervalJoin, []string{"a,507,2", "b,300,1", "c,400,1"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := openSQL(t, strings.Replace(sqlTotals, "/* join */", intervalJoin, 1))
			s.bill([]event{{500, "a", minute(1)}, {200, "b", minute(2)}}, []event{{1, "a", minute(3)}}, 5)
			text := s.edited(intervalJoin, c.join)
			s.refuses(s.migrate(text), "--accept --accept-loss totals")
			s.refuses(s.migrate(text, "--accept"), "view totals may miss the results of")
			s.check(s.migrate(text, "--accept", "--accept-loss", "totals"))
			invoices := []event{{7, "a", minute(10)}, {300, "b", minute(10)}, {400, "c", minute(11)}}
			s.bill(invoices, []event{{7, "a", minute(15)}, {400, "c", minute(16)}}, 100)
			s.expect("totals", s.query("SELECT * FROM totals"), c.want...)
		})
	}
}

func TestAnAggregateKeepsItsRowsAfterItsLookupIsRemoved(t *testing.T) {
	s := openSQL(t, sqlCustomers+strings.Replace(sqlTotals, "/* join */", asOfLookup, 1))
	s.read(input{
		"customers": {customer{"a", "north", 1, minute(0)}, customer{"c", "west", 1, minute(20)}},
		"invoices":  {event{500, "a", minute(1)}, event{200, "a", minute(30)}}, // the second waits for the table
	})
	text := s.edited(asOfLookup, "")
	s.refuses(s.migrate(text, "--accept"), "view totals may miss the results of")
	s.check(s.migrate(text, "--accept", "--accept-loss", "totals"))
	s.read(input{"invoices": {event{7, "a", minute(40)}}})
	s.expect("totals", s.query("SELECT * FROM totals"), "a,507,2")
}

// Here the pipeline has read the payments before the edit.
func TestANewJoinMissesTheEarlierRowsOfAStream(t *testing.T) {
	s := openSQL(t, "CREATE MATERIALIZED VIEW paid AS SELECT count(*) FROM payments;"+sqlTotals)
	s.bill([]event{{500, "a", minute(1)}}, []event{{9, "a", minute(15)}}, 15)
	text := s.edited("/* join */", intervalJoin)
	s.refuses(s.migrate(text, "--accept"), "view totals may miss matches with earlier rows")
	s.check(s.migrate(text, "--accept", "--accept-loss", "totals"))
}

func TestAJoinInYAMLKeepsNoRowsUnderAnotherKey(t *testing.T) {
	for name, on := range map[string]string{"both fields": "{id: id}", "the other side's": "{k: ref}"} {
		onBothStores(t, name, func(s *site, age func()) {
			s.name = "billing.yaml"
			s.text = yamlSources + `streams:
  paid: {from: payments, steps: [{set: {ref: k}}]}
  unpaid: {from: invoices, steps: [{join: {with: paid, kind: anti, on: {k: k}, within: 1h}}, {aggregate: {n: count()}}]}
`
			s.bill([]event{{1, "a", minute(1)}}, nil, 5)
			age()
			s.refuses(s.migrate(s.edited("{k: k}", on), "--accept"), "its own settings have changed")
		})
	}
}

func TestAJoinThatReturnsHasMissedItsMatches(t *testing.T) {
	const unpaid = `CREATE MATERIALIZED VIEW unpaid AS SELECT count(*) FROM invoices i WHERE i.k <> 'tick' AND NOT EXISTS (
		SELECT FROM payments p WHERE p.k = i.k AND p.at BETWEEN i.at AND i.at + interval '1 hour');`
	s := openSQL(t, unpaid+`CREATE MATERIALIZED VIEW paid AS SELECT count(*) FROM payments;
		CREATE MATERIALIZED VIEW billed AS SELECT count(*) FROM invoices;`)
	s.bill([]event{{1, "a", minute(1)}}, nil, 5)
	whole := s.text
	s.check(s.migrate(s.edited(unpaid, "")))
	s.bill(nil, []event{{1, "a", minute(10)}}, 15)
	s.refuses(s.migrate(whole, "--accept"), "view unpaid lacks any input that was read while it was removed")
	s.check(s.migrate(whole, "--accept", "--accept-loss", "unpaid"))
}

func TestAnotherJoinWithoutAnIntervalIsALoss(t *testing.T) {
	s := openSQL(t, `CREATE MATERIALIZED VIEW totals AS SELECT k, count(*) FROM invoices i
		WHERE EXISTS (SELECT FROM payments p WHERE p.k = i.k AND i.id < p.id) GROUP BY 1`)
	s.bill([]event{{2, "a", minute(1)}}, nil, 5)
	s.refuses(s.migrate(s.edited("i.id < p.id", "(i.id + p.id) % 2 = 0"), "--accept"), "view totals may miss the results of any stored rows")
}

func TestANewJoinLacksThePaymentsThatHaveBeenRead(t *testing.T) {
	s := openSQL(t, sqlTotals+"; CREATE MATERIALIZED VIEW paid AS SELECT count(*) FROM payments")
	s.bill([]event{{500, "a", minute(1)}}, []event{{9, "b", minute(2)}}, 5)
	s.refuses(s.migrate(s.edited("/* join */", intervalJoin), "--accept"), "view totals may miss matches with earlier rows")
}
