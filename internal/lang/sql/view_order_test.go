package sql

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// Earlier releases dropped the ORDER BY of a view. Their stores must open as they are.
func TestStoredPlansGetNoStatesForTheirOrder(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v AS SELECT id FROM orders"
	was := compileSQL(t, view)
	stored := slices.Clone(was.Definition.Queries)
	stored[0].Plan = bytes.Replace(stored[0].Plan, []byte(`,"KeepsOrder":true`), nil, 1)
	for _, order := range []string{"id DESC", "amount"} {
		fresh := compileSQL(t, view+" ORDER BY "+order)
		kept, err := fresh.Compile(plan.Choices{QueryPlans: stored})
		if err != nil {
			t.Fatal(err)
		}
		if fresh.Text == was.Text {
			t.Errorf("%s: a new store has nothing for the order", order)
		}
		if kept.Text != was.Text || !slices.Equal(stateNames(kept), stateNames(was)) || len(kept.Indexes) > 0 {
			t.Errorf("%s: the stored plan has changed to\n%s%q", order, kept.Text, stateNames(kept))
		}
	}
}
