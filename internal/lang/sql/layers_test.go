package sql

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// largeView declares a view that has the rows of a query, and so many nodes that it is a layer.
func largeView(name, query string) string {
	const joins = 35
	oneRow := "SELECT FROM (SELECT)" + strings.Repeat(", (SELECT)", joins)
	return fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS SELECT q.* FROM (%s) q, (%s) padding;\n", name, query, oneRow)
}

// plansWithCopies returns the choices of a store from before there were layers.
func plansWithCopies(t *testing.T, views string) (c plan.Choices) {
	t.Helper()
	s := new(script)
	for _, v := range sqlfile.Read("p.sql", sqlTables+views, nil, nil).Views {
		bound := v.Bound
		if bound.WithCopies != nil {
			bound = bound.WithCopies()
		}
		root, err := s.planTree(bound.Root, bound.IDs, nil)
		if err != nil {
			t.Fatal(err)
		}
		root.KeepsOrder = true
		encoded, err := algebra.Marshal(root)
		if err != nil {
			t.Fatal(err)
		}
		stored := plan.QueryPlan{Name: v.Name, Query: lower.Fingerprint(bound.Root), Plan: encoded}
		if current := lower.Fingerprint(v.Bound.Root); current != stored.Query {
			stored.Current = current // as package upgrade does
		}
		c.QueryPlans = append(c.QueryPlans, stored)
	}
	return c
}

func compileOn(t *testing.T, views string, c plan.Choices) *plan.Plan {
	t.Helper()
	pl, err := compileSQL(t, views).Compile(c)
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func choicesOf(pl *plan.Plan) plan.Choices {
	return plan.Choices{QueryPlans: slices.Concat(pl.Definition.Queries, pl.Definition.Layers)}
}

func TestALayerIsPlannedLikeACopy(t *testing.T) {
	const windows = "SELECT url, window_start, count(*) AS n FROM clicks, tumble(at, interval '1 minute') GROUP BY 1, 2"
	for name, c := range map[string]struct{ below, reader string }{
		"a key":             {"SELECT customer, sum(amount) AS n FROM orders GROUP BY 1", "SELECT id, n FROM customers LEFT JOIN v ON id = customer"},
		"an equal column":   {"SELECT o.id, name FROM customers c JOIN orders o USING (id)", "SELECT * FROM v"},
		"a hidden key":      {"SELECT customer, amount FROM orders", "SELECT * FROM v"},
		"a planned key":     {"SELECT customer, amount FROM (SELECT *, row_number() OVER (PARTITION BY customer ORDER BY id) AS r FROM orders) o WHERE r = 1", "SELECT * FROM v"},
		"a single row":      {"SELECT max(amount) AS most FROM orders", "SELECT id FROM orders, v WHERE amount < most"},
		"a hidden sort key": {"SELECT customer FROM orders GROUP BY 1 ORDER BY sum(amount)", "SELECT array_agg(customer) FROM v"},
		"declared scales":   {"SELECT id, CASE WHEN id > 1 THEN 1.50 ELSE 2 END AS a, amount / 3.0 AS b FROM orders", "SELECT * FROM v"},
		"an event time":     {"SELECT * FROM clicks", strings.Replace(windows, "clicks", "v", 1)},
		"closed windows":    {windows, "SELECT window_start, max(n) FROM v GROUP BY 1"},
		"a stream":          {"SELECT url FROM clicks", "SELECT DISTINCT url FROM v"},
		"the clock":         {"SELECT url FROM clicks WHERE at > now()", "SELECT DISTINCT url FROM v"},
		"a subquery":        {"SELECT name, amount FROM customers JOIN orders USING (id)", "SELECT (SELECT max(amount) FROM v WHERE name = url) FROM clicks"},
	} {
		t.Run(name, func(t *testing.T) {
			views := largeView("v", c.below) + "CREATE MATERIALIZED VIEW reader AS " + c.reader
			layered, copied := compileSQL(t, views), compileOn(t, views, plansWithCopies(t, views))
			if len(layered.Definition.Layers) != 1 || len(copied.Definition.Layers) != 0 {
				t.Fatalf("there are %d and %d layers", len(layered.Definition.Layers), len(copied.Definition.Layers))
			}
			if layered.Text != copied.Text || !reflect.DeepEqual(layered.Definition.States, copied.Definition.States) {
				t.Errorf("with a layer:\n%s\nwith a copy:\n%s", strings.Join(layered.Lines, "\n"), strings.Join(copied.Lines, "\n"))
			}
		})
	}
}

func TestAPlanThatNeedsNoneOfItsLayersIsKept(t *testing.T) {
	views := largeView("v", "SELECT customer, count(*) AS n FROM orders GROUP BY 1") + `
		CREATE VIEW p AS SELECT id, name FROM customers LEFT JOIN v ON customer = id;
		CREATE MATERIALIZED VIEW w AS SELECT id FROM p WHERE EXISTS (SELECT FROM p o WHERE o.name > p.name);`
	was := compileSQL(t, views)
	w := was.Definition.Query("w")
	if algebra.HasLayers(w.Plan) || w.Query == plansWithCopies(t, views).QueryPlans[1].Query {
		t.Fatal("the test needs a plan without layers, of a query whose digest depends on them")
	}
	is, err := was.Compiler(choicesOf(was))
	if err != nil {
		t.Fatal(err)
	}
	if !choicesOf(is).Equal(choicesOf(was)) {
		t.Errorf("a restart turns\n%sinto\n%s", was.Text, is.Text)
	}
}

func TestStoredCopiesAreKept(t *testing.T) {
	// The second copy is shared, which hides from the digest that its joins are in a subquery.
	views := largeView("v", "SELECT url FROM clicks") +
		"CREATE MATERIALIZED VIEW w AS SELECT url FROM v WHERE EXISTS (SELECT FROM v o WHERE o.url > v.url);"
	stored := plansWithCopies(t, views)
	if compileSQL(t, views).Definition.Queries[1].Query == stored.QueryPlans[1].Query {
		t.Fatal("the test needs a query whose digest depends on the layers")
	}
	was := compileOn(t, views, stored)
	if !choicesOf(was).Equal(stored) {
		t.Errorf("the stored plans are not used:\n%s", strings.Join(was.Lines, "\n"))
	}
	views += "CREATE MATERIALIZED VIEW x AS SELECT * FROM w;"
	is := compileOn(t, views, stored)
	others := slices.DeleteFunc(stateNames(is), func(name string) bool { return is.Definition.Roles.Owner(name) == "x" })
	if !slices.Equal(others, stateNames(was)) {
		t.Errorf("with a new reader, the states are %q; want %q", others, stateNames(was))
	}
	if again := compileOn(t, views, choicesOf(is)); again.Text != is.Text {
		t.Errorf("a restart turns\n%sinto\n%s", is.Text, again.Text)
	}
}

func TestStoredLayersOutlastTheirViews(t *testing.T) {
	const totals = "SELECT customer, sum(amount) AS n FROM orders GROUP BY 1"
	views := largeView("totals", totals) + `
		CREATE MATERIALIZED VIEW counts AS SELECT 100 / n AS share, count(*) AS c FROM totals GROUP BY 1;
		CREATE MATERIALIZED VIEW a_top AS SELECT max(c) FROM counts;`
	was := compileSQL(t, views)
	for name, edited := range map[string]string{
		"renamed":  strings.ReplaceAll(views, "totals", "sums"),
		"extended": strings.Replace(views, "AS n FROM", "AS n, min(id) FROM", 1),
		"plain":    strings.ReplaceAll(views, "MATERIALIZED VIEW totals", "VIEW totals"),
	} {
		is := compileOn(t, edited, choicesOf(was))
		if !reflect.DeepEqual(is.Definition.State("a_top"), was.Definition.State("a_top")) {
			t.Errorf("%s: the reader has changed", name)
		}
		if !slices.EqualFunc(is.Definition.Layers, was.Definition.Layers, plan.QueryPlan.Equal) {
			t.Errorf("%s: the store loses its layers", name)
		}
		if _, err := compileSQL(t, edited).Compile(plan.Choices{QueryPlans: was.Definition.Queries}); err == nil {
			t.Errorf("%s: a plan runs without its layers", name)
		}
	}
}

func TestViewsComputedOnReadAndLayers(t *testing.T) {
	pl := compileSQL(t, largeView("latest", "SELECT url, max(at) AS at FROM clicks GROUP BY 1")+`
		CREATE MATERIALIZED VIEW ages AS SELECT url, now() - at AS age FROM latest;
		CREATE MATERIALIZED VIEW oldest AS SELECT max(age) FROM ages;`)
	for view, want := range map[string]string{"ages": "latest", "oldest": "ages"} {
		if got := pl.Outline.Relation(view).ComputedFrom; !slices.Equal(got, []string{want}) {
			t.Errorf("%s is computed from %q", view, got)
		}
	}
}

func TestReplacedViewBelowALayer(t *testing.T) {
	const view = "CREATE OR REPLACE VIEW p AS SELECT id FROM orders;"
	readers := largeView("v", "SELECT id FROM p") + "CREATE MATERIALIZED VIEW w AS SELECT max(id) FROM v;"
	replaced := compileSQL(t, "CREATE VIEW p AS SELECT NULL::bigint AS id;"+readers+view)
	if want := compileSQL(t, view+readers); replaced.Text != want.Text {
		t.Errorf("got\n%swant\n%s", replaced.Text, want.Text)
	}
}

func TestPlainLayersComputeOnlyWhatIsRead(t *testing.T) {
	var views strings.Builder
	views.WriteString("CREATE VIEW v0 AS SELECT id, customer, 1 / amount AS unread FROM orders;")
	for i := range 8 {
		fmt.Fprintf(&views, "CREATE VIEW v%d AS SELECT id, a.customer, b.unread FROM v%d a JOIN v%[2]d b USING (id);", i+1, i)
	}
	pl := compileSQL(t, views.String()+"CREATE MATERIALIZED VIEW top AS SELECT id, customer FROM v8;")
	read := map[string]bool{}
	for _, l := range pl.Definition.Layers {
		root, err := algebra.Unmarshal(l.Plan, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range root.Columns[0] {
			read[root.Column(id).Name] = true
		}
	}
	if want := map[string]bool{"id": true, "customer": true}; !maps.Equal(read, want) {
		t.Errorf("the layers have the columns %v", read)
	}
	if key := pl.Definition.State("top").Schema.Key; key[0].Name != "id" || len(pl.Definition.State("top").Schema.Values) != 1 {
		t.Errorf("the key is %v", key)
	}
}

func TestStoredPlansAreReadOnce(t *testing.T) {
	views := largeView("v", "SELECT url FROM clicks") + "CREATE MATERIALIZED VIEW w AS SELECT * FROM v;"
	pl, stored := compileSQL(t, views), plansWithCopies(t, views)
	first, err := pl.Compile(stored)
	if err != nil {
		t.Fatal(err)
	}
	second, err := pl.Compile(stored)
	if err != nil || first == pl || second.Declarations != first.Declarations {
		t.Errorf("the file must be read once more for both: %v", err)
	}
}
