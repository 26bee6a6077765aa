package sql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

const refusalInput = salesAndPayments + `
CREATE TABLE untimed (k int, at timestamptz) WITH (connector = 'file', paths = 'u', format = 'json');
CREATE TABLE shops (k int PRIMARY KEY, name text) WITH (connector = 'file', paths = 'c', format = 'json');
CREATE VIEW visits AS SELECT *, session_start(at, '30m') OVER (PARTITION BY k) AS since FROM sales;
CREATE VIEW hourly AS SELECT * FROM sales, tumble(at, '1h');
CREATE MATERIALIZED VIEW growing WITH (emit = 'updates') AS SELECT * FROM hours;
CREATE MATERIALIZED VIEW closed AS SELECT * FROM hours;
`

// refused is a query with a caret before the place that its refusal points at. fixed follows the remedy.
type refused struct{ query, cause, remedy, fixed string }

// check puts the queries after the beginning of a statement. A fixed one that begins with CREATE stands alone.
func (r refused) check(t *testing.T, statement string) {
	t.Helper()
	parse := func(text string) error {
		_, err := Parse("p.sql", []byte(refusalInput+text), pipeline.Options{Dir: t.TempDir()})
		return err
	}
	wants := []string{r.cause, r.remedy}
	if at := strings.Index(r.query, "^"); at >= 0 {
		wants = append(wants, fmt.Sprintf("p.sql:%d:%d: ", strings.Count(refusalInput, "\n")+2, at+1))
	}
	err := parse(statement + "\n" + strings.Replace(r.query, "^", "", 1))
	for _, want := range wants {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q is missing in: %v", r.query, want, err)
		}
	}
	fixed := r.fixed
	if !strings.HasPrefix(fixed, "CREATE") {
		fixed = statement + " " + fixed
	}
	if err := parse(fixed); err != nil {
		t.Errorf("the remedy for %s is refused: %v", r.query, err)
	}
}

const nearby = " p.k = s.k AND p.at BETWEEN s.at - interval '1h' AND s.at"

func TestAFinalRefusalNamesWhatWasWritten(t *testing.T) {
	const bySession = "SELECT k, count(*), array_agg(x) FROM visits GROUP BY k, since"
	const pairs = "SELECT s.id, max(p.x) FROM hourly s JOIN payments p ON" + nearby + " GROUP BY s.id, window_start"
	cases := []refused{
		{"SELECT ^count(*) OVER (PARTITION BY k, since) FROM visits", "window function count()", groupBySession, bySession},
		{"SELECT ^lead(x) OVER (PARTITION BY k, since ORDER BY at) FROM visits", "window function lead()", groupBySession, bySession},
		{"SELECT DISTINCT ON (^k, since) * FROM visits", "DISTINCT ON would have to keep", groupBySession, bySession},
		{"SELECT count(DISTINCT x) FROM visits GROUP BY ^since", "GROUP BY has other keys", bySessionKeys, bySession},
		{
			"SELECT count(*) FROM visits WHERE x > 0 GROUP BY ^k, since", "GROUP BY does not directly follow", "FILTER",
			"SELECT count(*) FILTER (WHERE x > 0) FROM visits GROUP BY k, since",
		},
		{
			"SELECT max(at - since) FROM visits GROUP BY ^k, since", "reads the session's start", "outside the function",
			"SELECT max(at) - since FROM visits GROUP BY k, since",
		},
		{
			"SELECT ^session_start(at + x * interval '1s', '1m') OVER () FROM sales", "session_start() does not go by", "event_time",
			"SELECT session_start(at, '1m') OVER () FROM sales",
		},
		{
			"SELECT count(*) FROM (SELECT since FROM visits GROUP BY k, since) v, tumble(since, '1h') GROUP BY ^window_start",
			"GROUP BY reads sessions", "to a sink", "CREATE TABLE o WITH (connector = 'file', dir = 'o') AS " + bySession,
		},
		{"SELECT ^sum(x) FROM sales", "sum() without GROUP BY", groupByWindow, "SELECT sum(x) FROM hourly GROUP BY window_start"},
		{"SELECT DISTINCT ^k FROM sales", "SELECT DISTINCT has no", selectWindow, "SELECT DISTINCT k, window_start FROM hourly"},
		{"SELECT DISTINCT ON (^k) x FROM sales", "DISTINCT ON has no", "to its list", "SELECT DISTINCT ON (k, window_start) x FROM hourly"},
		{
			"SELECT sum(x) FROM hourly GROUP BY ^ROLLUP (window_start, k)", "several grouping sets", "UNION ALL",
			"SELECT sum(x) FROM hourly GROUP BY window_start, k UNION ALL SELECT sum(x) FROM hourly GROUP BY window_start",
		},
		{
			"SELECT k FROM sales ORDER BY x LIMIT ^3", "LIMIT counts", "row_number()",
			"SELECT k FROM (SELECT k, row_number() OVER (PARTITION BY window_start ORDER BY x) n FROM hourly) h WHERE n <= 3",
		},
		{"SELECT 1 FROM sales s JOIN ^payments p ON p.k = s.k OR p.id = s.id", "the join has no limit", limitJoin, pairs},
		{"SELECT 1 FROM sales JOIN ^untimed USING (k)", "the join reads rows without an event time", "event_time", pairs},
		{"SELECT 1 FROM sales s WHERE ^EXISTS (SELECT FROM payments p WHERE" + nearby + ")", "the subquery", "write a join", pairs},
		{"SELECT ^(SELECT max(x) FROM payments p WHERE p.k = s.k AND p.at < s.at) FROM sales s", "the subquery", "write a join", pairs},
		{"SELECT 1 FROM sales WHERE x > ^(SELECT avg(x) FROM payments)", "the subquery", "write a join", pairs},
		{
			"SELECT 1 FROM sales WHERE k ^NOT IN (SELECT k FROM payments)", "the subquery has no limit", "NOT EXISTS",
			"SELECT 1 FROM sales s WHERE NOT EXISTS (SELECT FROM payments p WHERE" + nearby + ")",
		},
		{
			"SELECT name FROM sales JOIN ^shops USING (k)", "table shops can change", lookUpTable,
			"SELECT name FROM sales s JOIN shops FOR SYSTEM_TIME AS OF proctime() c ON c.k = s.k",
		},
		{"SELECT k FROM sales WHERE at > ^now()", "now() reads the clock", "event time", "SELECT k FROM sales WHERE at > '2020-01-01'"},
		{"SELECT k FROM sales UNION ALL VALUES (^1)", "VALUES has rows", "unnest()", "SELECT unnest(ARRAY[k, 1]) FROM sales"},
		{"SELECT * FROM ^growing", "view growing shows open windows", "plain view", "SELECT * FROM hours"},
	}
	for _, op := range []string{"UNION", "EXCEPT", "INTERSECT"} {
		cases = append(cases, refused{
			"SELECT k FROM sales " + op + " SELECT ^k FROM payments", op + " compares", selectWindow,
			"SELECT k, window_start FROM hourly " + op + " SELECT k, window_start FROM payments, tumble(at, '1h')",
		})
	}
	for _, call := range []string{
		"rank() OVER (%s ORDER BY at)",
		"dense_rank() OVER (%s ORDER BY at)",
		"row_number() OVER (%s ORDER BY x)",
		"ntile(3) OVER (%s ORDER BY at)",
		"percent_rank() OVER (%s ORDER BY at)",
		"first_value(x) OVER (%s ORDER BY x)",
		"sum(x) OVER (%s)",
		"sum(x) OVER (%s ORDER BY x)",
		"sum(x) OVER (%s ORDER BY at ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING)",
		"sum(x) OVER (%s ORDER BY at RANGE BETWEEN '2h' PRECEDING AND '1h' PRECEDING)",
		"sum(x) OVER (%s ORDER BY at ROWS 3 PRECEDING EXCLUDE CURRENT ROW)",
		"sum(x) OVER (%s ORDER BY at GROUPS 3 PRECEDING)",
	} {
		name, _, _ := strings.Cut(call, "(")
		for _, from := range []string{"sales", "paid"} {
			cases = append(cases, refused{
				"SELECT lag(k) OVER (ORDER BY at), ^" + fmt.Sprintf(call, "PARTITION BY k") + " FROM " + from, name + "() has", partitionByWindow,
				"SELECT " + fmt.Sprintf(call, "PARTITION BY k, window_start") + " FROM " + from + ", tumble(at, '1h')",
			})
		}
	}
	for _, c := range cases {
		c.check(t, "CREATE MATERIALIZED VIEW v WITH (emit = 'final') AS")
	}
}

func TestRefusalsOfOpenWindows(t *testing.T) {
	const onRead = "CREATE VIEW v AS SELECT sum(x) FROM growing"
	const byName = "SELECT name, window_start, sum(x) FROM hourly s JOIN shops FOR SYSTEM_TIME AS OF proctime() c ON c.k = s.k GROUP BY 1, 2"
	for _, c := range []refused{
		{"SELECT k FROM ^sales", "no GROUP BY of windows", groupByWindow, "SELECT * FROM hours"},
		{"SELECT k FROM hours UNION ALL SELECT k FROM ^sales", "no GROUP BY of windows", groupByWindow, "TABLE hours UNION ALL TABLE growing"},
		{"SELECT sum(x) FROM sales GROUP BY ^k", "GROUP BY has no window", groupByWindow, "SELECT * FROM hours"},
		{"SELECT * FROM ^closed", "view closed does not have", "read a plain view", "SELECT * FROM hours"},
		{"SELECT * FROM hours ORDER BY x LIMIT ^3", "LIMIT reads the results of windows", "plain CREATE VIEW", onRead},
		{"SELECT max(x) FROM hours GROUP BY ^k", "GROUP BY reads the results of windows", "to its GROUP BY", "SELECT max(x) FROM hours GROUP BY k, since"},
		{
			"SELECT ^rank() OVER (PARTITION BY since ORDER BY x) FROM hours", "rank() reads the results of windows", "rank <= 10",
			"SELECT * FROM (SELECT rank() OVER (PARTITION BY since ORDER BY x) FROM hours) r WHERE rank <= 10",
		},
		{"SELECT name, x FROM hours JOIN ^shops USING (k)", "the join reads the results of windows", lookUpTable, byName},
		{"SELECT * FROM hours WHERE since > ^now()", "now() reads the clock", "the query that reads", onRead},
	} {
		c.check(t, "CREATE MATERIALIZED VIEW v WITH (emit = 'updates') AS")
	}
	for _, c := range []refused{
		{"SELECT ^sum(x) FROM growing", "reads view growing, which forgets its windows", "plain CREATE VIEW", onRead},
		{"SELECT * FROM growing WHERE since > ^now()", "with the clock", "plain CREATE VIEW", onRead},
		{"SELECT k FROM growing UNION ALL SELECT k FROM shops", "rows that never expire", "plain CREATE VIEW", onRead},
		{
			"SELECT g.x FROM sales s JOIN growing ^FOR SYSTEM_TIME AS OF proctime() g ON g.k = s.k AND g.since = s.at",
			"the lookup reads view growing", "from the stream", "SELECT sum(x) OVER (PARTITION BY k, window_start ORDER BY at) FROM hourly",
		},
	} {
		c.check(t, "CREATE MATERIALIZED VIEW v AS")
	}
	const database = "(connector = 'sqlite', path = 'o.db', table = 'o'"
	for _, c := range []refused{
		{database + ", key = 'k') AS TABLE growing", "its key is not known", "include them", database + ", key = 'k, since') AS TABLE growing"},
		{database + ") AS SELECT k, x FROM growing", "its key is not known", "select a window bound", database + ") AS TABLE growing"},
		{
			"(connector = 'file', dir = 'o', emit = 'updates') AS TABLE hours", "cannot replace or delete a row", "changes.op",
			"(connector = 'file', dir = 'o', emit = 'updates', changes.op = 'op') AS TABLE hours",
		},
	} {
		c.check(t, "CREATE TABLE o WITH")
	}
}

func TestAnAllowedLatenessIsRefusedAfterFinalResults(t *testing.T) {
	const statement = "CREATE MATERIALIZED VIEW v WITH (%s) AS "
	const byHour = "SELECT window_start, count(*), sum(x) FROM (%s) s, tumble(at, '1h') GROUP BY 1"
	for input, cause := range map[string]string{
		"SELECT at, ^lag(x) OVER (ORDER BY at) AS x FROM sales":                                    "lag() emits each result once",
		"SELECT DISTINCT ON (^k, window_start) at, x FROM hourly":                                  "DISTINCT ON emits each result once",
		"SELECT s.at, p.x FROM sales s LEFT JOIN ^payments p ON" + nearby:                          "the join emits each result once",
		"SELECT at, x FROM sales s WHERE NOT ^EXISTS (SELECT FROM payments p WHERE" + nearby + ")": "the subquery emits each result once",
		"SELECT at, x FROM paid":              "the join emits each result once",
		"SELECT since AS at, x FROM ^closed":  "view closed emits each result once",
		"SELECT since AS at, x FROM ^growing": "view growing closes its windows sooner",
	} {
		query := fmt.Sprintf(byHour, input)
		fixed := fmt.Sprintf(statement, "emit = 'updates'") + strings.Replace(query, "^", "", 1)
		refused{query, cause, "replace allowed_lateness with emit = 'updates'", fixed}.check(t, fmt.Sprintf(statement, "allowed_lateness = '1h'"))
	}
}

func TestAnAllowedLatenessPassesLookupsAndInnerJoins(t *testing.T) {
	for _, from := range []string{
		"sales s JOIN payments p ON" + nearby,
		"sales s LEFT JOIN shops FOR SYSTEM_TIME AS OF proctime() c ON c.k = s.k",
		"sales s LEFT JOIN closed FOR SYSTEM_TIME AS OF proctime() c ON c.k = s.k AND c.since = s.at",
	} {
		compileText(t, refusalInput+"CREATE MATERIALIZED VIEW v WITH (allowed_lateness = '1h') AS SELECT window_start, count(*) FROM "+
			from+", tumble(s.at, '1h') GROUP BY 1")
	}
}
