package waiting

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// These tests are about aggregates that store no rows for their open windows. All input expires after each round.

const (
	hiddenSize  = 250
	hiddenSlide = 5
	hiddenGap   = 35
)

// modelWindow has the invoices of one key in one window.
type modelWindow struct {
	key          string
	since, until int
	ids          []int64
}

func (w *modelWindow) sum() (sum int64) {
	for _, id := range w.ids {
		sum += id
	}
	return sum
}

func (w *modelWindow) kinds() int {
	kinds := map[int64]bool{}
	for _, id := range w.ids {
		kinds[id%7] = true
	}
	return len(kinds)
}

// modelWindows returns the sliding windows or the sessions of some rounds.
func modelWindows(rounds []round, areSessions bool) (all []*modelWindow) {
	for _, r := range rounds {
		for _, e := range r.sides[0] {
			m := e.minute()
			add := func(since, until int, holds func(*modelWindow) bool) {
				at := slices.IndexFunc(all, func(w *modelWindow) bool { return w.key == e.Key && holds(w) })
				if at < 0 {
					at = len(all)
					all = append(all, &modelWindow{key: e.Key, since: since})
				}
				all[at].until = until
				all[at].ids = append(all[at].ids, e.ID)
			}
			if areSessions {
				add(m, m+hiddenGap, func(w *modelWindow) bool { return w.until > m })
				continue
			}
			for since := m / hiddenSlide * hiddenSlide; since+hiddenSize > m; since -= hiddenSlide {
				add(since, since+hiddenSize, func(w *modelWindow) bool { return w.since == since })
			}
		}
	}
	return all
}

// modelRows formats the windows that have closed after some rounds, or all of them.
func modelRows(rounds []round, areSessions, withOpen bool, format func(*modelWindow) string) (rows []string) {
	for _, w := range modelWindows(rounds, areSessions) {
		if withOpen || w.until <= rounds[len(rounds)-1].until {
			rows = append(rows, fmt.Sprintf("%s,%d,%s", strings.TrimPrefix(w.key, "key "), minute(w.since).Unix(), format(w)))
		}
	}
	return rows
}

func hiddenRounds(language string) []round { return drawRounds(rand.New(rand.NewPCG(1, 1)), language) }

func TestHiddenSlidingWindowsInSQLSurviveEdits(t *testing.T) {
	const (
		many = "count(DISTINCT id % 3) other, min(id) smallest, sum(id) total, max(id) largest, count(DISTINCT id % 7) kinds"
		few  = "count(DISTINCT id % 7) kinds, max(id) largest, sum(id) total"
	)
	type version struct{ emit, columns string }
	for name, versions := range map[string][]version{
		"other columns":            {{"final", many}, {"final", many}, {"final", few}},
		"shown and hidden again":   {{"final", many}, {"updates", many}, {"final", many}, {"updates", many}},
		"shown with other columns": {{"updates", many}, {"final", many}, {"updates", few}},
	} {
		t.Run(name, func(t *testing.T) {
			s, rounds := newSite(t), hiddenRounds("sql")
			check := func(v version, done int) {
				t.Helper()
				got := s.query("SELECT replace(k, 'key ', ''), extract(epoch FROM since)::bigint, total, largest, kinds FROM totals")
				format := func(w *modelWindow) string { return fmt.Sprintf("%d,%d,%d", w.sum(), slices.Max(w.ids), w.kinds()) }
				s.expect(fmt.Sprint("after round ", done, ", the view"), got, modelRows(rounds[:done], false, v.emit == "updates", format)...)
			}
			s.name = "billing.sql"
			for n := range rounds {
				v := versions[min(n, len(versions)-1)]
				text := sqlSources + fmt.Sprintf(`CREATE MATERIALIZED VIEW paid AS SELECT count(*) n FROM payments;
					CREATE MATERIALIZED VIEW totals WITH (emit = '%s') AS SELECT k, window_start AS since, %s
					FROM invoices, hop(at, interval '5 minutes', interval '250 minutes') GROUP BY 1, 2;`, v.emit, v.columns)
				if n > 0 && text != s.text {
					s.check(s.migrate(text, "--accept"))
					check(v, n)
				}
				s.text = text
				s.read(rounds[n].input())
				check(v, n+1)
			}
		})
	}
}

// hiddenYAML is a pipeline whose state totals hides its open windows, unless settings lacks that.
func hiddenYAML(settings, aggregates string) string {
	return yamlSources + fmt.Sprintf(`streams:
  paid: {from: payments, steps: [{aggregate: {n: count()}}]}
  totals: {from: invoices, steps: [{window: {%s}}, {group_by: [k]}, {aggregate: {%s}}]}
`, settings, aggregates)
}

func (s *site) expectClosedSums(rounds []round, areSessions bool) {
	s.t.Helper()
	got := s.query("SELECT replace(k, 'key ', ''), extract(epoch FROM window_start)::bigint, total FROM totals")
	s.expect(fmt.Sprint("after round ", len(rounds), ", the state"), got,
		modelRows(rounds, areSessions, false, func(w *modelWindow) string { return fmt.Sprint(w.sum()) })...)
}

func TestAStateInYAMLShowsOnlyClosedWindows(t *testing.T) {
	for _, shape := range []string{"sliding: 250m, every: 5m", "session: 35m"} {
		t.Run(shape, func(t *testing.T) {
			s, rounds := newSite(t), hiddenRounds("yaml")
			hidden := shape + ", hide_open: true"
			s.name, s.text = "billing.yaml", hiddenYAML(hidden, "total: sum(id)")
			for n := range rounds {
				if n == 2 {
					s.refuses(s.migrate(hiddenYAML(shape, "total: sum(id)"), "--accept"), "open windows: was hidden, is shown")
					s.check(s.migrate(hiddenYAML(hidden, "n: count(), total: sum(id)"), "--accept"))
				}
				s.read(rounds[n].input())
				s.expectClosedSums(rounds[:n+1], strings.HasPrefix(shape, "session"))
			}
		})
	}
}

func TestHidingOpenWindowsRebuildsTheState(t *testing.T) {
	const shape = "sliding: 250m, every: 5m"
	s, rounds := newSite(t), hiddenRounds("yaml")
	s.name, s.text = "billing.yaml", hiddenYAML(shape, "total: sum(id)")
	for _, r := range rounds[:3] {
		s.send(r.input())
	}
	s.text = hiddenYAML(shape+", hide_open: true", "total: sum(id)")
	s.refuses(s.run(), "--rebuild totals")
	s.check(s.migrate(s.text, "--rebuild", "totals"))
	s.check(s.run()) // if the last recorded batch has moved the watermark, only a further one closes its windows
	s.expectClosedSums(rounds[:3], false)
	s.read(rounds[3].input())
	s.expectClosedSums(rounds[:4], false)
}

func TestHideOpenIsRefusedWhereItCannotApply(t *testing.T) {
	for _, c := range []struct{ settings, aggregates, want string }{
		{"tumbling: 1h", "n: count()", "it needs sessions, or sliding windows"},
		{"sliding: 1d, every: 1h, zone: Europe/Berlin", "n: count()", "without a zone"},
		{"sliding: 1h, every: 1m", "latest: last(id)", "latest depends on the order of the rows"},
		{"session: 1h", "ids: count_distinct(id)", "keeps its input"},
	} {
		t.Run(c.want, func(t *testing.T) {
			s := newSite(t)
			s.name, s.text = "billing.yaml", hiddenYAML(c.settings+", hide_open: true", c.aggregates)
			s.refuses(s.run(), c.want)
		})
	}
}

func TestAStateInGoShowsOnlyClosedWindows(t *testing.T) {
	for _, shape := range []window.Windows{window.Sliding(minutes(hiddenSize), minutes(hiddenSlide)), window.Session(minutes(hiddenGap))} {
		t.Run(shape.String(), func(t *testing.T) {
			s, rounds := newSite(t), hiddenRounds("go")
			s.program = func(p *engine.Pipeline) {
				byWindow := engine.GroupByWindow(s.source(p, "invoices"), shape, keyOf, "k", engine.HideOpenWindows(), engine.Retention(time.Hour*1000))
				engine.Aggregate(byWindow, "totals", agg.SumOf("total", idOf))
			}
			for n := range rounds {
				s.read(rounds[n].input())
				s.expectClosedSums(rounds[:n+1], shape.Kind() == window.OfSession)
			}
		})
	}
}

func TestHideOpenWindowsExcludesUpdates(t *testing.T) {
	s := newSite(t)
	s.refuses(s.deploy(func(p *engine.Pipeline) {
		byWindow := engine.GroupByWindow(s.source(p, "invoices"), window.Sliding(time.Hour, time.Minute), keyOf, "k", engine.HideOpenWindows())
		sink(s, engine.Updates[int64](engine.Aggregate(byWindow, "totals", agg.SumOf("total", idOf))), "results")
	}), "Updates: state totals has HideOpenWindows")
}
