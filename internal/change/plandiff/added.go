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
	if id := is.Roles[name]; id.Role == plan.RoleSink && hasSink(was, id.Owner) {
		return false
	}
	return !was.IsInferred && (slices.Contains(is.Complete, name) || feedsOnlyNewSinks(was, is, name))
}

// feedsOnlyNewSinks reports whether nothing else would ask about an operator that begins empty. An existing sink after it
// has a loss, which needs a decision of its own.
func feedsOnlyNewSinks(was, is *plan.Definition, operator string) bool {
	sinks := is.SinksOfOperators[operator]
	exists := func(sink string) bool { return hasSink(was, sink) }
	return len(sinks) > 0 && !slices.ContainsFunc(sinks, exists)
}

func hasSink(d *plan.Definition, name string) bool { return flow(d.Flows, plan.SinkFlow(name)) != nil }

// isNewKeyedSink reports whether a sink is added, and is among plan.Definition.KeyedSinks.
func (r *resolver) isNewKeyedSink(name string) bool {
	return slices.Contains(r.is.KeyedSinks, name) && !hasSink(&r.was, name)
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
		r.out.Differences = append(r.out.Differences, Difference{
			Kind: Sink, Name: name, Need: Accept, NeedsEmptyStart: true,
			Aspect: "it is new, and cannot be filled because it does not upsert",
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
