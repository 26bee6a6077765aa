package run

import (
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestWhichEditsReachAStage(t *testing.T) {
	outline := func() *plan.Outline {
		return &plan.Outline{
			Relations: []*plan.Relation{
				{Name: "people", Kind: plan.KindTable},
				{Name: "known", Kind: plan.KindView, Reads: []string{"people"}},
				{Name: "twins", Kind: plan.KindMaterializedView, Reads: []string{"known"}},
				{Name: "total", Kind: plan.KindMaterializedView, Reads: []string{"people"}},
				{Name: "report", Kind: plan.KindSink, Reads: []string{"total"}},
			},
			Internals: []*plan.Internal{{Name: "join.1", Role: "join", Serves: []string{"twins"}}},
		}
	}
	for _, c := range []struct {
		stage, edited string
		want          bool
	}{
		{"join.1", "twins", true},
		{"join.1", "known", true},
		{"join.1", "total", false},
		{"people", "twins", true},
		{"people", "report", false},
	} {
		was, is := outline(), outline()
		is.Relation(c.edited).Query = "another"
		if got := changesQueries(was, is, relationsIn(was, c.stage)); got != c.want {
			t.Errorf("an edit of %s reaches %s: got %v", c.edited, c.stage, got)
		}
	}
}
