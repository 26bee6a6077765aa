package sql

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestAnEditKeepsTheEarlierOperatorsOfAStream(t *testing.T) {
	const (
		median  = "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY url) AS r FROM clicks"
		rank    = "SELECT url, rank() OVER (ORDER BY url) AS r FROM clicks"
		ofTable = "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY amount) AS r FROM orders"
	)
	for name, c := range map[string]struct {
		query, from, to string
		age             algebra.Age
		keeps           bool
	}{
		"another share":      {median, "0.5", "0.9", algebra.BeforeSeeks, true},
		"a step after ranks": {rank, "AS r", "+ 1 AS r", algebra.BeforeSeeks, true},
		"other values":       {median, "url", "at", algebra.BeforeSeeks, false},
		"a table":            {ofTable, "0.5", "0.9", algebra.BeforeSeeks, false},
		"a present plan":     {median, "0.5", "0.9", 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			text := "CREATE MATERIALIZED VIEW v AS " + c.query + "; CREATE MATERIALIZED VIEW w AS SELECT r FROM v"
			bound := sqlfile.Read("p.sql", sqlTables+text, nil, nil).Views[0].Bound
			root, err := (&script{ages: map[string]algebra.Age{}}).planTree(bound.Root, bound.IDs, c.age, nil)
			if err != nil {
				t.Fatal(err)
			}
			stored := *compileSQL(t, text).Definition.Query("v")
			if stored.Plan, err = algebra.Marshal(root); err != nil {
				t.Fatal(err)
			}
			edited := strings.Replace(text, c.from, c.to, 1)
			next, keeps := compileSQL(t, edited).QueryHistory[0].AfterEdit(stored, nil)
			if keeps != c.keeps {
				t.Fatalf("it keeps its operators: %t", keeps)
			}
			if !keeps {
				return
			}
			was := stateNames(compileOn(t, text, plan.Choices{QueryPlans: []plan.QueryPlan{stored}}))
			is := stateNames(compileOn(t, edited, plan.Choices{QueryPlans: []plan.QueryPlan{next}}))
			if !slices.Equal(was, is) {
				t.Errorf("the edit turns %q into %q", was, is)
			}
		})
	}
}

// requireStatesAfterEdit requires a file whose view v has a stored plan to keep its states through an edit.
func requireStatesAfterEdit(t *testing.T, stored plan.QueryPlan, text, edited string) {
	t.Helper()
	next, keeps := compileSQL(t, edited).QueryHistory[0].AfterEdit(stored, nil)
	if !keeps {
		t.Fatal("the view does not keep its operators")
	}
	const reader = "; CREATE MATERIALIZED VIEW w AS SELECT r FROM v"
	was := stateNames(compileOn(t, text+reader, plan.Choices{QueryPlans: []plan.QueryPlan{stored}}))
	is := stateNames(compileOn(t, edited+reader, plan.Choices{QueryPlans: []plan.QueryPlan{next}}))
	if !slices.Equal(was, is) {
		t.Errorf("the edit turns %q into %q", was, is)
	}
}

func TestAnEditKeepsTheEarlierFrameOfAStream(t *testing.T) {
	const text = `CREATE MATERIALIZED VIEW v AS
		SELECT url, count(*) OVER (ORDER BY at ROWS BETWEEN 2 PRECEDING AND 0 FOLLOWING) AS r FROM clicks`
	old := sqlfile.Read("p.sql", sqlTables+text, nil, nil).Views[0].Bound.Uncorrected()[0]
	root, err := (&script{ages: map[string]algebra.Age{}}).planTree(old.Root, old.IDs, algebra.BeforeSeeks, nil)
	if err != nil {
		t.Fatal(err)
	}
	stored := plan.QueryPlan{Name: "v", Query: lower.Fingerprint(old.Root)}
	if stored.Plan, err = algebra.Marshal(root); err != nil {
		t.Fatal(err)
	}
	requireStatesAfterEdit(t, stored, text, strings.Replace(text, "AS r", "+ 1 AS r", 1))
	if _, keeps := compileSQL(t, text).QueryHistory[0].AfterEdit(stored, nil); keeps {
		t.Error("a rebuild keeps the earlier operators")
	}
}

func TestAnEditKeepsTheEarlierHintsOfAStream(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v AS SELECT mode() WITHIN GROUP (ORDER BY good) AS r FROM (" + tenantQuery + ") q"
	streams := strings.NewReplacer(" PRIMARY KEY", "", "debezium", "json").Replace(tenantTables)
	edited := strings.Replace(view, "AS r", "+ 1 AS r", 1)
	for name, hints := range map[string][2]string{"added": {"", uniqueEmails}, "removed": {uniqueEmails, ""}} {
		t.Run(name, func(t *testing.T) {
			text := streams + hints[0] + view
			requireStatesAfterEdit(t, *compileSQL(t, text).Definition.Query("v"), text, streams+hints[1]+edited)
		})
	}
}
