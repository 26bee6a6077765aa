package stored

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestTheLateRowsOfSessionsFollowTheLookupBeforeThem(t *testing.T) {
	from := func(n rel.Node, path int) []*rel.Input {
		return []*rel.Input{{Exit: rel.Exit{Step: rel.Step{From: n}, Path: path}}}
	}
	scan := &rel.Scan{Source: "in"}
	lookup := &rel.TableLookup{Step: rel.Step{From: scan}}
	sessions := &rel.Aggregate{Late: new(rel.LateRows), Exchange: rel.Exchange{
		Inputs: from(lookup, 1), Key: []types.Field{{Name: "k", Type: types.Any}}, State: &rel.State{Name: "s"},
	}}
	sessions.Late.Inputs = from(lookup, 1)
	tardy := &rel.Aggregate{Exchange: rel.Exchange{Inputs: from(sessions.Late, 2), State: &rel.State{Name: "tardy"}}}
	flow := rel.Flow{Sources: []*rel.Scan{scan}, Operators: []rel.Operator{sessions, tardy}}
	untyped := map[string]plan.Untyped{}
	for _, op := range stages.Cut(&rel.Plan{Flow: flow}).Operators {
		if op.State != nil {
			untyped[op.State.Name] = UntypedOf(op)
		}
	}
	if !slices.Equal(untyped["s"].Keys, []string{"k"}) || untyped["tardy"].Keys != nil || !untyped["tardy"].FollowsMatching {
		t.Errorf("got %+v", untyped)
	}
}
