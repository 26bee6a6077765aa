package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// Users of SQL do not know the operators of their queries. Their decisions name the views and sinks that those serve.

// StatesAfter names the states of the views and sinks that an operator serves.
func StatesAfter(d *plan.Definition, operator string) (states []string) {
	for _, s := range d.States {
		name := s.Schema.Name
		isServed := slices.Contains(s.Joins, operator) || s.Schema.Name == indexedBy(d, operator)
		if isServed && !d.Roles.IsOperator(name) && !d.Roles.IsCompanion(name) {
			states = append(states, name)
		}
	}
	return states
}

// indexedBy returns the view of which a state is an index, or "".
func indexedBy(d *plan.Definition, name string) string {
	if s := d.State(name); s != nil {
		return s.IndexOf
	}
	return ""
}

// AppendingSinksAfter names the sinks that an operator serves, and that have no state because they only append.
func AppendingSinksAfter(d *plan.Definition, operator string) (sinks []string) {
	for _, s := range d.Sinks {
		if s.State == "" && slices.Contains(d.SinkOperators[s.Name], operator) {
			sinks = append(sinks, s.Name)
		}
	}
	return sinks
}

// followAppendingSinks replaces the name of each sink that appends, among those to be filled, by its operators. It has
// no state of its own.
func (r *resolver) followAppendingSinks() {
	requested := slices.Concat(r.d.Rebuild, r.d.Backfill)
	for _, s := range r.is.Sinks {
		if s.State != "" || !slices.Contains(requested, s.Name) && !slices.Contains(r.d.Fill, s.Name) {
			continue
		}
		isSink := func(name string) bool { return name == s.Name }
		r.d.Rebuild = slices.DeleteFunc(r.d.Rebuild, isSink) // followSinks has made the lists the resolver's own
		r.d.Backfill = slices.DeleteFunc(r.d.Backfill, isSink)
		was, is := r.was.Query(s.Name), r.is.Query(s.Name)
		isReplanned := was != nil && was.Query == is.Query && !slices.Equal(was.Plan, is.Plan)
		for _, name := range r.is.SinkOperators[s.Name] {
			switch {
			case r.was.State(name) == nil:
				r.d.Fill = append(slices.Clip(r.d.Fill), name)
			case !isReplanned && r.servesOnly(name, requested):
				r.d.Rebuild = append(r.d.Rebuild, name)
			}
		}
		if isReplanned {
			d := &Difference{Kind: Sink, Name: s.Name, Need: Accept, Aspect: "it gets a new plan, and appends its rows"}
			d.Means = "those that it has written will stay, and the new plan will apply only to later input"
			r.step(Step{Action: ActionAccept, Kind: Sink, Subject: s.Name, Name: s.Name, Means: d.Means, Difference: d})
		}
	}
}

// servesOnly reports whether an operator serves no stored rows, and no existing sink that a list lacks.
func (r *resolver) servesOnly(operator string, sinks []string) bool {
	isOther := func(sink string) bool { return r.was.Sink(sink) != nil && !slices.Contains(sinks, sink) }
	return servedBy(&r.was, &r.is, operator) == nil && !slices.ContainsFunc(AppendingSinksAfter(&r.is, operator), isOther)
}

// UserNames returns, sorted, the names with which a decision covers some states of the new pipeline.
func UserNames(is *plan.Definition, states []string) (names []string) {
	for _, name := range states {
		names = append(names, namesFor(is, name)...)
	}
	return slices.Compact(slices.Sorted(slices.Values(ShortNames(is, names))))
}

// namesFor returns the owner of a state or, for an operator in SQL, the views and sinks that it serves.
func namesFor(is *plan.Definition, state string) []string {
	if owner := is.Roles.Owner(state); is.State(owner) != nil {
		state = owner
	}
	if is.Roles.Is(state, plan.RoleOperator) {
		if served := StatesAfter(is, state); served != nil {
			return served
		}
		if sinks := AppendingSinksAfter(is, state); sinks != nil {
			return sinks
		}
	}
	return []string{state}
}
