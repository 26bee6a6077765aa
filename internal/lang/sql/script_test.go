package sql

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

const sqlTables = `
CREATE TABLE customers (id bigint PRIMARY KEY, country text NOT NULL, name text) WITH (connector = 'file', paths = 'c', format = 'debezium');
CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint, amount bigint) WITH (connector = 'file', paths = 'o', format = 'debezium');
CREATE TABLE clicks (url text, at timestamptz) WITH (connector = 'file', paths = 'k', format = 'json', event_time = 'at');
`

// The command "check" prints a file's problems, or its plan. "queries" does that for a file that begins with sqlTables,
// and leaves out the lines about those.
func TestSQLFiles(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			text := d.Input
			if d.Cmd == "queries" {
				text = strings.TrimPrefix(sqlTables, "\n") + text
			}
			env := func(name string) (string, bool) { return "from-the-environment", name == "SET" }
			p, err := Parse("p.sql", []byte(text), pipeline.Options{Dir: t.TempDir(), Env: env})
			if err != nil {
				return err.Error() + "\n"
			}
			pl, err := p.Compile()
			if err != nil {
				return err.Error() + "\n"
			}
			lines := pl.Lines
			if d.Cmd == "queries" {
				lines = slices.DeleteFunc(lines[slices.Index(lines, p.Computation.(*script).lines()[0]):], func(l string) bool { return strings.HasPrefix(l, "state ") })
			}
			for _, r := range pl.Report.BatchDependent {
				lines = append(lines, r.What+": "+r.Says)
			}
			for _, r := range pl.Report.Skipped {
				lines = append(lines, "skipped "+r.What+": "+r.Says)
			}
			return strings.Join(append(lines, pl.Report.Warnings...), "\n") + "\n"
		})
	})
}

func compileSQL(t *testing.T, queries string, functions ...pipeline.Func) *plan.Plan {
	t.Helper()
	p, err := Parse("p.sql", []byte(sqlTables+queries), pipeline.Options{Functions: functions})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func stateNames(pl *plan.Plan) (all []string) {
	for _, s := range pl.Definition.States {
		all = append(all, s.Schema.Name)
	}
	slices.Sort(all)
	return all
}

const revenueView = `CREATE MATERIALIZED VIEW revenue AS
	SELECT country, sum(amount) AS total FROM orders o, customers c WHERE c.id = o.customer AND amount > 0 GROUP BY country;`

func TestReformattingKeepsThePlan(t *testing.T) {
	was := compileSQL(t, revenueView)
	is := compileSQL(t, "-- by country\n"+strings.NewReplacer(" ", "\n", "SELECT", "select", "o,", "x,", "o.", "x.").Replace(revenueView))
	if is.Text != was.Text || !slices.Equal(stateNames(is), stateNames(was)) {
		t.Errorf("was:\n%s%q\nis:\n%s%q", was.Text, stateNames(was), is.Text, stateNames(is))
	}
}

func TestAddedViewsChangeNoOtherState(t *testing.T) {
	was := compileSQL(t, revenueView)
	wider := strings.NewReplacer("revenue", "a_wider", "country,", "country, max(name),").Replace(revenueView)
	is := compileSQL(t, wider+revenueView+"CREATE MATERIALIZED VIEW a_reader AS SELECT total FROM revenue WHERE country > 'M';")
	is, err := is.Compile(plan.Choices{Joins: plan.JoinLayout{Private: stateNames(was)}}) // as for the store of was
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range was.Definition.States {
		if !slices.ContainsFunc(is.Definition.States, func(o plan.StateDefinition) bool {
			return o.Schema.Name == s.Schema.Name && slices.Equal(o.Schema.Values, s.Schema.Values) && slices.Equal(o.Joins, s.Joins)
		}) {
			t.Errorf("state %s has changed", s.Schema.Name)
		}
	}
	joins := slices.DeleteFunc(stateNames(is), func(name string) bool { return !strings.HasPrefix(name, "join.") || strings.Count(name, ".") > 1 })
	if len(joins) != 2 {
		t.Errorf("the reader must share the view's join, and the wider view must not: %q", joins)
	}
}

// The stored plan stands for that of an earlier build, which did not push filters down.
func TestStoredPlanIsKept(t *testing.T) {
	q := sqlfile.Read("p.sql", sqlTables+revenueView, nil, nil).Views[0].Bound
	for _, r := range planner.Rules {
		if r.Name != "push_filters" {
			q.Root = r.Apply(q.Root, q.IDs)
		}
	}
	fresh := compileSQL(t, revenueView)
	chosen := slices.Clone(fresh.Definition.Queries)
	if same, err := fresh.Compile(plan.Choices{QueryPlans: chosen}); same != fresh || err != nil {
		t.Errorf("its own plans change the pipeline: %v", err)
	}
	var err error
	if chosen[0].Plan, err = algebra.Marshal(q.Root); err != nil {
		t.Fatal(err)
	}
	kept, err := fresh.Compile(plan.Choices{QueryPlans: chosen})
	if err != nil {
		t.Fatal(err)
	}
	if kept.Text == fresh.Text || slices.Equal(stateNames(kept), stateNames(fresh)) || string(kept.Definition.Queries[0].Plan) != string(chosen[0].Plan) {
		t.Errorf("the stored plan is not used:\n%s", strings.Join(kept.Lines, "\n"))
	}
	changed := compileSQL(t, strings.Replace(revenueView, "> 0", "> 1", 1))
	if same, err := changed.Compile(plan.Choices{QueryPlans: chosen}); same != changed || err != nil {
		t.Errorf("a changed query takes the stored plan: %v", err)
	}
	chosen[0].Plan = []byte(`{"Version":99}`)
	if _, err := fresh.Compile(plan.Choices{QueryPlans: chosen}); err == nil || !strings.Contains(err.Error(), "cannot run the stored plan of revenue") {
		t.Errorf("got %v", err)
	}
}

// Otherwise the new view would compute the old one again, from input that may be gone.
func TestANewViewSharesTheJoinsOfAnEarlierPlan(t *testing.T) {
	const (
		tables = `CREATE TABLE lines (id bigint, n int, price bigint, PRIMARY KEY (id, n))
			WITH (connector = 'file', paths = 'l', format = 'debezium');`
		partialKey = "SELECT customer, price FROM orders JOIN lines USING (id)"
		sharedJoin = `SELECT customer, amount AS price FROM orders o, customers c
			WHERE c.id = customer AND country = 'DE' AND amount = (SELECT max(amount) FROM orders WHERE customer = c.id)`
		// The reader also reads a view that the present planner has planned.
		newView = "CREATE MATERIALIZED VIEW new AS SELECT name, price FROM customers JOIN lines USING (id);"
		reader  = "CREATE MATERIALIZED VIEW reader AS SELECT price FROM old UNION ALL SELECT price FROM new;"
	)
	large := strings.Repeat(partialKey+" UNION ALL ", 20) + sharedJoin
	joins := func(pl *plan.Plan, c plan.Choices) []string {
		pl, err := pl.Compile(c)
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(stateNames(pl), func(name string) bool { return !strings.HasPrefix(name, "join.") })
	}
	for name, query := range map[string]string{
		"a partial key":    partialKey,
		"a shared join":    sharedJoin,
		"a shared subtree": "WITH w AS (" + large + ") SELECT * FROM w UNION ALL SELECT * FROM w",
	} {
		views := tables + "CREATE MATERIALIZED VIEW old AS " + query + ";" + newView
		before, after := compileSQL(t, views), compileSQL(t, views+reader)
		q := sqlfile.Read("p.sql", sqlTables+views, nil, nil).Views[0].Bound
		root, err := planWithout("order_joins", func() (*algebra.Node, error) { return planner.Plan(q.Root, q.IDs) })
		if err != nil {
			t.Fatal(err)
		}
		earlier := plan.Choices{QueryPlans: slices.Clone(before.Definition.Queries)}
		old := slices.IndexFunc(earlier.QueryPlans, func(p plan.QueryPlan) bool { return p.Name == "old" })
		if earlier.QueryPlans[old].Plan, err = algebra.Marshal(root); err != nil {
			t.Fatal(err)
		}
		if slices.Equal(joins(before, earlier), joins(before, plan.Choices{})) {
			t.Errorf("%s: the earlier plan has the states of the present one", name)
		}
		for _, c := range []plan.Choices{earlier, {}} {
			if was, is := joins(before, c), joins(after, c); !slices.Equal(was, is) {
				t.Errorf("%s: the reader turns %q into %q", name, was, is)
			}
		}
	}
}

func TestSQLCallsGoFunctions(t *testing.T) {
	host := pipeline.Function("host_of", func(url string) string { return strings.Split(url, "/")[0] }, scalar.Pure)
	const view = "CREATE TABLE hosts WITH (connector = 'file', dir = 'out') AS SELECT host_of(url) AS host FROM clicks;"
	p, err := Parse("p.sql", []byte(sqlTables+view), pipeline.Options{Functions: []pipeline.Func{host}})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(pl.Text, "function host_of(") {
		t.Errorf("the plan's text lacks the function:\n%s", pl.Text)
	}
	r := enginetest.Run(t, engine.Wrap(pl), enginetest.Input{"clicks": {`{"url":"example.org/a","at":"2025-01-01T00:00:00Z"}`}})
	if out := r.Output("hosts", 1); len(out) != 1 || string(out[0].Value) != `{"host":"example.org"}` {
		t.Errorf("the sink has %v", out)
	}
}

// Programs had such functions before SQL had built-in ones with their names.
func TestGoFunctionsHideNewerAggregatesAndSets(t *testing.T) {
	options := pipeline.Options{Functions: []pipeline.Func{
		pipeline.Function("regexp_matches", strings.Contains, scalar.Pure),
		pipeline.Function("bit_or", func(a, b int64) int64 { return a | b }, scalar.Pure),
		pipeline.Function("every", strings.ToUpper, scalar.Pure),
	}}
	const view = `CREATE TABLE found WITH (connector = 'file', dir = 'out') AS
		SELECT regexp_matches(url, 'org') AS a, bit_or(length(url), 4) AS b, c FROM clicks, regexp_matches(url, 'com') AS c;
		CREATE MATERIALIZED VIEW n AS SELECT every(url > '') FROM clicks;`
	p, err := Parse("p.sql", []byte(sqlTables+view), options)
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	r := enginetest.Run(t, engine.Wrap(pl), enginetest.Input{"clicks": {`{"url":"org","at":"2025-01-01T00:00:00Z"}`}})
	if out := r.Output("found", 1); len(out) != 1 || string(out[0].Value) != `{"a":true,"b":7,"c":false}` {
		t.Errorf("the sink has %v", out)
	}
}

func TestSQLJoinNeedsPureFunctions(t *testing.T) {
	near := pipeline.Function("near", func(a, b int64) bool { return a == b }, scalar.Outside)
	text := sqlTables + "CREATE MATERIALIZED VIEW v AS SELECT o.id FROM orders o LEFT JOIN customers c ON near(o.id, c.id);"
	if _, err := Parse("p.sql", []byte(text), pipeline.Options{Functions: []pipeline.Func{near}}); err == nil || !strings.Contains(err.Error(), "not pure") {
		t.Errorf("got %v", err)
	}
}

// No file makes the binder, the planner or the compiler panic.
func FuzzSQL(f *testing.F) {
	f.Add(revenueView)
	f.Add("CREATE MATERIALIZED VIEW v AS SELECT rank() OVER w, nope, (SELECT x FROM y) FROM orders GROUP BY ROLLUP(z) WINDOW w AS (ORDER BY 1);")
	f.Add("CREATE TABLE s WITH (connector = 'kafka', topic = 't', key = 'a, b') AS SELECT * FROM nowhere UNION VALUES (1);")
	f.Fuzz(func(t *testing.T, queries string) {
		if p, err := Parse("p.sql", []byte(sqlTables+queries), pipeline.Options{}); err == nil {
			_, _ = p.Compile() // only a panic fails
		}
	})
}

func TestDocumentsAsKeysInRedisAreRefused(t *testing.T) {
	const sink = "CREATE TABLE s WITH (connector = 'redis', url = 'redis://127.0.0.1', hash = 'h', key = 'k') AS "
	for query, want := range map[string]bool{
		"SELECT to_jsonb(url) AS k, 1 AS n FROM clicks":                                  true,
		"SELECT to_jsonb(url)::text AS k, 1 AS n FROM clicks":                            false,
		"SELECT to_jsonb(url) #>> '{}' AS k, 1 AS n FROM clicks":                         false,
		"SELECT coalesce(to_jsonb(url), '0') AS k, count(*) AS n FROM clicks GROUP BY 1": false,
	} {
		if !want {
			compileSQL(t, sink+query)
			continue
		}
		_, err := Parse("p.sql", []byte(sqlTables+sink+query), pipeline.Options{})
		if err == nil || !strings.Contains(err.Error(), `one entry for the keys 1 and "1"`) {
			t.Errorf("%s: the error is %v", query, err)
		}
	}
}

func TestTimeZoneChangesOnlyTheViewsThatDependOnIt(t *testing.T) {
	const views = `CREATE MATERIALIZED VIEW plain AS SELECT customer, sum(amount) FROM orders GROUP BY 1;
CREATE MATERIALIZED VIEW zoned AS SELECT to_timestamp(amount)::date, count(*) FROM orders GROUP BY 1;`
	before, after := compileSQL(t, views).Definition, compileSQL(t, views+"SET timezone = 'Asia/Tokyo';").Definition
	if !before.Queries[0].Equal(after.Queries[0]) || before.Queries[1].Query == after.Queries[1].Query {
		t.Errorf("the queries were %s, and are %s", before.Queries, after.Queries)
	}
	if after.TimeZone != "Asia/Tokyo" {
		t.Errorf("ad hoc queries get the zone %q", after.TimeZone)
	}
}

// PostgreSQL finds this call ambiguous, but the releases took it.
func TestToCharReadsALiteralAsATime(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v AS SELECT to_char('2024-01-01', url) FROM clicks;"
	if _, err := Parse("p.sql", []byte(sqlTables+view), pipeline.Options{}); err != nil {
		t.Error(err)
	}
}

func TestLargeDump(t *testing.T) {
	comments := strings.Repeat("--\n-- "+strings.Repeat("x", 1017)+"\n", 2<<10)
	_, err := Parse("p.sql", []byte(comments+"CREATE TABLE t (id int);"), pipeline.Options{})
	if err == nil || !strings.Contains(err.Error(), "p.sql:4097:14: table t needs a connector") {
		t.Errorf("got %v", err)
	}
	_, err = Parse("p.sql", []byte(comments+comments+" "), pipeline.Options{})
	if err == nil || !strings.Contains(err.Error(), "limit of 4 MiB") {
		t.Errorf("got %v", err)
	}
}

func TestNameOfSinkStaysInItsDirectory(t *testing.T) {
	dir := t.TempDir()
	pl := compileSQL(t, `CREATE TABLE "a/b"."c d" WITH (connector = 'file', dir = '`+dir+`') AS SELECT url FROM clicks;`)
	out, err := pl.Sinks[0].Open(plan.Env{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = out.Claim(t.Context(), 1)
	if err := errors.Join(err, out.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, ".tridentd", "p.a%2Fb.c%20d")); err != nil {
		t.Error(err)
	}
}

func TestWhichTrackedConditionsKeepCodes(t *testing.T) {
	for query, want := range map[string]bool{
		"orders WHERE amount > (SELECT min(amount) FROM orders)": true,
		"clicks WHERE url::date < now()":                         true,
		"clicks WHERE at > now() - interval '1 hour'":            false,
		"clicks WHERE at > (SELECT min(at) FROM clicks)":         false,
	} {
		pl := compileSQL(t, "CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM "+query)
		root, err := algebra.Unmarshal(pl.Definition.Queries[0].Plan, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !root.Contains(func(n *algebra.Node) bool { return n.Op == algebra.Track && n.KeepsCodes == want }) {
			t.Errorf("%s has no Track whose KeepsCodes is %t", query, want)
		}
	}
}
