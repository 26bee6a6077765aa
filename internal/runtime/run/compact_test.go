package run

import (
	"testing"

	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func TestChangingTablesAreRecognized(t *testing.T) {
	t.Parallel()
	table := func(name string) *plan.Exchange {
		id := []state.Column{{Name: "id", Type: "int"}}
		return plan.Table(name, state.Schema{Name: name, Kind: "rows", Key: id})
	}
	declared := &plan.Definition{Roles: plan.Roles{"orders.log": {Role: plan.RoleLog, Owner: "orders"}}}
	for name, c := range map[string]struct {
		plan plan.Computation
		want bool
	}{
		"plain events":  {plan.Computation{Sources: []*plan.Source{{}}, Exchanges: []*plan.Exchange{table("access.log")}}, false},
		"change events": {plan.Computation{Exchanges: cdc.Install(table("orders"), plan.CaptureExchanges-1, cdc.Options{})}, true},
		"replication":   {plan.Computation{Sources: []*plan.Source{{Received: new(plan.Received)}}}, true},
	} {
		if got := hasChangingTable(&plan.Plan{Computation: c.plan, Definition: declared}); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
