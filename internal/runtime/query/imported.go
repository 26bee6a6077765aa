package query

import "slices"

// Hides reports whether readers must not see a state or a view. Under imported views, the tables, the operators and
// _rejected have rows and columns that the views leave out.
func (a *Answers) Hides(name string) bool {
	if a.plan.Following.Views == nil {
		return false
	}
	r := a.Outline().Relation(name)
	return r == nil || r.Hidden || r.Refused
}

// Replaced returns a warning if a view answers by a definition that the database has replaced, and otherwise "".
func (a *Answers) Replaced(name string) string {
	stored := a.plan.Import()
	if stored == nil {
		return ""
	}
	replaced := stored.Replaced
	if len(replaced) == 0 && a.gate.options.Importing { // the store could not record them before the fill
		replaced = a.plan.ReplacedBy(a.gate.plan.Import())
	}
	for _, view := range replaced {
		r := a.Outline().Relation(view)
		if r != nil && (view == name || slices.Contains(r.Parts, name)) {
			return r.Label() + " is affected by a change in the database, and has its previous definition until the new one is filled"
		}
	}
	return ""
}
