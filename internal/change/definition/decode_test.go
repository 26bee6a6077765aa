package definition

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func TestDecodedDefinitionsShareNothing(t *testing.T) {
	stored := PlanFor(0, plan.Definition{
		States: []plan.StateDefinition{{
			Schema: state.Schema{Name: "s", Window: new(state.Window)}, Paths: []plan.Path{{Steps: []string{"step"}}},
		}},
		Producers: map[string][]string{"s": {"t"}},
		Roles:     plan.Roles{"s": {Role: plan.RoleNamed}},
	}).Definition
	for range 2 {
		d, err := Decode(stored)
		if got := PlanFor(0, d).Definition; err != nil || !bytes.Equal(got, stored) {
			t.Fatalf("got %s, %v; want %s", got, err, stored)
		}
		d.States[0].Schema.Window.Slide++
		d.States[0].Paths[0].Steps[0] = "changed"
		d.Producers["s"][0] = "changed"
		d.Roles["s"] = plan.Identity{Role: plan.RoleSink}
	}
}
