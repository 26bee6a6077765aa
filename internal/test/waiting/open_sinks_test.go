//go:build realsql

package waiting

import (
	"database/sql"
	"os"
	"strings"
	"testing"
)

// sessionSink is a pipeline whose sink has the sum of each session, unless that is 13. Closed sessions expire at once.
const sessionSink = `SET window_retention = '1ms';
CREATE TABLE invoices (id int, k text, at timestamptz)
	WITH (connector = 'file', paths = 'invoices-*.jsonl', format = 'json', event_time = 'at', lateness = '1h');
CREATE TABLE results WITH (connector = 'sqlite', path = 'results/out.db', table = 'results', create_table = true,
	emit = 'updates') AS
	SELECT k, since, sum(id) AS total
	FROM (SELECT *, session_start(at, interval '30 minutes') OVER (PARTITION BY k) AS since FROM invoices) i
	GROUP BY k, since HAVING sum(id) <> 13;`

// withOpenSessions returns a site whose sink has the expired row "old 7", and some open ones. The input of the first is
// gone if expires is set.
func withOpenSessions(t *testing.T, text string, expires bool) *site {
	s := newSite(t)
	s.name, s.text = "billing.sql", text
	s.check(os.Mkdir(s.path("results"), 0o700))
	s.send(input{"invoices": {event{7, "old", minute(0)}}})
	if expires {
		s.expire()
	}
	s.send(input{"invoices": {event{13, "x", minute(150)}}})
	s.send(input{"invoices": {event{100, "a", minute(300)}, event{20, "a", minute(340)}, event{10, "b", minute(340)}}})
	s.send(input{"invoices": {event{4, "c", minute(340)}}})
	s.send(input{"invoices": {event{1, "c", minute(340)}}})
	return s
}

// sessions returns the key and the total of each row in the table of sessionSink.
func (s *site) sessions() []string { return s.sessionsBy("k") }

// sessionsBy is sessions with another column in place of the key.
func (s *site) sessionsBy(column string) []string {
	s.t.Helper()
	db, err := sql.Open("sqlite", s.path("results/out.db"))
	s.check(err)
	defer db.Close()
	var rows string
	row := column + " || ' ' || total"
	s.check(db.QueryRow("SELECT group_concat(" + row + ", ',' ORDER BY " + row + ") FROM results").Scan(&rows))
	return strings.Split(rows, ",")
}

func TestAnEditedSinkDeletesTheOpenWindowsThatLeave(t *testing.T) {
	hourly := strings.Replace(sessionSink, "session_start(at, interval '30 minutes') OVER (PARTITION BY k)", "date_trunc('hour', at)", 1)
	keyed := strings.Replace(sessionSink, "create_table", "key = 'k, since', create_table", 1)
	addColumn := strings.NewReplacer("AS total", "AS total, sum(id) * 2 AS twice")
	exclude := strings.NewReplacer("<> 13", "NOT IN (5, 7, 13)")
	for name, c := range map[string]struct {
		text    string
		edit    *strings.Replacer
		expires bool
		rest    []string
	}{
		"a column of sessions":                {sessionSink, addColumn, false, []string{"c 5"}},
		"a column of sessions, without input": {keyed, addColumn, true, []string{"c 5"}},
		"a condition on sessions":             {keyed, exclude, false, nil},
		"a column of hours":                   {hourly, addColumn, true, []string{"c 5"}},
		"a condition on hours":                {hourly, exclude, true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := withOpenSessions(t, c.text, c.expires)
			s.text = c.edit.Replace(s.text)
			_, err := s.planOf(s.offers(nil)[0].Args...)
			s.check(err)

			// In the first batch, the sessions of a merge, and the row of b leaves through HAVING.
			s.send(input{"invoices": {event{3, "a", minute(320)}, event{3, "b", minute(341)}}})
			s.expect("the rows", s.sessions(), append(c.rest, "old 7", "a 123")...)
		})
	}
}

func TestASinkThatBecomesFinalKeepsTheKeyOfItsTable(t *testing.T) {
	s := withOpenSessions(t, sessionSink, true)
	final := strings.Replace(sessionSink, "'updates'", "'final'", 1)
	s.refuses(s.migrate(final, "--accept", "--accept-loss", "results"), "key = 'tridentd_key'")
	s.refuses(s.run(), "key = 'tridentd_key'")

	s.text = strings.Replace(final, "create_table", "key = 'tridentd_key', create_table", 1)
	_, err := s.planOf(s.offers(nil)[0].Args...)
	s.check(err)
	s.send(input{"invoices": {event{1, "b", minute(341)}, event{9, "open", minute(900)}}})
	s.send(input{"invoices": {event{8, "open", minute(901)}}})
	s.expect("the sessions", s.sessions(), "old 7", "a 100", "a 20", "b 11", "c 5")
}
