package plandiff

import "slices"

// This file adds the differences between an earlier release and this one: see plan.Outdated.

// compareOutdated adds a difference for each outdated state that the pipeline still has. It also notes which other
// differences come from the upgrade, and so need no decision of the user.
func (r *resolver) compareOutdated() {
	outdated := &r.was.Outdated
	for i := range r.out.Differences {
		d := &r.out.Differences[i]
		if d.Kind == Source && d.Aspect != "input" && outdated.Sources[d.Name] != "" {
			d.IsOfUpgrade = true
		}
	}
	for i := range r.is.States {
		name := r.is.States[i].Schema.Name
		old := r.out.OldName(name)
		cause := outdated.States[name]
		if cause == "" {
			cause = outdated.States[old]
		}
		if cause == "" || r.was.State(name) == nil {
			continue
		}
		d := Difference{
			Kind: State, Name: name, Aspect: "an earlier release " + cause, Need: Accept, States: []string{name},
			IsOfUpgrade: true, KeepsRetractions: true,
		}
		if outdated.Retracting[name] {
			d.Need = Rebuild
			d.Means = "its rows cannot be kept, because later changes would not match them"
		}
		r.out.Differences = append(r.out.Differences, d)
	}
}

// accepts reports whether a difference that needs acceptance has it.
func (r *resolver) accepts(d *Difference) bool {
	if d.NeedsEmptyStart {
		return slices.Contains(r.d.StartEmpty, d.Name)
	}
	return r.d.Accept || d.IsOfUpgrade
}
