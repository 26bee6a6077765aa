package sql

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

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
