package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// A database's table is repaired by copying it, never from the recorded batches: those have the old types, and may have
// been trimmed. If its stored rows do not fit its new declaration, the migration empties it and fills its readers. It is
// then loaded like a new table.

const meansRecopied = "it is copied from its source again"

// Empties reports whether a table loses its rows until it is copied again.
func (r *Resolution) Empties(table string) bool {
	return slices.ContainsFunc(r.Alterations, func(a Alteration) bool { return a.Emptied && a.Is.Name == table })
}

// emptyReplicas empties the tables that need it. In SQL it fills their readers. In other languages a reader may depend on
// the table's history, so it returns a difference for each, which the user must decide.
func (r *resolver) emptyReplicas(differences []Difference) (stale []Difference) {
	for { // filling the readers of one table can concern another
		i := slices.IndexFunc(r.is.Replicas, func(t plan.Replica) bool { return r.mustEmpty(t, differences) })
		if i < 0 {
			return stale
		}
		t := r.is.Replicas[i]
		r.empty(t)
		for _, name := range r.readersOf(t) {
			switch {
			case IsTable(&r.is, t.State):
				r.d.Fill = append(slices.Clip(r.d.Fill), name)
			case r.was.State(name) != nil:
				stale = append(stale, Difference{
					Kind: State, Name: name, Aspect: "its input " + t.State + " is copied again", Need: Rebuild,
					States: []string{name}, Means: "it would count those rows twice",
				})
			}
		}
	}
}

// mustEmpty reports whether a table has yet to be emptied.
func (r *resolver) mustEmpty(t plan.Replica, differences []Difference) bool {
	if r.out.Empties(t.State) {
		return false
	}
	if r.was.State(t.State) == nil { // the rows of a table that was removed earlier are out of date
		return r.holds(t.State) && !r.leaves(t.State) && r.wasReplica(t.State) && (r.d.Recopy || r.asked(t.State))
	}
	if slices.Contains(r.d.Empty, t.State) {
		return true
	}
	if r.d.FromInput { // all that a database still holds is the present rows
		return r.asked(t.State) || slices.ContainsFunc(r.readersOf(t), r.remade)
	}
	misfits := slices.ContainsFunc(differences, func(d Difference) bool {
		ofTable := d.Kind == Source && d.Name == t.Source || d.Kind == State && r.roles.Owner(d.Name) == t.State
		return ofTable && d.Need != Nothing
	})
	if r.asked(t.State) {
		needsHistory := t.LookedUp && r.rebuildsFromStreams()
		return misfits && !needsHistory
	}
	return misfits && r.d.Recopy && r.wasReplica(t.State)
}

// wasReplica reports whether the stored rows of a table are a copy. Those of another table may be the only ones.
func (r *resolver) wasReplica(table string) bool {
	load := plan.RoleLoad.Of(table)
	return r.holds(load) && r.was.Roles.Is(load, plan.RoleLoad)
}

// rebuildsFromStreams reports whether the user asks for a state that a source other than a database feeds. Its lookups
// need the recorded history of the tables.
func (r *resolver) rebuildsFromStreams() bool {
	return slices.ContainsFunc(r.is.States, func(s plan.StateDefinition) bool {
		return r.asked(s.Schema.Name) && HasStream(&r.is, &s)
	})
}

// HasStream reports whether a source that is not a database's table feeds a state.
func HasStream(d *plan.Definition, s *plan.StateDefinition) bool {
	return slices.ContainsFunc(d.SourcesOf(s.Paths), func(source string) bool {
		return !slices.ContainsFunc(d.Replicas, func(t plan.Replica) bool { return t.Source == source })
	})
}

// readersOf lists the states that a table's rows flow into. An index follows its view.
func (r *resolver) readersOf(t plan.Replica) (names []string) {
	for _, s := range r.is.States {
		name := s.Schema.Name
		if r.roles.Owner(name) != t.State && s.IndexOf == "" && len(pathsFrom(s.Paths, t.Source)) > 0 {
			names = append(names, name)
		}
	}
	return names
}

// empty adds the step that empties a table, and removes any step that alters it. It also gives the previous definition
// the table's new declaration. It can modify the lists of r.was in place, because resolver.renames has copied them.
func (r *resolver) empty(t plan.Replica) {
	for _, s := range r.is.States {
		if r.roles.Owner(s.Schema.Name) != t.State {
			continue
		}
		if was := r.was.State(s.Schema.Name); was != nil {
			*was = s
		} else {
			r.was.States = append(r.was.States, s)
		}
	}
	if was := part(r.was.Sources, t.Source); was != nil {
		*was = *part(r.is.Sources, t.Source)
	}
	r.out.Alterations = slices.DeleteFunc(r.out.Alterations, func(a Alteration) bool { return a.Is.Name == t.State })
	r.out.Steps = slices.DeleteFunc(r.out.Steps, func(s Step) bool { return s.Action == ActionAlter && s.Name == t.State })
	schema := r.is.State(t.State).Schema
	r.out.Alterations = append(r.out.Alterations, Alteration{Was: schema, Is: schema, Emptied: true})
	r.step(Step{Action: ActionAlter, Kind: Table, Subject: t.State, Name: t.State, Means: meansRecopied})
}
