package query

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// OtherDefinitions stands for the imported types, functions and indexes among the outdated relations of
// Pipeline.AwaitViews. No relation has this name.
const OtherDefinitions = ""

// outlineOf returns the outline of a plan as readers see it. It refuses the withdrawn relations. It lacks the views that
// have no rows because their fill is deferred, so that they count as Pending.
func (g *ReadGate) outlineOf(p *plan.Plan) *plan.Outline {
	if p.Import() == nil || len(g.options.Withdrawn)+len(p.Import().Deferred) == 0 {
		return p.Outline
	}
	o := &plan.Outline{File: p.Outline.File, Internals: p.Outline.Internals, Settings: p.Outline.Settings}
	for _, r := range p.Outline.Relations {
		if cause := g.options.Withdrawn[r.Name]; cause != "" {
			r = new(*r)
			r.Refused = true
			r.Unreadable = "is not available: " + cause
			r.Remedy = "it returns by itself once the cause is gone"
			if r.Kind == plan.KindSink {
				r.Held = cause
			}
		} else if g.options.Running != nil && r.Refused && slices.Contains(p.Import().Deferred, r.Name) {
			continue
		}
		o.Relations = append(o.Relations, r)
	}
	return o
}

// Hides reports whether readers must not see a state or a view. Under imported views, the tables, the operators and
// _rejected have rows and columns that the views leave out.
func (a *Answers) Hides(name string) bool {
	return HidesOperators(a.plan) && !a.visible()[name]
}

// HidesOperators reports whether readers must not see the rows or the keys of a plan's operators. See Answers.Hides.
func HidesOperators(p *plan.Plan) bool { return p.Following.Views != nil }

func visibleIn(o *plan.Outline) map[string]bool {
	visible := make(map[string]bool, len(o.Relations))
	for _, r := range slices.Backward(o.Relations) { // the first of a name counts
		visible[r.Name] = !r.Hidden && !r.Refused
	}
	return visible
}

// Replaced returns a warning if a view answers by a definition that the database has replaced, and otherwise "".
func (a *Answers) Replaced(name string) string {
	stored := a.plan.Import()
	if stored == nil {
		return ""
	}
	replaced := stored.Replaced
	if len(replaced) == 0 && a.gate.options.Running != nil { // the store could not record them before the fill
		replaced = a.plan.ReplacedBy(a.gate.plan.Import())
	}
	for _, view := range slices.Concat(replaced, a.gate.options.Replaced) {
		r := a.Outline().Relation(view)
		if r != nil && (view == name || slices.Contains(r.Parts, name)) {
			return r.Label() + " is affected by a change in the database, and has its previous definition until the new one is filled"
		}
	}
	return ""
}
