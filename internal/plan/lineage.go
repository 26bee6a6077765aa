package plan

import (
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/change/plantext"
)

// inputsOf names states whose rows a state depends on. It includes all that it reads directly.
func (d *Definition) inputsOf(s *StateDefinition) []string {
	inputs := slices.Concat(s.Joins, d.Reads[s.Schema.Name])
	if s.IndexOf != "" {
		inputs = append(inputs, s.IndexOf)
	}
	return inputs
}

// Lineage returns the given states and all that they depend on, each by the name of its owner. d must be the definition
// of a plan, because a stored one lacks Reads.
func (d *Definition) Lineage(states []string) map[string]bool {
	parts := map[string][]*StateDefinition{}
	for i := range d.States {
		owner := d.Roles.Owner(d.States[i].Schema.Name)
		parts[owner] = append(parts[owner], &d.States[i])
	}
	found := map[string]bool{}
	var visit func(names []string)
	visit = func(names []string) {
		for _, name := range names {
			owner := d.Roles.Owner(name)
			if found[owner] {
				continue
			}
			found[owner] = true
			for _, s := range parts[owner] {
				visit(d.inputsOf(s))
			}
		}
	}
	visit(states)
	return found
}

// ShowsReading reports whether the paths or the joins of a state show that its rows come through another one. Unlike
// Lineage, it also works for a stored definition.
func ShowsReading(reader, producer *StateDefinition) bool {
	name := producer.Schema.Name
	passes := func(path Path) bool {
		begins := func(own Path) bool {
			n := len(own.Steps)
			return own.Source == path.Source && n < len(path.Steps) && slices.Equal(own.Steps, path.Steps[:n])
		}
		reads := func(step string) bool { return plantext.ReadsResults(step, name) }
		return slices.ContainsFunc(producer.Paths, begins) || slices.ContainsFunc(path.Steps, reads)
	}
	return slices.Contains(reader.Joins, name) || slices.ContainsFunc(reader.Paths, passes)
}

// Dependents returns the inverse of Lineage. Given a state, that function returns its owner and the owners of all states
// that depend on it.
func (d *Definition) Dependents() func(name string) map[string]bool {
	readers := map[string][]string{}
	for i := range d.States {
		reader := d.Roles.Owner(d.States[i].Schema.Name)
		for _, input := range d.inputsOf(&d.States[i]) {
			owner := d.Roles.Owner(input)
			readers[owner] = append(readers[owner], reader)
		}
	}
	return func(name string) map[string]bool {
		found := map[string]bool{}
		for pending := []string{d.Roles.Owner(name)}; len(pending) > 0; pending = pending[1:] {
			if next := pending[0]; !found[next] {
				found[next] = true
				pending = append(pending, readers[next]...)
			}
		}
		return found
	}
}

// Downstream returns a function that lists what depends on the owner of some states: the other states that the user has
// named, and the sinks. Both lists are sorted. d is the plan's definition.
func (p *Plan) Downstream(d *Definition) func(owner string) (states, sinks []string) {
	inputsOfSinks := p.Report.SinkStates
	if p.InSQL { // the report describes the plans that the queries had before they took the stored ones
		inputsOfSinks = d.SinkOperators
	}
	index := sync.OnceValue(d.Dependents) // most pipelines have no holder
	return func(owner string) (states, sinks []string) {
		dependents := index()(owner)
		for _, name := range slices.Sorted(maps.Keys(dependents)) {
			if name != owner && d.Roles.Is(name, RoleNamed) {
				states = append(states, name)
			}
		}
		isDependent := func(name string) bool { return dependents[d.Roles.Owner(name)] }
		for _, sink := range slices.Sorted(maps.Keys(inputsOfSinks)) {
			if slices.ContainsFunc(inputsOfSinks[sink], isDependent) || p.readsTable(sink, owner) {
				sinks = append(sinks, sink)
			}
		}
		return states, sinks
	}
}

// readsTable reports whether a query in SQL reads a table, or looks it up.
func (p *Plan) readsTable(query, name string) bool {
	if !p.InSQL {
		return false
	}
	table := p.Outline.Relation(name)
	return table != nil && table.Kind == KindTable && slices.Contains(p.Outline.Upstream(query), table)
}

// SourcesFor returns, sorted, the sources whose records the given states depend on. Unlike the paths of a state, that
// includes the sources of the tables that it looks up. d is the plan's definition.
func (p *Plan) SourcesFor(d *Definition, states []string) (sources []string) {
	lineage := d.Lineage(states)
	needed, described := map[string]bool{}, map[string]bool{}
	for i := range d.States {
		s := &d.States[i]
		if owner := d.Roles.Owner(s.Schema.Name); lineage[owner] {
			described[owner] = described[owner] || len(s.Paths) > 0
			for _, path := range s.Paths {
				needed[path.Source] = true
			}
		}
	}
	needsAll := false
	for _, hasPaths := range described { // order: a disjunction
		needsAll = needsAll || !hasPaths // any source may feed it
	}
	for _, s := range p.Sources {
		if needsAll || needed[s.ID] {
			sources = append(sources, s.ID)
		}
	}
	return sources
}

// OperatorsOutside names the exchanges and persists that a run of only some states can skip. They could fail without the
// sources that it does not read. needed has the owners of those states, and d is the plan's definition.
func (p *Plan) OperatorsOutside(d *Definition, needed map[string]bool) (names []string) {
	runs := map[string]bool{} // a step may have the name of a state, and both run if either is needed
	note := func(name, stored string) {
		names = append(names, name)
		runs[name] = runs[name] || needed[d.Roles.Owner(stored)] || d.State(stored) == nil
	}
	for _, e := range p.Exchanges {
		switch lookup, isLookup := e.Kind.(*Lookup); {
		case e.Rows() != nil:
			note(e.Name, e.Rows().Schema.Name)
		case isLookup && lookup.Call == nil:
			note(e.Name, lookup.State)
		default:
			runs[e.Name] = true
		}
	}
	for _, persist := range p.Persists {
		note(persist.Name, persist.Schema.Name)
	}
	return slices.DeleteFunc(names, func(name string) bool { return runs[name] })
}
