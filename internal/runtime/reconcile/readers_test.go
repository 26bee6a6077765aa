package reconcile

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// importWith returns an import in which the view v has the given definition. It lacks v if that is empty.
func importWith(definition string) *plan.Import {
	i := &plan.Import{Digest: "v=" + definition, Relations: map[string]string{"other": "same"}, Views: []string{"other"}}
	if definition != "" {
		i.Relations["v"] = definition
		i.Views = append(i.Views, "v")
	}
	return i
}

// afterReading returns a plan with the old definition of v, and a controller whose latest reading is found.
func afterReading(found *plan.Import) (*plan.Plan, *Controller) {
	p := new(plan.Plan)
	p.Definition = &plan.Definition{Import: importWith("old")}
	p.Outline = &plan.Outline{Relations: []*plan.Relation{
		{Name: "other", Kind: plan.KindView, Imported: true},
		{Name: "v", Kind: plan.KindView, Imported: true},
		{Name: "above", Kind: plan.KindView, Reads: []string{"v"}},
	}}
	c := New(hclog.NewNullLogger(), false)
	c.imports.views.accepted.Store(found)
	c.imports.views.latest.Store(&reading{file: p.AsWritten(), found: found})
	return p, c
}

func TestReadersWaitForAnAttemptThatTheDatabaseHasUndone(t *testing.T) {
	for kind, definition := range map[lifecycle.ChangeKind]string{lifecycle.Import: "new", lifecycle.Withdrawal: ""} {
		undone := importWith(definition)
		p, c := afterReading(undone)
		c.imports.difference.found = undone
		w := c.imports.attempt(nil, Running{}, []lifecycle.Change{{ChangeID: lifecycle.ChangeID{Kind: kind}}})
		if got := Superseded(p, c.Attempted(), p.Import()); !slices.Equal(got, []string{"above", "v", query.OtherDefinitions}) {
			t.Errorf("during the attempt for %q, readers wait for %q, want v, its reader and the types", definition, got)
		}
		w.end(errOvertaken, 0)
		if got := Superseded(p, c.Attempted(), p.Import()); len(got) > 0 {
			t.Errorf("after the attempt for %q, readers still wait for %q", definition, got)
		}
	}
}

func TestNoAttemptBeginsAfterAReaderHasSeenItUndone(t *testing.T) {
	_, c := afterReading(importWith("old"))
	c.imports.difference.found = importWith("new")
	w := c.imports.attempt(nil, Running{}, []lifecycle.Change{{}})
	if err := w.run(t.Context()); !errors.Is(err, errOvertaken) {
		t.Errorf("the attempt has ended with %v, want %v", err, errOvertaken)
	}
}

func TestTheOutlookHasAReplacementBeforeAnyAttempt(t *testing.T) {
	p, c := afterReading(importWith("new"))
	o := c.Outlook(p)
	if !slices.Equal(o.Replaced, []string{"above", "v"}) {
		t.Errorf("the replaced views are %q, want v and its reader", o.Replaced)
	}
	if o.Equal(Outlook{}) {
		t.Error("the outlook counts as unchanged, so readers would not get it")
	}
}

func TestReadersWaitForATypeThatChangesWithADrop(t *testing.T) {
	for types, want := range map[string]bool{"": true, "changed": false} {
		found := importWith("")
		found.Types = types
		p, _ := afterReading(found)
		p.Outline.Relations = p.Outline.Relations[:2] // nothing reads v
		p.Definition.Import = differenceOf(p, found).withdrawal
		if got := IsCurrent(p, found); got != want {
			t.Errorf("with the types %q, IsCurrent is %t after the withdrawal", types, got)
		}
	}
}

func TestStandbysLearnOfAReplacementDuringAFill(t *testing.T) {
	found := importWith("new")
	p, _ := afterReading(found)
	d := difference{running: p, have: p.Import(), found: found}
	d.withdrawal = d.withdraw()
	for hasStandbys, want := range map[bool]lifecycle.Priority{true: lifecycle.Repair, false: lifecycle.Background} {
		m := importer{hasStandbys: hasStandbys, difference: d}
		if got := m.withdrawal(Running{}).Priority; got != want {
			t.Errorf("if hasStandbys is %t, the priority is %v, want %v", hasStandbys, got, want)
		}
	}
}
