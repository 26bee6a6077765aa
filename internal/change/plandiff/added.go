package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// A state or a keyed sink that is added in YAML or Go would look complete, and lack the input that has been read so far.
// So it is filled, unless the user lets it start empty.

// mustBeginComplete reports whether that rule applies to a new state. A store without a definition has not shown which
// states it lacks, and the destination of an existing sink already has its rows.
func mustBeginComplete(was, is *plan.Definition, name string) bool {
	if id := is.Roles[name]; id.Role == plan.RoleSink && was.HasSink(id.Owner) {
		return false
	}
	return !was.IsInferred && (slices.Contains(is.Complete, name) || misleadsSinks(was, is, name))
}

// misleadsSinks reports whether an operator that begins empty gives sinks wrong results, and nothing else would ask about
// that. An existing sink after a join has a loss, which needs a decision of its own.
func misleadsSinks(was, is *plan.Definition, operator string) bool {
	sinks := is.SinksOfOperators[operator]
	hasLoss := is.Roles.Is(operator, plan.RoleJoin) && slices.ContainsFunc(sinks, was.HasSink)
	return len(sinks) > 0 && !hasLoss
}

// isNewKeyedSink reports whether a sink is among plan.Definition.KeyedSinks, and is added or has another table.
func (r *resolver) isNewKeyedSink(name string) bool {
	return slices.Contains(r.is.KeyedSinks, name) && (!r.was.HasSink(name) || r.hasOtherTable(name))
}

// hasOtherTable reports whether a keyed sink moves within its database. Any other destination would lack its progress,
// which stops the run.
func (r *resolver) hasOtherTable(sink string) bool {
	was := r.was.KeyedTables[sink]
	is := r.is.KeyedTables[sink]
	return was != "" && is != "" && was != is
}

// compareUpsertedTables adds a difference for each sink that upserts and has another table.
func (r *resolver) compareUpsertedTables() {
	for _, name := range r.is.Complete {
		id := r.is.Roles[name]
		if id.Role != plan.RoleSink || !r.hasOtherTable(id.Owner) {
			continue
		}
		r.out.Differences = append(r.out.Differences, Difference{
			Kind: State, Name: name, Need: Rebuild, States: []string{name}, Sink: id.Owner,
			Aspect: "it has another table", Means: "that must get the rows of its stream",
		})
	}
}

// compareKeyedSinks adds a difference for each new keyed sink that cannot be filled, and whose sources have been read.
func (r *resolver) compareKeyedSinks() {
	isRead := func(source string) bool { return part(r.was.Sources, source) != nil }
	for _, name := range r.is.KeyedSinks {
		sources := r.is.SinkSources[name]
		if own := flow(r.is.Flows, plan.SinkFlow(name)); own != nil && sources == nil {
			sources = own.Sources
		}
		if r.was.IsInferred || !r.isNewKeyedSink(name) || !slices.ContainsFunc(sources, isRead) {
			continue
		}
		aspect := "it is new"
		if r.hasOtherTable(name) {
			aspect = "it has another table"
		}
		r.out.Differences = append(r.out.Differences, Difference{
			Kind: Sink, Name: name, Need: Accept, NeedsEmptyStart: true,
			Aspect: aspect + ", and cannot be filled because no state has its rows",
			Means:  "it will lack the keys that get no further row",
		})
	}
}

// WithSinkStates replaces the names of the sinks in YAML or Go that upsert by those of their states.
func WithSinkStates(is *plan.Definition, names []string) []string {
	names = slices.Clone(names)
	for i, name := range names {
		isOwn := func(state string) bool { return is.Roles[state] == plan.Identity{Role: plan.RoleSink, Owner: name} }
		if at := slices.IndexFunc(is.Complete, isOwn); at >= 0 && is.State(name) == nil {
			names[i] = is.Complete[at]
		}
	}
	return names
}
