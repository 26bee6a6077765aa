package definition

import (
	"encoding/json"
	"maps"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func TestRecordedRolesDoNotDependOnNames(t *testing.T) {
	for _, states := range []int{10, 2 * maxListed} {
		d := chainOf(states)
		d.Roles = plan.Roles{"s1": {Role: plan.RoleLog, Owner: "s0"}, "s0.log": {Role: plan.RoleNamed}}
		read, err := Decode(PlanFor(0, d).Definition)
		if err != nil {
			t.Fatal(err)
		}
		read.RecoverRoles([]state.Schema{{Name: "s0.log", Kind: "opaque"}})
		for name, want := range d.Roles {
			if got := read.Roles[name]; got != want {
				t.Errorf("among %d states, %s is read as %+v, want %+v", states, name, got, want)
			}
		}
	}
}

func TestARemovedStateKeepsItsRoleUntilItIsDropped(t *testing.T) {
	c := changeBetween(t, views{"kept": "1", "dropped": "2"}, views{})
	got := c.rolesAfter(func(name string) bool { return c.Was.Roles.Owner(name) != "dropped" })
	if want := (views{"kept": "1"}).plan().Roles(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTheStoredNumbersOfRoles(t *testing.T) {
	for first, roles := range map[plan.Role][]plan.Role{
		0: {plan.RoleNamed, plan.RoleEngine, plan.RoleOperator, plan.RoleViewIndex, plan.RoleSink, plan.RoleJoin, plan.RoleStep},
		32: {
			plan.RoleOpen, plan.RoleTTL, plan.RoleGroups, plan.RoleHistory, plan.RoleIndex, plan.RoleInputs, plan.RoleCopies,
			plan.RoleSeen, plan.RoleFailures, plan.RoleLoad, plan.RolePositions, plan.RoleLog, plan.RoleMoves, plan.RoleMirror,
			plan.RoleTimers,
		},
	} {
		for i, role := range roles {
			if want := first + plan.Role(i); role != want {
				t.Errorf("the role that stores have as %d is now %d", want, role)
			}
		}
	}
	got, err := json.Marshal(plan.Identity{Role: plan.RoleOpen, Owner: "s"})
	if want := `{"role":32,"owner":"s"}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
