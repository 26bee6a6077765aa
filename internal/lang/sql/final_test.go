package sql

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

const eventTime = ", event_time = 'at', lateness = '2h'"

const salesAndPayments = `
CREATE TABLE sales (id int, k int, x int, at timestamptz) WITH (connector = 'file', paths = 's', format = 'json'` + eventTime + `);
CREATE TABLE payments (id int, k int, x int, at timestamptz) WITH (connector = 'file', paths = 'p', format = 'json'` + eventTime + `);
CREATE VIEW hours AS SELECT k, window_start AS since, window_end AS until, sum(x) AS x
  FROM sales, tumble(at, interval '1 hour') GROUP BY 1, 2, 3;
CREATE VIEW days AS SELECT k, window_start AS since, sum(x) AS x
  FROM sales, tumble(at, interval '1 day', interval '6 hours', 'Europe/Berlin') GROUP BY 1, 2;
CREATE VIEW paid AS SELECT s.k, s.x, s.at, p.at AS paid_at
  FROM sales s LEFT JOIN payments p ON p.k = s.k AND p.at BETWEEN s.at - interval '1 hour' AND s.at + interval '3 hours';
`

func compileText(t *testing.T, text string) *plan.Plan {
	t.Helper()
	p, err := Parse("p.sql", []byte(text), pipeline.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

var firstSale = time.Date(2023, 3, 24, 0, 0, 0, 0, time.UTC) // two days before the clocks change in Berlin

// unorderedBatches has four days of records with ties and null keys. None is late, and the last batch releases all.
func unorderedBatches() (all []enginetest.Input) {
	random := rand.New(rand.NewPCG(1, 2))
	for n := range 24 {
		in := enginetest.Input{}
		for i := range 16 {
			at := firstSale.Add(time.Duration(8*n+random.IntN(12)) * 30 * time.Minute)
			source, key := []string{"sales", "payments"}[i%2], []string{"1", "2", "null"}[random.IntN(3)]
			in[source] = append(in[source],
				fmt.Sprintf(`{"id":%d,"k":%s,"x":%d,"at":%q}`, 16*n+i, key, random.IntN(9), at.Format(time.RFC3339)))
		}
		all = append(all, in)
	}
	return append(all, enginetest.AdvanceTo(firstSale.AddDate(0, 1, 0)))
}

func writtenRows(r *enginetest.Result, sink string) (all []string) {
	for txid := batch.Txid(1); txid <= r.Txid(); txid++ {
		for _, record := range r.Output(sink, txid) {
			all = append(all, string(record.Value))
		}
	}
	slices.Sort(all)
	return all
}

var finalQueries = map[string]string{
	"lag":     "SELECT id, lag(x, 2, -1) OVER (PARTITION BY k ORDER BY at, x DESC, id) FROM sales",
	"ties":    "SELECT x, lag(x) OVER w, sum(x) OVER (w ROWS 2 PRECEDING) FROM sales WINDOW w AS (PARTITION BY k ORDER BY at)",
	"numbers": "SELECT id, row_number() OVER w, lag(x) OVER w, first_value(x) OVER w FROM sales WINDOW w AS (ORDER BY at)",
	"peers":   "SELECT id, avg(x) OVER w, max(x) OVER w, sum(x / 3::float8) OVER w FROM sales WINDOW w AS (PARTITION BY k ORDER BY at)",
	"lists": `SELECT id, array_agg(x) OVER w, string_agg(x::text, '') OVER w, stddev(x) OVER w, bool_and(x > 0) OVER w, bit_or(x) OVER w
		FROM sales WINDOW w AS (PARTITION BY k ORDER BY at, id ROWS UNBOUNDED PRECEDING)`,
	"range":   "SELECT id, min(x) OVER (PARTITION BY k ORDER BY at RANGE interval '2 hours' PRECEDING) FROM sales",
	"earlier": "SELECT id, sum(x) OVER (ORDER BY at, id ROWS BETWEEN 3 PRECEDING AND 1 PRECEDING) FROM sales",
	"in_window": `SELECT id, lead(x) OVER w, rank() OVER w, max(id) OVER w FROM sales, hop(at, interval '2 hours', interval '5 hours')
		WINDOW w AS (PARTITION BY window_start ORDER BY x)`,
	"lag_of_hours": "SELECT k, since, x - lag(x) OVER (PARTITION BY k ORDER BY since) AS rise FROM hours",
	"lag_of_days":  "SELECT k, since, lag(x) OVER w, sum(x) OVER w FROM days WINDOW w AS (PARTITION BY k ORDER BY since)",
	"lag_of_pairs": "SELECT at, x, lag(x) OVER (PARTITION BY k ORDER BY at) FROM paid",
	"nested":       "SELECT window_start, max(x) FROM hours, tumble(since, interval '1 day') GROUP BY 1",
	"unaligned":    "SELECT window_end, count(DISTINCT x) FROM hours, hop(until, '100 minutes', '250 minutes', '-7 minutes') GROUP BY 1",
	"truncated":    "SELECT date_trunc('week', since), percentile_disc(0.5) WITHIN GROUP (ORDER BY x) FROM hours GROUP BY 1",
	"local":        "SELECT window_start, sum(x) FROM hours, tumble(since, interval '1 day', 'Asia/Kolkata') GROUP BY 1",
	"local_nested": "SELECT window_start, sum(x) FROM days, hop(since, '1 day', '2 days', '6 hours', 'Europe/Berlin') GROUP BY 1",
	"left_time":    "SELECT window_start, k, count(paid_at) FROM paid, tumble(at, interval '2 hours') GROUP BY 1, 2",
	"right_time":   "SELECT window_start, array_agg(x ORDER BY x) FROM paid, hop(paid_at, '1 hour', '3 hours') GROUP BY 1",
	"top": `SELECT DISTINCT ON (window_end) window_start, k, sum(x) FROM paid, tumble(at, interval '5 hours')
		GROUP BY window_start, window_end, k ORDER BY window_end, sum(x) DESC, k`,
	"union": `SELECT window_start, sum(x) FROM (SELECT since, x FROM hours UNION ALL SELECT at, x FROM payments) u,
		tumble(since, interval '3 hours') GROUP BY 1`,
	"after_lag": `SELECT window_start, sum(lag) FROM (SELECT at, lag(x) OVER (ORDER BY at, id) FROM sales) s,
		tumble(at, interval '3 hours') GROUP BY 1`,
	"join": "SELECT id, h.x FROM payments p LEFT JOIN hours h ON h.k = p.k AND p.at >= since AND p.at < until",
}

// The judge runs each query over streams without an event time, in one batch, so no operator waits or forgets.
func TestFinalRowsAreThoseOfThePlainQuery(t *testing.T) {
	final, plain := salesAndPayments, strings.ReplaceAll(salesAndPayments, eventTime, "")
	names := slices.Sorted(maps.Keys(finalQueries))
	for _, name := range names {
		const sink = "CREATE TABLE %q WITH (connector = 'file', dir = '%[1]s', %s) AS %s;\n"
		final += fmt.Sprintf(sink, name, "emit = 'final'", finalQueries[name])
		plain += fmt.Sprintf(sink, name, "changes.op = 'op'", finalQueries[name])
	}
	batches, whole := unorderedBatches(), enginetest.Input{}
	for _, in := range batches {
		whole["sales"] = append(whole["sales"], in["sales"]...)
		whole["payments"] = append(whole["payments"], in["payments"]...)
	}
	r := enginetest.Run(t, engine.Wrap(compileText(t, final)), batches...)
	judge := enginetest.Run(t, engine.Wrap(compileText(t, plain)), whole)
	if rejected := r.Rejected(); len(rejected) > 0 {
		t.Errorf("rejected: %v", rejected[0])
	}
	for _, name := range names {
		got, want := writtenRows(r, name), writtenRows(judge, name)
		if len(got) != len(want) || len(want) < 2 {
			t.Errorf("%s has %d rows, want %d", name, len(got), len(want))
			continue
		}
		for i, row := range want {
			if _, columns, _ := strings.Cut(row, ","); got[i] != "{"+columns {
				t.Errorf("%s has the row %s, want %s", name, got[i], row)
				break
			}
		}
	}
}

func TestAWindowOverWindowsClosesWithItsLastPart(t *testing.T) {
	pl := compileText(t, salesAndPayments+"CREATE TABLE out WITH (connector = 'file', dir = 'o') AS "+finalQueries["nested"])
	midnight := firstSale.AddDate(0, 0, 1)
	r := enginetest.Run(t, engine.Wrap(pl), enginetest.Input{"sales": {`{"x":7,"at":"2023-03-24T09:30:00Z"}`}},
		enginetest.AdvanceTo(midnight.Add(-time.Microsecond)), enginetest.AdvanceTo(midnight))
	if early, due := r.Output("out", 2), r.Output("out", 3); len(early) != 0 || len(due) != 1 {
		t.Errorf("%d rows before midnight, and %d at midnight", len(early), len(due))
	}
}

func TestFinalOperatorsRejectLateRecords(t *testing.T) {
	for _, query := range []string{finalQueries["lag"], "SELECT date_trunc('hour', at), sum(x) FROM sales GROUP BY 1"} {
		pl := compileText(t, salesAndPayments+"CREATE TABLE out WITH (connector = 'file', dir = 'o') AS "+query)
		sale := enginetest.Input{"sales": {`{"x":7,"at":"2023-03-24T09:30:00Z"}`}}
		r := enginetest.Run(t, engine.Wrap(pl), sale, enginetest.AdvanceTo(firstSale.Add(10*time.Hour)), sale)
		if rows := writtenRows(r, "out"); len(rows) != 1 || len(r.Rejected()) != 1 {
			t.Errorf("%s: wrote %s, and rejected %v", query, rows, r.Rejected())
		}
	}
}

func TestFinalRowsPassThroughLookups(t *testing.T) {
	pl := compileText(t, salesAndPayments+`
		CREATE TABLE rates (k int PRIMARY KEY, rate int, since timestamptz)
			WITH (connector = 'file', paths = 'r', format = 'json', event_time = 'since', history = '30d');
		CREATE TABLE factors (k int PRIMARY KEY, factor int) WITH (connector = 'file', paths = 'f', format = 'json');
		CREATE VIEW running AS SELECT s.k, at, sum(x * rate) OVER (ORDER BY at ROWS 1 PRECEDING) AS x
			FROM sales s JOIN rates FOR SYSTEM_TIME AS OF s.at r ON r.k = s.k;
		CREATE TABLE out WITH (connector = 'file', dir = 'o') AS SELECT max(x * factor)
			FROM running s JOIN factors FOR SYSTEM_TIME AS OF proctime() f ON f.k = s.k, tumble(at, interval '1 day')
			GROUP BY window_start;`)
	r := enginetest.Run(t, engine.Wrap(pl), enginetest.Input{
		"rates":   {`{"k":1,"rate":2,"since":"2023-03-24T00:00:00Z"}`, `{"k":1,"rate":3,"since":"2023-03-24T10:00:00Z"}`},
		"factors": {`{"k":1,"factor":10}`},
		"sales":   {`{"k":1,"x":1,"at":"2023-03-24T09:00:00Z"}`, `{"k":1,"x":5,"at":"2023-03-24T11:00:00Z"}`},
	}, enginetest.AdvanceTo(firstSale.Add(10*time.Hour)), enginetest.AdvanceTo(firstSale.AddDate(0, 0, 1)))
	if rows := writtenRows(r, "out"); !slices.Equal(rows, []string{`{"max":170}`}) {
		t.Errorf("got %s", rows)
	}
}

func TestWindowOffsets(t *testing.T) {
	for call, want := range map[string]string{
		"tumble(at, interval '7 days', interval '4 days')":         "2023-03-20T00:00:00",
		"tumble(at, '7 days', '-3 days')":                          "2023-03-20T00:00:00",
		"tumble(at, '7 days', interval '4 days', 'Europe/Berlin')": "2023-03-19T23:00:00",
		"hop(at, '1 hour', '2 hours', '45 minutes')":               "2023-03-24T07:45:00",
	} {
		for _, grouping := range []string{"", " GROUP BY 1"} {
			pl := compileText(t, salesAndPayments+
				"CREATE TABLE out WITH (connector = 'file', dir = 'o') AS SELECT window_start FROM sales, "+call+grouping)
			r := enginetest.Run(t, engine.Wrap(pl), enginetest.Input{"sales": {`{"at":"2023-03-24T09:30:00Z"}`}},
				enginetest.AdvanceTo(firstSale.AddDate(0, 1, 0)))
			if rows := writtenRows(r, "out"); len(rows) == 0 || !strings.Contains(rows[0], want) {
				t.Errorf("%s%s: got %s, want the first window at %s", call, grouping, rows, want)
			}
		}
	}
}

// A reader has a copy of a small view, and refers to a large one.
func TestReadersShareAFinalView(t *testing.T) {
	for _, name := range []string{"lag", "nested", "in_window"} {
		view := salesAndPayments + "CREATE MATERIALIZED VIEW v WITH (emit = 'final') AS " + finalQueries[name] + ";"
		alone := stateNames(compileText(t, view))
		read := stateNames(compileText(t, view+`CREATE TABLE a WITH (connector = 'file', dir = 'a') AS SELECT * FROM v;
			CREATE TABLE b WITH (connector = 'file', dir = 'b', emit = 'final') AS SELECT * FROM v;`))
		if !slices.Equal(alone, read) {
			t.Errorf("%s: the view has the states %s, and with readers %s", name, alone, read)
		}
	}
}

func TestAGrowingStateNamesItsBoundedSpelling(t *testing.T) {
	growth := func(options, query string) (text string) {
		pl := compileSQL(t, salesAndPayments+"CREATE MATERIALIZED VIEW v "+options+" AS "+query)
		for _, r := range pl.Explain(1).Unbounded {
			text += r.Says + "\n"
		}
		return text
	}
	const version = "SELECT x FROM payments p WHERE p.k = s.k AND p.at <= s.at ORDER BY p.at DESC LIMIT 1"
	for query, want := range map[string]string{
		"SELECT name FROM sales JOIN customers c ON c.id = k":    lookUpTable,
		"SELECT p.x FROM sales s, LATERAL (" + version + ") p":   lookUpVersion,
		"SELECT DISTINCT ON (id) * FROM sales ORDER BY id, at":   deduplicate,
		"SELECT DISTINCT id FROM sales":                          deduplicate,
		"SELECT s.x FROM sales s JOIN payments p ON p.id = s.id": limitJoin,
		"SELECT k, sum(x) FROM sales GROUP BY k":                 groupByWindow,
		"SELECT * FROM hours":                                    "window_retention",
		finalQueries["range"]:                                    "add emit = 'final' to view v",
		finalQueries["left_time"]:                                "add emit = 'final' to view v",
	} {
		if got := growth("", query); !strings.Contains(got, want) {
			t.Errorf("%s: %q is missing in:\n%s", query, want, got)
		}
	}
	if got := growth("", "SELECT k, sum(x) FROM sales GROUP BY k"); !strings.Contains(got, "costs history") {
		t.Errorf("the advice does not say what the edit costs:\n%s", got)
	}
	once := compileText(t, `CREATE TABLE s (id int) WITH (connector = 'file', paths = 's', format = 'json', dedup.by = 'id');
		CREATE MATERIALIZED VIEW v AS SELECT id FROM s;`)
	if got := fmt.Sprint(once.Explain(1).Unbounded); !strings.Contains(got, "add the option dedup.ttl") {
		t.Errorf("deduplication without a TTL: %s", got)
	}
	onlyRows := strings.Count(growth("", "SELECT * FROM sales"), "\n")
	for _, name := range []string{"range", "left_time", "in_window"} {
		if got := growth("WITH (emit = 'final')", finalQueries[name]); strings.Count(got, "\n") != onlyRows {
			t.Errorf("%s still grows:\n%s", name, got)
		}
	}
	if got := growth("", "SELECT DISTINCT name FROM orders o JOIN customers c ON c.id = customer"); strings.Contains(got, ";") {
		t.Errorf("a query without a stream gets advice:\n%s", got)
	}
}
