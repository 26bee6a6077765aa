package reconcile

import (
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestAnOvertakenViewKeepsItsDefinitionUnlessThatWasDropped(t *testing.T) {
	views := []string{"recreated", "replaced"}
	running := new(plan.Plan)
	running.Outline = &plan.Outline{Relations: []*plan.Relation{{Name: "recreated", Hidden: true}, {Name: "replaced"}}}
	running.Following.Views = &plan.FollowedViews{
		Revert: func(have, _ *plan.Import, _ []string) (string, bool) { return have.Statements, true },
	}
	have := &plan.Import{Relations: map[string]string{"recreated": "old", "replaced": "old"}, Dropped: []string{"recreated"}}
	found := &plan.Import{Relations: map[string]string{"recreated": "new", "replaced": "new"}, Views: views}

	got := difference{running: running, have: have, found: found, wanted: found, views: views}.without(views)
	if got.Relations["replaced"] != "old" || got.Held["replaced"] != "" {
		t.Errorf("the replaced view has lost its definition: %+v", got)
	}
	if got.Relations["recreated"] != "" || got.Held["recreated"] == "" {
		t.Errorf("the dropped definition can be read again: %+v", got)
	}
}
