package definition

import (
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestADefinitionIsUnchangedOnlyIfItsEncodingIs(t *testing.T) {
	if fields := reflect.TypeFor[unpacked]().NumField(); fields != 3 {
		t.Fatalf("a stored definition has %d parts: compare the new ones in isStoredAs", fields)
	}
	original := func() plan.Definition {
		d := Of(views{"app": "1"}.plan())
		d.Queries = []plan.QueryPlan{{Name: "app", Plan: []byte("1")}}
		d.Import = &plan.Import{Relations: map[string]string{"app": ""}}
		return d
	}
	stored := PlanFor(0, original()).Definition
	for name, edit := range map[string]func(*plan.Definition){
		"nothing":      func(*plan.Definition) {},
		"not stored":   func(d *plan.Definition) { d.Parts = map[string][]string{"app": nil} },
		"empty map":    func(d *plan.Definition) { d.Migrations = map[string]string{} },
		"role":         func(d *plan.Definition) { delete(d.Roles, "app") },
		"types":        func(d *plan.Definition) { d.Types.Digest = "other" },
		"plan":         func(d *plan.Definition) { d.Queries[0].Plan = []byte("2") },
		"state":        func(d *plan.Definition) { d.States[1].Joins = []string{"other"} },
		"no import":    func(d *plan.Definition) { d.Import = nil },
		"key of a map": func(d *plan.Definition) { d.Import.Relations = map[string]string{"other": ""} },
	} {
		d := original()
		edit(&d)
		if got, want := isStoredAs(d, stored), string(PlanFor(0, d).Definition) == string(stored); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}
