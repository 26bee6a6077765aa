package waiting

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// lateShape is a kind of window in each language, with the sums that billAroundEdit leaves in it.
type lateShape struct {
	sql, yaml string
	inGo      window.Windows
	sums      []string
}

var lateShapes = map[string]lateShape{
	"tumbling": {"invoices, tumble(at, interval '1 hour')", "tumbling: 1h", window.Tumbling(time.Hour), []string{"a 5", "a 8", "b 2"}},
	"sliding": {
		"invoices, hop(at, interval '1 hour', interval '2 hours')", "sliding: 2h, every: 1h", window.Sliding(2*time.Hour, time.Hour),
		[]string{"a 13", "a 5", "a 8", "b 2", "b 2"},
	},
	"sessions": {
		"(SELECT *, session_start(at, interval '30 minutes') OVER (PARTITION BY k) window_start FROM invoices) i", "session: 30m",
		window.Session(30 * time.Minute),
		[]string{"a 5", "a 8", "b 2"},
	},
}

// billAroundEdit calls edit when the input is gone, a window has been corrected, and that of b has yet to end.
func (s *site) billAroundEdit(edit func() error) {
	s.t.Helper()
	s.bill([]event{{1, "a", minute(10)}, {2, "b", minute(70)}}, nil, 80)
	s.bill([]event{{4, "a", minute(20)}}, nil, 80)
	s.check(edit())
	s.bill([]event{{8, "a", minute(100)}}, nil, 100)
	s.bill(nil, nil, 200)
}

// currentRows returns what the changes in a sink leave of its rows, without the ticks.
func (s *site) currentRows(sink string, fields ...string) (rows []string) {
	s.t.Helper()
	for _, change := range slices.Backward(s.written(sink, append([]string{"op"}, fields...)...)) { // inserts first
		op, row, _ := strings.Cut(change, " ")
		switch i := slices.Index(rows, row); {
		case strings.HasPrefix(row, tick):
		case op == "insert":
			rows = append(rows, row)
		case i < 0:
			s.t.Fatalf("the sink deletes %q, which it does not have", row)
		default:
			rows = slices.Delete(rows, i, i+1)
		}
	}
	slices.Sort(rows)
	return rows
}

func lateSQL(from, sum, options string) string {
	return sqlSources + fmt.Sprintf(`CREATE MATERIALIZED VIEW paid AS SELECT count(*) n FROM payments;
CREATE MATERIALIZED VIEW totals WITH (%s) AS SELECT k, window_start, %s AS total FROM %s GROUP BY k, window_start;
CREATE TABLE results WITH (connector = 'file', dir = 'results', changes.op = 'op') AS TABLE totals;`, options, sum, from)
}

func TestAShorterAllowedLatenessKeepsTheRowsInSQL(t *testing.T) {
	for name, shape := range lateShapes {
		for _, options := range []string{"allowed_lateness = '10m'", "emit = 'updates'"} {
			for _, sum := range []string{"sum(id)", "sum(DISTINCT id)"} {
				t.Run(name+" "+options+" "+sum, func(t *testing.T) {
					s := newSite(t)
					s.name, s.text = "billing.sql", lateSQL(shape.sql, sum, "allowed_lateness = '5h'")
					s.billAroundEdit(func() error { return s.migrate(lateSQL(shape.sql, sum, options), "--accept") })
					s.expect("the sink", s.currentRows("results", "k", "total"), shape.sums...)
					rows := s.query("SELECT k || '_' || total FROM totals WHERE k <> 'tick'")
					s.expect("the view", rows, strings.Split(strings.ReplaceAll(strings.Join(shape.sums, ","), " ", "_"), ",")...)
				})
			}
		}
	}
}

func TestRankingsAndTotalsKeepTheirRowsUnderAShorterAllowedLateness(t *testing.T) {
	version := func(options string) string {
		return lateSQL(lateShapes["tumbling"].sql, "sum(id)", options) + `
CREATE TABLE best WITH (connector = 'file', dir = 'best', changes.op = 'op') AS
	SELECT DISTINCT ON (window_start) k, total FROM totals WHERE k <> 'tick' ORDER BY window_start, total;
CREATE TABLE hours WITH (connector = 'file', dir = 'hours', changes.op = 'op') AS
	SELECT sum(total) AS total FROM totals WHERE k <> 'tick' GROUP BY window_start;`
	}
	for _, options := range []string{"allowed_lateness = '10m'", "emit = 'updates'"} {
		t.Run(options, func(t *testing.T) {
			s := newSite(t)
			s.name, s.text = "billing.sql", version("allowed_lateness = '5h'")
			s.billAroundEdit(func() error { return s.migrate(version(options), "--accept") })
			s.expect("the ranking", s.currentRows("best", "k", "total"), "a 5", "b 2")
			s.expect("the totals", s.currentRows("hours", "total"), "5", "10")
		})
	}
}

// lateYAML has the sums of windows, and a state that adds them up under each of some names.
func lateYAML(window string, readers ...string) string {
	text := yamlSources + "streams:\n  " + yamlPaid + `
  op:
    from: invoices
    steps: [{window: {` + window + `}}, {group_by: [k]}, {aggregate: {total: sum(id)}, emit: updates}]
`
	for _, name := range readers {
		text += "  " + name + `: {from: op, steps: [{filter: k != "tick"}, {aggregate: {s: sum(total)}}]}` + "\n"
	}
	return text + "sinks:\n  results: {from: op, fields: [op, k, total], file: {dir: results}, changes: {op: op}}\n"
}

func TestAShorterAllowedLatenessKeepsTheRowsInYAML(t *testing.T) {
	for name, shape := range lateShapes {
		for _, option := range []string{", allowed_lateness: 10m", ""} {
			t.Run(name+option, func(t *testing.T) {
				s := newSite(t)
				s.name, s.text = "billing.yaml", lateYAML(shape.yaml+", allowed_lateness: 5h", "overall")
				s.billAroundEdit(func() error { return s.migrate(lateYAML(shape.yaml+option, "overall"), "--accept") })
				s.expect("the sink", s.currentRows("results", "k", "total"), shape.sums...)
				s.expect("the total", s.query("SELECT s FROM overall"), map[bool]string{false: "15", true: "30"}[name == "sliding"])
			})
		}
	}
}

// The new state has no copy of its input, so it must get the rows of a window that has yet to end exactly once.
func TestANewReaderOfWindowsThatLoseTheirAllowedLateness(t *testing.T) {
	s := newSite(t)
	s.name, s.text = "billing.yaml", lateYAML("tumbling: 1h, allowed_lateness: 5h")
	s.billAroundEdit(func() error {
		return s.migrate(lateYAML("tumbling: 1h", "overall"), "--accept", "--backfill", "overall")
	})
	s.expect("the total", s.query("SELECT s FROM overall"), "15")
}

func TestAShorterAllowedLatenessKeepsTheRowsInGo(t *testing.T) {
	for name, shape := range lateShapes {
		for _, reader := range []string{"Updates", "Closed"} {
			t.Run(name+" "+reader, func(t *testing.T) {
				s := newSite(t)
				version := func(options ...engine.WindowOption) func(*engine.Pipeline) {
					return func(p *engine.Pipeline) {
						invoices := s.source(p, "invoices").Filter(func(e event) bool { return e.Key != tick })
						sums := engine.Aggregate(engine.GroupByWindow(invoices, shape.inGo, keyOf, "k", options...), "sums", agg.SumOf("total", idOf))
						results := engine.Updates[int64, string]
						if reader == "Closed" {
							results = engine.Closed[int64, string]
						}
						sink(s, results(sums), "results")
					}
				}
				s.program = version(engine.AllowedLateness(5 * time.Hour))
				s.billAroundEdit(func() error { return s.deploy(version(), accepted) })
				want := shape.sums
				if reader == "Updates" {
					want = append(slices.Clip(want), "a 1") // before its correction
				}
				s.expect("the sink", s.written("results", "Key", "Value"), want...)
			})
		}
	}
}

func TestALongerAllowedLatenessNeedsARebuild(t *testing.T) {
	for name, shape := range lateShapes {
		for file, version := range map[string]func(lateness string) string{
			"billing.sql":  func(d string) string { return lateSQL(shape.sql, "sum(DISTINCT id)", "allowed_lateness = '"+d+"'") },
			"billing.yaml": func(d string) string { return lateYAML(shape.yaml + ", allowed_lateness: " + d) },
		} {
			t.Run(name+" "+file, func(t *testing.T) {
				s := newSite(t)
				s.name, s.text = file, version("1h")
				s.bill(someInvoices, nil, 80)
				s.refuses(s.migrate(version("2h"), "--accept"), "--rebuild")
			})
		}
	}
}

// A window that has ended but not closed would be emitted again, now as a final result.
func TestWindowsWithAnAllowedLatenessBecomeFinal(t *testing.T) {
	const query = " AS SELECT k, window_start, sum(id) AS total FROM invoices, tumble(at, interval '1 hour') GROUP BY 1, 2;"
	start := func(t *testing.T, target string) *site {
		s := newSite(t)
		s.name, s.text = "billing.sql", sqlSources+target+query
		s.send(input{"invoices": {event{1, "a", minute(10)}, event{2, "b", minute(70)}}})
		s.send(input{"invoices": {event{4, "b", minute(80)}}})
		return s
	}
	t.Run("view", func(t *testing.T) {
		s := start(t, "CREATE MATERIALIZED VIEW totals WITH (allowed_lateness = '5h')")
		s.check(s.migrate(sqlSources + "CREATE MATERIALIZED VIEW totals WITH (emit = 'final')" + query))
		s.send(input{"invoices": {event{8, "c", minute(200)}}})
		s.expect("the view", s.query("SELECT k || total FROM totals"), "a1", "b6")
	})
	t.Run("sink", func(t *testing.T) {
		const sink = "CREATE TABLE results WITH (connector = 'file', dir = 'results'"
		s := start(t, sink+", changes.op = 'op', allowed_lateness = '5h')")
		s.refuses(s.migrate(sqlSources+sink+")"+query, "--accept"), "may get results twice")
	})
}

// A replay under the shorter lateness would reject the row that has corrected the window.
func TestAFillAfterAShorterAllowedLatenessNeedsADecision(t *testing.T) {
	const total = "CREATE MATERIALIZED VIEW hours AS SELECT window_start, sum(total) AS total FROM totals GROUP BY 1;"
	version := func(lateness string) string {
		return lateSQL(lateShapes["tumbling"].sql, "sum(id)", "allowed_lateness = '"+lateness+"'")
	}
	for name, edits := range map[string][]string{"the same edit": nil, "a later edit": {version("10m")}} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.name, s.text = "billing.sql", version("5h")
			s.send(input{"invoices": {event{1, "a", minute(10)}, event{2, "b", minute(130)}}})
			s.send(input{"invoices": {event{4, "a", minute(20)}}})
			for _, text := range edits {
				s.check(s.migrate(text, "--accept"))
			}
			s.refuses(s.migrate(version("10m")+total, "--accept"), "a replay does not reproduce")
		})
	}
}
