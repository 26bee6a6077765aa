package waiting

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// customer is a version of a row of the table customers.
type customer struct {
	Key    string    `json:"k"`
	Region string    `json:"region"`
	Tier   int       `json:"tier"`
	At     time.Time `json:"at"`
}

const sqlCustomers = `
CREATE TABLE customers (k text PRIMARY KEY, region text, at timestamptz)
	WITH (connector = 'file', paths = 'customers-*.jsonl', format = 'json', event_time = 'at', lateness = '0s', history = '2h');
`

// openSQL starts a pipeline in SQL that has the streams of sqlSources.
func openSQL(t *testing.T, statements string) *site {
	s := newSite(t)
	s.name = "billing.sql"
	s.text = sqlSources + statements
	return s
}

// edited returns the deployed text with replacements, which alternate between old and new.
func (s *site) edited(replacements ...string) string {
	s.t.Helper()
	text := strings.NewReplacer(replacements...).Replace(s.text)
	if text == s.text {
		s.t.Fatal("the edit changes nothing")
	}
	return text
}

func TestATableKeepsItsVersions(t *testing.T) {
	for name, edit := range map[string][]string{
		"a longer history":  {"'2h'", "'9h'"},
		"a shorter history": {"'2h'", "'90m'"},
		"a new column":      {"region text", "tier int, region text"},
		"both":              {"'2h'", "'9h'", "region text", "tier int, region text"},
	} {
		t.Run(name, func(t *testing.T) {
			s := openSQL(t, sqlCustomers+`
				CREATE MATERIALIZED VIEW regions AS SELECT region, count(*) AS n
				FROM invoices i JOIN customers FOR SYSTEM_TIME AS OF i.at c ON c.k = i.k GROUP BY region`)
			versions := []any{customer{"b", "south", 1, minute(0)}}
			for n := range 60 { // more than fit in the value of the key
				versions = append(versions, customer{"a", fmt.Sprintf("%0100d", n), 1, minute(n)})
			}
			s.read(input{"customers": versions, "invoices": {event{1, "b", minute(1)}}})

			text := s.edited(edit...)
			s.refuses(s.migrate(text), "--accept")
			s.check(s.migrate(text, "--accept"))
			s.read(input{"invoices": {event{2, "a", minute(5)}, event{3, "a", minute(58)}, event{4, "b", minute(70)}}})
			s.read(input{"customers": {customer{"c", "west", 2, minute(80)}}})
			s.read(input{"invoices": {event{5, tick, minute(81)}}})
			s.expect("regions", s.query("SELECT * FROM regions"), "south,2", fmt.Sprintf("%0100d,1", 5), fmt.Sprintf("%0100d,1", 58))
			s.expect("customers", s.query("SELECT k, right(region, 4) FROM customers"), "a,0059", "b,outh", "c,west")
		})
	}
}

func TestWaitingRowsSurviveAnEditOfTheirTable(t *testing.T) {
	s := openSQL(t, sqlCustomers+`
		CREATE MATERIALIZED VIEW regions AS SELECT region, count(*) AS n
		FROM invoices i JOIN customers FOR SYSTEM_TIME AS OF i.at c ON c.k = i.k GROUP BY region`)
	s.read(input{"customers": {customer{"a", "north", 1, minute(0)}}, "invoices": {event{1, "a", minute(30)}}})
	s.check(s.migrate(s.edited("'2h'", "'9h'", "region text", "tier int, region text"), "--accept"))
	s.read(input{"customers": {customer{"a", "east", 2, minute(40)}}})
	s.read(input{"invoices": {event{2, tick, minute(41)}}})
	s.expect("regions", s.query("SELECT * FROM regions"), "north,1")
}

func TestRenamedColumnsKeepAllRows(t *testing.T) {
	const views = `
		SET window_retention = '1ms';
		CREATE MATERIALIZED VIEW hourly AS SELECT window_start, k, sum(id) AS amount, count(*) AS n
		FROM invoices, tumble(at, interval '1 hour') WHERE k <> 'tick' GROUP BY 1, 2;
		CREATE INDEX ON hourly (amount);
		CREATE MATERIALIZED VIEW totals AS SELECT k, sum(id) AS amount, count(*) AS n FROM invoices WHERE k != 'tick' GROUP BY 1;
		CREATE MATERIALIZED VIEW best AS SELECT max(amount) AS top FROM hourly;
		-- end`
	for name, c := range map[string]struct{ edit, flags []string }{
		"alone":               {},
		"and a key":           {edit: []string{" k, sum", " k AS customer, sum"}},
		"and a new view":      {edit: []string{"-- end", "CREATE MATERIALIZED VIEW keys AS SELECT count(*) FROM totals"}},
		"and one column less": {edit: []string{", count(*) AS n FROM", " FROM"}, flags: []string{"--accept"}},
		"and other filters":   {edit: []string{"'tick'", "'tick' AND id > 0"}, flags: []string{"--accept"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := openSQL(t, views)
			s.bill([]event{{500, "a", minute(10)}, {20, "a", minute(130)}}, nil, 131)
			s.bill([]event{{7, "a", minute(310)}}, nil, 311)
			s.check(s.migrate(s.edited(append(c.edit, "amount", "total")...), c.flags...))
			s.bill([]event{{1, "a", minute(312)}}, nil, 400)
			s.expect("hourly", s.query("SELECT total FROM hourly"), "500", "20", "8")
			s.expect("its index", s.query("SELECT n FROM hourly WHERE total = 500"), "1")
			s.expect("totals", s.query("SELECT total FROM totals"), "528")
			s.expect("best", s.query("SELECT top FROM best"), "500")
		})
	}
}

func TestRowsThatWaitForALookupFindItsNewColumn(t *testing.T) {
	s := openSQL(t, sqlCustomers+`CREATE MATERIALIZED VIEW totals AS SELECT i.k, sum(i.id) AS amount, max(region) AS region
		FROM invoices i JOIN customers FOR SYSTEM_TIME AS OF i.at c ON c.k = i.k GROUP BY 1`)
	s.read(input{
		"customers": {customer{"a", "north", 1, minute(0)}, customer{"c", "west", 1, minute(20)}},
		"invoices":  {event{500, "a", minute(1)}, event{7, "a", minute(30)}}, // the second waits for the table
	})
	s.check(s.migrate(s.edited("region text", "tier int, region text", "AS region", "AS region, max(tier)"), "--accept"))
	s.read(input{"customers": {customer{"a", "north", 2, minute(25)}, customer{"c", "west", 1, minute(40)}}})
	s.read(input{"invoices": {event{0, tick, minute(41)}}})
	s.expect("totals", s.query("SELECT * FROM totals"), "a,507,north,2")
}

func TestATableInYAMLKeepsItsVersionsWithANewField(t *testing.T) {
	s := newSite(t)
	s.name = "billing.yaml"
	s.text = yamlSources + `streams:
  found:
    from: invoices
    steps:
      - lookup: {state: last, key: k, as: r, as_of: at}
      - filter: r.id > 0
      - aggregate: {total: sum(r.id)}
states:
  last: {latest: {from: payments, key: k, fields: [id], history: 1d}}
`
	s.bill([]event{{1, "a", minute(2)}}, []event{{500, "a", minute(1)}, {7, "a", minute(8)}, {20, "a", minute(12)}}, 5)
	s.check(s.migrate(s.edited("fields: [id]", "fields: [at, id]"), "--accept"))
	s.expect("the table", s.query("SELECT id, at FROM last WHERE k = 'a'"), "20,")
	s.bill([]event{{2, "a", minute(10)}}, nil, 100)
	s.expect("the total", s.query("SELECT total FROM found"), "507")
}
