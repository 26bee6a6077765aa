package plandiff

import (
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// viewOver defines a view over a table with one column. It spells the names as existing stores have them.
func viewOver(columnType, digest string) plan.Definition {
	return plan.Definition{
		Sources: []plan.Part{{Name: "t", Settings: []plan.Setting{{Name: "type of column n", Value: columnType}}}},
		States: []plan.StateDefinition{{
			Schema: schema("v", "sum"),
			Paths:  []plan.Path{{Source: "t", Steps: []string{"query " + digest}}},
		}},
		Queries: []plan.QueryPlan{{Name: "v", Query: digest}},
	}
}

func TestAnEditedQueryIsReportedWithoutItsDigest(t *testing.T) {
	all := Compare(viewOver("integer", "1a"), viewOver("integer", "2b"))
	if len(all) != 1 || all[0].String() != "state v: its query of t has changed" || all[0].Retypes {
		t.Errorf("got %+v", all)
	}
}

func TestAnotherColumnTypeIsMarked(t *testing.T) {
	all := Compare(viewOver("integer", "1a"), viewOver("bigint", "1a"))
	if len(all) != 1 || !all[0].Retypes {
		t.Errorf("got %+v", all)
	}
}

func TestASinkThatEndsAKeptDefaultHasOtherResults(t *testing.T) {
	old := plan.Definition{KeptDefaults: []plan.KeptDefault{{Sink: "lake", What: plan.KeptTypes}}}
	if !SameResults(old, old) || SameResults(old, plan.Definition{}) {
		t.Error("only a definition with the same defaults may replay the batches")
	}
}
