package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

const (
	tenantTables = `
CREATE TABLE people (id int PRIMARY KEY, tenant int, email text) WITH (connector = 'file', paths = 'p', format = 'debezium');
CREATE TABLE goods (id int PRIMARY KEY, tenant int, sku text) WITH (connector = 'file', paths = 'g', format = 'debezium');
CREATE TABLE tickets (id int PRIMARY KEY, email text, sku text) WITH (connector = 'file', paths = 't', format = 'debezium');
`
	tenantQuery = `SELECT t.id, p.id AS person, g.id AS good FROM people p JOIN goods g ON g.tenant = p.tenant
		JOIN tickets t ON t.email = p.email AND t.sku = g.sku`
	uniqueEmails = "ALTER TABLE people ADD UNIQUE (email);"
)

func joinsOnTenantAlone(pl *plan.Plan) bool {
	return strings.Contains(strings.Join(pl.Lines, "\n"), "by (p.tenant) = (g.tenant)")
}

func keyOfView(t *testing.T, pl *plan.Plan) string {
	t.Helper()
	for _, s := range pl.Definition.States {
		if s.Schema.Name == "v" {
			return fmt.Sprint(s.Schema.Key)
		}
	}
	t.Fatal("there is no view v")
	return ""
}

func TestHintsOrderJoinsAndKeepKeys(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v AS " + tenantQuery
	key := keyOfView(t, compileSQL(t, tenantTables+view))
	for hints, helps := range map[string]bool{
		"":           false,
		uniqueEmails: true,
		uniqueEmails + "CREATE UNIQUE INDEX ON goods (sku);":                                                      true,
		"CREATE UNIQUE INDEX ON goods (sku) WHERE id > 0;":                                                        false,
		"ALTER TABLE people ADD UNIQUE (tenant, email);":                                                          false,
		"ALTER TABLE goods RENAME sku TO x; CREATE UNIQUE INDEX ON goods (x); ALTER TABLE goods RENAME x TO sku;": true,
		`ALTER TABLE people SET (estimated_rows = 1e4, estimated_distinct.tenant = 12, estimated_distinct.email = 9000);
		ALTER TABLE goods SET (estimated_rows = 1000);
		ALTER TABLE tickets SET (estimated_rows = 5000000000);`: true,
	} {
		pl := compileSQL(t, tenantTables+hints+view)
		if joinsOnTenantAlone(pl) == helps {
			t.Errorf("with %q:\n%s", hints, strings.Join(pl.Lines, "\n"))
		}
		if got := keyOfView(t, pl); got != key {
			t.Errorf("with %q, the key is %s in place of %s", hints, got, key)
		}
	}
}

// requireSameOperators requires a file to keep the stored plans and the operators of another, also if it gets a further
// reader of its view v.
func requireSameOperators(t *testing.T, stored *plan.Plan, file string) {
	t.Helper()
	choices := plan.Choices{QueryPlans: slices.Concat(stored.Definition.Queries, stored.Definition.Layers)}
	for _, reader := range []string{"", "CREATE MATERIALIZED VIEW reader AS SELECT * FROM v;"} {
		pl, err := compileSQL(t, file+reader).Compile(choices)
		if err != nil {
			t.Fatal(err)
		}
		states := slices.DeleteFunc(stateNames(pl), func(name string) bool { return strings.HasPrefix(name, "reader") })
		if !slices.Equal(states, stateNames(stored)) {
			t.Errorf("%s turns %q into %q", file+reader, stateNames(stored), states)
		}
		if reader == "" && pl.Text != stored.Text {
			t.Errorf("%s changes the plan's text", file)
		}
	}
}

func TestChangedHintsRefillNothing(t *testing.T) {
	large := strings.Repeat(tenantQuery+" UNION ALL ", 15) + tenantQuery
	plain := "CREATE VIEW p0 AS " + tenantQuery + ";"
	for i := range 5 {
		plain += fmt.Sprintf("CREATE VIEW p%d AS SELECT x.id, y.good FROM p%d x JOIN p%[2]d y USING (id);", i+1, i)
	}
	for name, views := range map[string]string{
		"a copy":           "CREATE MATERIALIZED VIEW v AS " + tenantQuery + ";",
		"a layer":          "CREATE MATERIALIZED VIEW w AS " + large + "; CREATE MATERIALIZED VIEW v AS TABLE w;",
		"a shared subtree": "CREATE MATERIALIZED VIEW v AS WITH w AS (" + large + ") TABLE w UNION ALL TABLE w;",
		"a plain layer":    plain + "CREATE MATERIALIZED VIEW v AS TABLE p5;",
	} {
		t.Run(name, func(t *testing.T) {
			without, with := compileSQL(t, tenantTables+views), compileSQL(t, tenantTables+uniqueEmails+views)
			if slices.Equal(stateNames(without), stateNames(with)) {
				t.Fatal("the hint has no effect on a new plan")
			}
			if strings.HasSuffix(name, "layer") && len(with.Definition.Layers) == 0 {
				t.Fatal("the plan has no layer")
			}
			requireSameOperators(t, without, tenantTables+uniqueEmails+views)
			requireSameOperators(t, with, tenantTables+views)
		})
	}
}

func TestPlansWithoutSeeksAreKept(t *testing.T) {
	requirePlansAreKept(t, "seek_alternatives", []string{
		"SELECT t.id, p.id AS person, tenant FROM tickets t JOIN people p ON p.email = t.email OR p.id = t.id",
		"SELECT t.id, p.id AS person, tenant FROM tickets t LEFT JOIN people p ON p.email IN (t.email, t.sku)",
		"SELECT t.id, sku FROM tickets t WHERE EXISTS (SELECT FROM people p WHERE p.email IN (t.email, t.sku))",
	})
}

func TestPlansWithoutRulesForListsAreKept(t *testing.T) {
	const words = " string_to_table(t.email, '.') w "
	requirePlansAreKept(t, "index_lists fold_lists narrow_elements", []string{
		"SELECT id, (SELECT max(w) FROM" + words + ") FROM tickets t",
		"SELECT id, w FROM tickets t LEFT JOIN" + words + "ON true",
		"SELECT id, l.* FROM tickets t, LATERAL (SELECT w, count(*) FROM" + words + "GROUP BY w) l",
		"SELECT t.id, w FROM tickets t, people p," + words + "WHERE p.id = w::int",
		"SELECT id, m, n, rank() OVER (ORDER BY w) FROM tickets t, string_to_table(email, '.') WITH ORDINALITY a (w, m), " +
			"string_to_table(sku, '.') WITH ORDINALITY b (x, n) WHERE w = x",
		"SELECT id, email, count(w) FROM tickets t," + words + "GROUP BY id",
		"SELECT email, count(w) AS id FROM tickets t," + words + "GROUP BY email",
		"SELECT id, l.*, sku FROM tickets t, LATERAL (SELECT DISTINCT ON (length(w)) w FROM" + words + ") l",
		"SELECT id, a, b, count(w) FROM (SELECT id, email::text[] AS a, sku::text[] AS b FROM tickets) t, unnest(a) w GROUP BY 1, 2, 3",
	})
}

func TestPlansWithoutDeferredListsAreKept(t *testing.T) {
	const (
		within = " b.at BETWEEN a.at AND a.at + interval '1 hour'"
		visits = "CREATE TABLE visits (id int, ids text, at timestamptz) " +
			"WITH (connector = 'file', paths = 'v', format = 'json', event_time = 'at');"
	)
	requirePlansOverAreKept(t, tenantTables+visits, "defer_lists guard_lists", []string{
		"SELECT a.id FROM visits a, unnest(a.ids::int[]) i JOIN visits b ON b.id = i WHERE" + within,
		"SELECT id FROM visits a JOIN visits b USING (id) WHERE 1 IN (SELECT unnest(a.ids::int[])) AND" + within,
		"SELECT id FROM visits a JOIN visits b USING (id) WHERE 1 IN (SELECT unnest(a.ids::int[]))",
		"SELECT t.id, tenant FROM tickets t JOIN people p USING (email) WHERE p.id = (SELECT min(i) FROM unnest(sku::int[]) i)",
		"SELECT id FROM people p WHERE EXISTS (SELECT FROM visits v WHERE v.id = p.id AND 1 IN (SELECT unnest(ids::int[])))",
	})
}

// planWithout calls a function while the planner lacks some rules, as that of an earlier release did. The test must not
// be parallel.
func planWithout(rules string, plan func() (*algebra.Node, error)) (*algebra.Node, error) {
	all := planner.Rules
	defer func() { planner.Rules = all }()
	planner.Rules = slices.DeleteFunc(slices.Clone(all), func(r planner.Rule) bool {
		return slices.Contains(strings.Fields(rules), r.Name)
	})
	return plan()
}

// requirePlansAreKept checks queries whose stored plans were made without some rules.
func requirePlansAreKept(t *testing.T, rules string, queries []string) {
	t.Helper()
	requirePlansOverAreKept(t, tenantTables, rules, queries)
}

func requirePlansOverAreKept(t *testing.T, tables, rules string, queries []string) {
	t.Helper()
	for _, query := range queries {
		file := tables + "CREATE MATERIALIZED VIEW v AS " + query + ";"
		old := sqlfile.Read("p.sql", file, nil, nil).Views[0].Bound
		root, err := planWithout(rules, func() (*algebra.Node, error) { return new(script).planTree(old.Root, old.IDs, nil) })
		if err != nil {
			t.Fatal(err)
		}
		earlier := plan.QueryPlan{Name: "v", Query: lower.Fingerprint(old.Root)}
		if earlier.Plan, err = algebra.Marshal(root); err != nil {
			t.Fatal(err)
		}
		fresh := compileSQL(t, file)
		stored, err := fresh.Compile(plan.Choices{QueryPlans: []plan.QueryPlan{earlier}})
		if err != nil {
			t.Fatal(err)
		}
		if slices.Equal(stateNames(stored), stateNames(fresh)) {
			t.Errorf("%s: the earlier plan has the states of the present one", query)
		}
		if was, is := keyOfView(t, stored), keyOfView(t, fresh); was != is {
			t.Errorf("%s: the key %s has become %s", query, was, is)
		}
		requireSameOperators(t, stored, file)
	}
}
