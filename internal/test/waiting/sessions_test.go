//go:build realsql

package waiting

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/change/changeplan"
)

const sessionView = `CREATE TABLE invoices (id int, k text, at timestamptz)
	WITH (connector = 'file', paths = 'invoices-*.jsonl', format = 'json', event_time = 'at', lateness = '1h');
CREATE MATERIALIZED VIEW totals WITH (emit = 'updates') AS
	SELECT k, since, sum(id) AS total
	FROM (SELECT *, session_start(at, interval '30 minutes') OVER (PARTITION BY k) AS since FROM invoices) i
	GROUP BY k, since HAVING sum(id) <> 13;`

const day = 24 * 60

func withUpper(text string) string {
	return strings.Replace(text, "AS total", "AS total, upper(k) AS loud", 1)
}

// losesHistory reports whether the first offer for an edit has such a loss.
func (s *site) losesHistory(text string) bool {
	s.text = text
	return slices.ContainsFunc(s.offers(nil)[0].Losses, func(l changeplan.Loss) bool { return l.What == changeplan.History })
}

func TestAViewOfSessionsGainsAColumnWithoutItsInput(t *testing.T) {
	for name, text := range map[string]string{
		"sums":            sessionView,
		"distinct values": strings.Replace(sessionView, "AS total", "AS total, count(DISTINCT id) AS n", 1),
		"with retention":  "SET window_retention = '1d';" + sessionView,
	} {
		t.Run(name, func(t *testing.T) {
			s := withOpenSessions(t, text, false)
			s.expire()
			s.check(s.migrate(withUpper(text)))
			s.send(input{"invoices": {event{3, "a", minute(320)}, event{3, "b", minute(341)}, event{9, "n", minute(341)}}})
			s.send(input{"invoices": {event{14, "x", minute(342)}}})
			s.expect("the view", s.query("SELECT loud, total FROM totals"), "OLD,7", "A,123", "C,5", "N,9", "X,14")
		})
	}
}

func TestAViewOfSessionsKnowsThatTheirOperatorHasDroppedSome(t *testing.T) {
	s := withOpenSessions(t, sessionView, false)
	s.send(input{"invoices": {event{1, "z", minute(9 * day)}}})
	s.send(input{"invoices": {event{1, "z", minute(9 * day)}}})
	s.check(s.migrate(withUpper(sessionView)))
	s.expect("the view", s.query("SELECT loud, total FROM totals"), "OLD,7", "A,100", "A,20", "B,10", "C,5", "Z,2")

	s.expire()
	if !s.losesHistory(sessionView) {
		t.Error("the plan does not state the loss of the old sessions")
	}
}

func TestAViewKeepsSessionsForLongerThanTheirOperator(t *testing.T) {
	text := "SET window_retention = '3h';" + sessionView // that is batch time for the view, and event time for the operator
	s := withOpenSessions(t, text, true)
	if !s.losesHistory(withUpper(text)) {
		t.Error("the plan does not state the loss of the old session")
	}
}

func TestAViewThatHasHiddenSessionsCannotKnowOfTheirLoss(t *testing.T) {
	s := withOpenSessions(t, strings.Replace(sessionView, "sum(id) <> 13", "sum(id) = 2", 1), false)
	s.send(input{"invoices": {event{1, "z", minute(9 * day)}}})
	s.send(input{"invoices": {event{1, "z", minute(9 * day)}}})
	s.expire()
	if !s.losesHistory(sessionView) {
		t.Error("the plan does not state the loss of the old sessions")
	}
}

func TestASinkOfSessionsGainsAColumnWithoutItsInput(t *testing.T) {
	sink := strings.Replace(sessionSink, "SET window_retention = '1ms';", "", 1)
	view := sessionView[strings.Index(sessionView, "CREATE MATERIALIZED"):]
	for name, text := range map[string]string{"alone": sink, "beside a view": sink + view} {
		t.Run(name, func(t *testing.T) {
			s := withOpenSessions(t, text, false)
			s.expire()
			s.text = withUpper(text)
			offer := s.offers(nil)[0]
			if !slices.Equal(offer.Args, []string{"--accept"}) || len(offer.Losses) > 0 {
				t.Fatalf("the first offer is %q, with the losses %v", offer.Args, offer.Losses)
			}
			s.check(s.migrate(s.text, offer.Args...))
			s.send(input{"invoices": {event{3, "a", minute(320)}, event{3, "b", minute(341)}, event{9, "n", minute(341)}}})
			s.expect("the rows", s.sessionsBy("loud"), "OLD 7", "A 123", "C 5", "N 9")

			// The fill has told closed sessions from open ones, so only the open one is deleted.
			s.check(s.migrate(strings.Replace(s.text, "<> 13", "NOT IN (5, 7, 13)", 1), "--accept"))
			s.check(s.run())
			s.expect("the rows", s.sessionsBy("loud"), "OLD 7", "A 123", "N 9")
		})
	}
}

func TestThePlanSaysWhichLaterSessionsAreLeftOut(t *testing.T) {
	for name, flags := range map[string][]string{
		"from input": {"--accept", "--rebuild", "results", "--from-input"},
		"empty":      {"--accept", "--start-empty", "results"},
	} {
		t.Run(name, func(t *testing.T) {
			s := withOpenSessions(t, sessionSink, false)
			s.expire()
			s.text = strings.Replace(s.text, "30 minutes", "40 minutes", 1)
			out, err := s.execute("migrate", append(flags, "--dry-run", "--format", "plan-json")...)
			s.check(err)
			var plan changeplan.Plan
			s.check(json.NewDecoder(strings.NewReader(out)).Decode(&plan))
			isOfSessions := func(l changeplan.Loss) bool {
				return l.Name == "results" && l.What == changeplan.Missed && strings.Contains(l.Text, "each session that begins")
			}
			if !slices.ContainsFunc(plan.Losses, isOfSessions) || strings.Count(out, "session that begins") != 1 {
				t.Errorf("the plan does not have the sessions once, as a loss:\n%s", out)
			}
			s.check(s.migrate(s.text, flags...))
			s.send(input{"invoices": {event{8, "early", minute(379)}, event{9, "later", minute(381)}}})
			s.expect("the rows", s.sessions(), "old 7", "a 100", "a 20", "b 10", "c 5", "later 9")
		})
	}
}
