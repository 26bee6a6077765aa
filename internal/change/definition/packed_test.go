package definition

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// chainOf returns a definition in which each state follows all earlier ones.
func chainOf(states int) (d plan.Definition) {
	var names []string
	for i := range states {
		name := fmt.Sprint("s", i)
		d.States = append(d.States, plan.StateDefinition{Schema: state.Schema{Name: name}, Joins: slices.Clone(names)})
		names = append(names, name)
	}
	return d
}

func TestPackedDefinitions(t *testing.T) {
	for _, states := range []int{10, 300} {
		d := chainOf(states)
		d.States[5].Joins = []string{"s3", "s4", "other", "s0", "s0", "s1"}
		stored := PlanFor(0, d).Definition
		if read, err := Decode(stored); err != nil || !reflect.DeepEqual(read.States, d.States) {
			t.Errorf("%d states are not read as they were written: %v", states, err)
		}
		if len(stored) > 200*states {
			t.Errorf("%d states take %d bytes", states, len(stored))
		}
		if err := json.Unmarshal(stored, new(plan.Definition)); (err != nil) != (states > maxListed) {
			t.Errorf("with %d states, an earlier release gets the error %v", states, err)
		}
	}
	for _, joins := range []string{`[[0,2]]`, `[[-1,1]]`, `[[1,0]]`, `["a"]`} {
		if _, err := Decode([]byte(`{"join_names":["a"],"states":[{"joins":` + joins + `}]}`)); err == nil {
			t.Errorf("%s is accepted", joins)
		}
	}
}
