package waiting

import (
	"fmt"
	"testing"
)

// earlyVersions spell a log of each hour's sums, with an interval of early results unless that is empty.
var earlyVersions = map[string]func(interval string) string{
	"yaml": func(interval string) string {
		return yamlSources + "streams:\n  " + yamlPaid + fmt.Sprintf(`
  op:
    from: invoices
    steps:
      - filter: k != "tick"
      - window: {tumbling: 1h%s}
      - group_by: [k]
      - aggregate: {total: sum(id)}
        emit: updates
sinks:
  results: {from: op, fields: [op, k, total], file: {dir: results}, changes: {op: op}}
`, optional(", early_results: %s", interval))
	},
	"sql": func(interval string) string {
		return sqlSources + fmt.Sprintf(`CREATE MATERIALIZED VIEW paid AS SELECT count(*) n FROM payments;
CREATE TABLE results WITH (connector = 'file', dir = 'results', changes.op = 'op', emit = 'updates'%s) AS
	SELECT k, sum(id) AS total FROM invoices, tumble(at, interval '1 hour') WHERE k <> 'tick' GROUP BY k, window_start;`,
			optional(", early_results = '%s'", interval))
	},
}

// A result that is held back survives another interval. Without an interval, nothing would ever emit it.
func TestEditsOfEarlyResults(t *testing.T) {
	for language, version := range earlyVersions {
		t.Run(language, func(t *testing.T) {
			s := newSite(t)
			s.name, s.text = "billing."+language, version("1h")
			s.bill([]event{{1, "a", minute(0)}}, nil, 10)
			s.bill([]event{{2, "a", minute(20)}}, nil, 30)
			s.expire()
			s.expect("the log", s.written("results", "op", "total"), "insert 1")

			s.refuses(s.migrate(version(""), "--accept"), "may miss the results of 1 open window")
			s.check(s.migrate(version("2h"), "--accept"))
			s.bill(nil, nil, 70)
			s.expect("the log", s.written("results", "op", "total"), "insert 1", "delete 1", "insert 3")
		})
	}
}

// The windows have ended while nothing read their updates.
func TestWindowsThatHaveEndedAreEmittedAfterAnEditOfEmit(t *testing.T) {
	for _, shape := range []string{"tumbling: 1h", "session: 1h"} {
		t.Run(shape, func(t *testing.T) {
			s := newSite(t)
			s.name = "billing.yaml"
			s.text = yamlSources + "streams:\n  " + yamlPaid + `
  op:
    from: invoices
    steps:
      - filter: k != "tick"
      - window: {` + shape + `, allowed_lateness: 2h}
      - aggregate: {total: sum(id)}
        emit: closed
sinks:
  results: {from: op, file: {dir: results}}
`
			s.bill(someInvoices, nil, 90)
			s.expire()
			s.text = s.edited("emit: closed", "emit: updates")
			s.check(s.migrate(s.edited("{dir: results}", "{dir: results}, changes: new_values"), "--accept"))
			s.bill(nil, nil, 300)
			s.expect("the sink results", s.written("results", "total"), "6")
		})
	}
}

// A replay under the longer interval holds back a removal that the running operator has emitted long ago.
func TestAReaderOfEarlySessionsIsFilledOnlyWithThem(t *testing.T) {
	version := func(early string, totals ...string) string {
		streams := []string{"op: {from: invoices, steps: [{filter: k != \"tick\"}, {window: {session: 30m" + early +
			"}}, {aggregate: {id: sum(id)}, emit: updates}]}"}
		for _, name := range totals {
			streams = append(streams, yamlTotal(name, "op"))
		}
		return yamlWith(streams...)
	}
	for name, is := range map[string]string{
		"rebuilt": version(", early_results: 1h", "totals"),
		"added":   version(", early_results: 1h", "totals", "others"),
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.name, s.text = "billing.yaml", version("", "totals")
			s.send(input{"invoices": {event{1, "a", minute(5)}}})
			s.send(input{"invoices": {event{4, "a", minute(2)}}})
			s.text = is
			s.check(s.migrate(is, s.offers(nil)[0].Args...))
			s.bill([]event{{10, "a", minute(8)}}, nil, 300)
			s.expect("the total", s.query("SELECT s FROM totals"), "15")
			if name == "added" {
				s.expect("the new total", s.query("SELECT s FROM others"), "15")
			}
		})
	}
}

func TestAnAllowedLatenessThatCannotEndIsRefused(t *testing.T) {
	s := newSite(t)
	s.name, s.text = "billing.yaml", earlyVersions["yaml"]("1h, allowed_lateness: 2400000h")
	_, err := s.execute("run", "--until", "caught-up", "--listen", "off")
	s.refuses(err, "longer than 100 years")
}
