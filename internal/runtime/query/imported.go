package query

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// Hides reports whether readers must not see a state or a view. Under imported views, the tables and the operators have
// rows and columns that the views leave out.
func (a *Answers) Hides(name string) bool {
	if a.plan.Following.Views == nil {
		return false
	}
	r := a.Outline().Relation(name)
	if r == nil {
		return name != compute.RejectedState
	}
	return r.Hidden || r.Refused
}

// Replaced returns a warning if a view answers by an old definition while the new one is filled, and otherwise "".
func (a *Answers) Replaced(name string) string {
	stored, next := a.plan.Import(), a.gate.plan.Import()
	if !a.gate.options.Importing || stored == nil {
		return ""
	}
	for _, r := range a.Outline().Relations {
		isOrHasIt := r.Name == name || slices.Contains(r.Parts, name)
		if isOrHasIt && r.Kind != plan.KindTable && stored.Relations[r.Name] != next.Relations[r.Name] {
			return "view " + r.Name + " has changed in the database, and has its previous definition until the new one is filled"
		}
	}
	return ""
}
