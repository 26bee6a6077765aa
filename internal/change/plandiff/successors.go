package plandiff

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// This file lets the operators and views of edited queries over streams take the rows of their predecessors: see
// plan.Successor. It rewrites the previous definition as if it had always had them, so Compare finds no difference.

// succession applies the successors of one change, each after those that feed it.
type succession struct {
	*resolver
	// from has the stored name of each operator that has taken over rows.
	from map[string]string
	// needsInput has the operators that neither keep rows, nor follow from those that are kept.
	needsInput map[string]bool
	kept       []*Continuation
	restored   []string // the states that have the rows of retired views
}

// followSuccessors keeps the rows of each successor that the decisions allow, and fills the views that follow from those.
// A start without a migration moves no rows, so it keeps none.
func (r *resolver) followSuccessors() {
	if len(r.is.Successors) == 0 || r.d.RebuildAll || !r.d.Recopy && !r.d.Any() {
		return
	}
	r.d = r.d.clone()
	r.d.Drop = slices.Clone(r.d.Drop)
	r.was.Sinks = slices.Clone(r.was.Sinks)
	r.out.Duplicates = map[string]string{}
	s := succession{resolver: r, from: map[string]string{}, needsInput: map[string]bool{}}
	for i := range r.is.Successors {
		if next := &r.is.Successors[i]; next.States != nil {
			s.operator(next)
		} else {
			s.results(next)
		}
	}
	s.moveRows()
	for _, k := range s.kept {
		r.keep(k)
	}
}

func (s *succession) operator(next *plan.Successor) {
	if s.was.State(next.States[0]) != nil {
		return
	}
	var newJoins []string
	if next.HasOtherJoins && s.mayAccept(next) {
		newJoins = s.joinsToBegin(next)
	}
	isKept := next.OldStates != nil && s.mayKeep(next, newJoins...) && s.takeOver(next, next.OldStates, next.States)
	if isKept && next.HasOtherJoins {
		s.begin(newJoins)
		s.out.Rejoined = append(s.out.Rejoined, next.States[0])
		s.out.Ended = append(s.out.Ended, slices.DeleteFunc(slices.Clone(s.was.State(next.OldStates[0]).Joins), s.continues)...)
		i := slices.IndexFunc(s.out.Steps, func(o Step) bool { return o.Action == ActionAccept && o.Name == next.Query })
		if i >= 0 {
			s.out.Steps[i].Means = "its rows are kept, and its new joins and lookups apply only to later rows of streams"
		}
	}
	for _, name := range next.States {
		s.needsInput[name] = !isKept && !s.followsFromRows(next)
	}
}

// continues reports whether a stored operator, or the owner of a companion, stays in use under any name.
func (s *succession) continues(old string) bool {
	owner := s.roles.Owner(old)
	return s.is.State(owner) != nil || slices.Contains(slices.Sorted(maps.Values(s.from)), owner)
}

// joinsToBegin lists the new joins and lookups before an operator that can do without earlier input.
func (s *succession) joinsToBegin(next *plan.Successor) (all []string) {
	for _, name := range next.Input.Appenders {
		at := slices.IndexFunc(s.is.Successors, func(o plan.Successor) bool { return slices.Equal(o.States, []string{name}) })
		if at < 0 || s.was.State(name) != nil || s.isNeededByFill(name) {
			continue
		}
		join := &s.is.Successors[at]
		earlier := s.joinsToBegin(join)
		isMissing := func(producer string) bool { return s.isReplaced(producer) && !slices.Contains(earlier, producer) }
		isNew := join.OldStates == nil && !join.IsAmbiguous // otherwise rows may be waiting in its predecessor
		if isNew && join.IsJoin && join.Input.Updaters == nil && !slices.ContainsFunc(join.Input.Appenders, isMissing) {
			all = slices.Concat(all, earlier, join.States)
		}
	}
	return all
}

// isNeededByFill reports whether an operator feeds a view or a sink that is new, or is filled again.
func (s *succession) isNeededByFill(operator string) bool {
	return slices.ContainsFunc(s.is.States, func(reader plan.StateDefinition) bool {
		name := s.roles.Owner(reader.Schema.Name)
		return slices.Contains(reader.Joins, operator) && !s.roles.IsOperator(name) && s.isReplaced(name)
	})
}

// begin gives the previous definition some new joins, so that they begin empty without a further decision.
func (s *succession) begin(joins []string) {
	for _, is := range s.is.States {
		name := is.Schema.Name
		if !slices.Contains(joins, s.roles.Owner(name)) || s.was.State(name) != nil {
			continue
		}
		if s.holds(name) && !s.leaves(name) { // an earlier version has left it
			s.d.Drop = append(s.d.Drop, name)
			s.stale = append(s.stale, name)
		}
		s.was.States = append(s.was.States, is)
		s.out.Begun = append(s.out.Begun, name)
	}
}

// isReplaced reports whether a state is new, or gets other rows.
func (s *succession) isReplaced(name string) bool {
	return s.was.State(name) == nil || s.asked(name) || s.filled(name)
}

// results settles the state of a view or a sink.
func (s *succession) results(next *plan.Successor) {
	old, name := s.newName(next.OldQuery), next.Query
	if sink := s.is.Sink(name); sink != nil {
		if was := s.was.Sink(name); was != nil && next.IsSame && len(s.d.Sources) > 0 {
			was.Query = sink.Query
		}
		old, name = sink.State, sink.State
	}
	is := s.is.State(name)
	if is == nil || s.isUnchanged(is) || s.asked(name) || s.filled(name) {
		return
	}
	hasSuccessors := slices.ContainsFunc(is.Joins, func(operator string) bool { return s.from[operator] != "" })
	mayKeep := next.Input.Appends && s.is.Sink(next.Query) == nil || hasSuccessors && s.differsOnlyInQuery(is)
	if mayKeep && s.mayKeep(next) && s.takeOver(next, []string{old}, []string{name}) {
		return
	}
	was := s.was.State(name)
	isImplied := (hasSuccessors || s.d.Accept) && s.followsFromRows(next) && (was == nil || s.keepsSources(was, is))
	hasOtherUpdaters := was != nil && samePaths(was, is) && !slices.Equal(next.OldInput.Updaters, next.Input.Updaters)
	if isImplied || hasOtherUpdaters && !next.Input.Appends {
		s.d.Fill = append(s.d.Fill, name)
	}
}

// isUnchanged reports whether a view or a sink has the query, the operators and the columns that it had.
func (s *succession) isUnchanged(is *plan.StateDefinition) bool {
	was := s.was.State(is.Schema.Name)
	owners := func(states []string) []string { return slices.DeleteFunc(slices.Clone(states), s.roles.IsCompanion) }
	return was != nil && samePaths(was, is) && isIdentical(&was.Schema, &is.Schema) &&
		slices.Equal(owners(was.Joins), owners(is.Joins))
}

// differsOnlyInQuery reports whether a view or a sink has the schemas that it had, and the steps after its query.
func (s *succession) differsOnlyInQuery(is *plan.StateDefinition) bool {
	was := s.was.State(is.Schema.Name)
	isSame := func(a, b plan.Path) bool { return a.Source == b.Source && slices.Equal(a.Steps[1:], b.Steps[1:]) }
	return was != nil && s.keepsSchemas(is.Schema.Name) && slices.EqualFunc(was.Paths, is.Paths, isSame)
}

// keepsInput is keepsSources for a successor that takes the rows of old. An aggregate may lose the sources of a join.
func (s *succession) keepsInput(next *plan.Successor, old, name string) bool {
	return next.HasOtherJoins && s.mayAccept(next) || s.keepsSources(s.was.State(old), s.is.State(name))
}

// keepsSources reports whether a state still has all sources that its predecessor had. An accepted edit may leave a
// table, as when it removes a lookup.
func (s *succession) keepsSources(was, is *plan.StateDefinition) bool {
	if s.out.FollowsRejoined(is.Joins) {
		return true
	}
	return !slices.ContainsFunc(was.Paths, func(w plan.Path) bool {
		hasHistory := s.was.State(plan.RoleHistory.Of(w.Source)) != nil // rows may be waiting in an as-of lookup
		mayLeave := s.d.Accept && !s.d.FillsQueries && IsTable(&s.was, w.Source) && !hasHistory
		return !mayLeave && len(pathsFrom(is.Paths, w.Source)) == 0
	})
}

// followsFromRows reports whether a successor can be filled from the rows of states that need no stream again.
func (s *succession) followsFromRows(next *plan.Successor) bool {
	producers := slices.Concat(next.Input.Appenders, next.Input.Updaters)
	return next.FollowsFromRows && !slices.ContainsFunc(producers, func(name string) bool { return s.needsInput[name] })
}

// mayKeep reports whether a successor would fit its producers. They must keep their rows too, apart from some new
// joins. It must also have received exactly the updating rows that they may retract.
func (s *succession) mayKeep(next *plan.Successor, newJoins ...string) bool {
	isAsked := func(o plan.Successor) bool {
		isSame := o.Query == next.Query || next.States != nil && slices.Equal(o.States, next.States)
		sink := s.is.Sink(o.Query)
		return isSame && (s.asked(o.Query) || sink != nil && s.asked(sink.State))
	}
	isReplaced := func(name string) bool { return s.isReplaced(name) && !slices.Contains(newJoins, name) }
	was, is := next.OldInput, next.Input
	if slices.ContainsFunc(s.is.Successors, isAsked) || slices.ContainsFunc(slices.Concat(is.Appenders, is.Updaters), isReplaced) {
		return false
	}
	continues := func(old, name string) bool { return old == name || s.from[name] == old }
	sameUpdates := is.Updaters == nil || was.Updates == is.Updates
	return was.Appends == is.Appends && sameUpdates && slices.EqualFunc(was.Updaters, is.Updaters, continues)
}

// takeOver gives some states the rows of their predecessors, unless one of them cannot have those.
func (s *succession) takeOver(next *plan.Successor, old, names []string) bool {
	if retired := s.was.RetiredView(next.OldQuery); retired != nil && retired.Returns && s.was.State(old[0]) == nil {
		return s.restore(retired, next, old, names)
	}
	return s.continueStates(next, old, names, false)
}

// continueStates is takeOver for predecessors that the previous definition has. isAccepted says that the user has
// accepted something besides their differences.
func (s *succession) continueStates(next *plan.Successor, old, names []string, isAccepted bool) bool {
	all := make([]*Continuation, len(names))
	for i, name := range names {
		if !s.canMove(old[i], name) || !s.keepsInput(next, old[i], name) {
			return false
		}
		if next.States == nil && !next.Input.Appends { // it has the same input and the same columns
			continue
		}
		stored := old[i]
		if next.States == nil {
			stored = next.OldQuery
		}
		k, ok := s.continuation(stored, name, next.HasOtherJoins)
		if !ok || next.Input.Updaters != nil && !k.SameInput {
			return false
		}
		if next.Input.Appends && k.Need != Nothing && !s.mayAccept(next) {
			return false
		}
		all[i] = k
	}
	for i, name := range names {
		s.redefine(old[i], name)
		if k := all[i]; k != nil {
			s.kept = append(s.kept, k)
		} else {
			s.adoptNames(name)
		}
		s.report(next, name, isAccepted || next.Input.Appends && all[i].Need == Accept)
	}
	return true
}

// mayAccept reports whether a successor may keep rows that were counted differently. One that follows from stored rows
// is filled instead, which applies the edit to the past too.
func (s *succession) mayAccept(next *plan.Successor) bool {
	isOutdated := s.was.Outdated.Queries[next.OldQuery] != ""
	return (s.d.Accept && !s.d.FillsQueries || isOutdated) && !next.FollowsFromRows
}

// canMove reports whether the decisions leave a state free to take the rows of another.
func (s *succession) canMove(old, name string) bool {
	if s.was.State(old) == nil || s.is.State(name) == nil || s.asked(name) || s.filled(name) || s.leaves(old) {
		return false
	}
	replacesView := old != name && s.holds(name) && !s.roles.IsOperator(name)
	return !replacesView && s.was.IndexOfJoin(old) == nil && s.is.IndexOfJoin(name) == nil
}

// withCompanions lists the roles of a state and of its possible companions, for plan.Role.Of.
var withCompanions = append([]plan.Role{plan.RoleNamed}, plan.CompanionRoles...)

// redefine gives the previous definition a state and its companions, with the new steps and the schemas of old.
func (s *succession) redefine(old, name string) {
	s.from[name] = old
	for _, role := range withCompanions {
		was, is := s.was.State(role.Of(old)), s.is.State(role.Of(name))
		if was == nil || is == nil || s.roles.Owner(role.Of(old)) != old {
			continue
		}
		def := *is
		def.Schema = was.Schema
		def.Schema.Name = is.Schema.Name
		def.Cells = was.Cells
		def.Settings = was.Settings
		if old == name {
			*was = def
		} else {
			s.was.States = append(s.was.States, def)
		}
	}
	s.shorten(name)
}

// report adds the step that tells the user about a state that keeps its rows.
func (s *succession) report(next *plan.Successor, name string, isAccepted bool) {
	step := Step{Action: ActionAlter, Kind: State, Subject: next.Query, Name: next.Query, Means: "its rows are kept"}
	if s.is.Sink(next.Query) != nil {
		step.Kind = Sink
	}
	i := slices.IndexFunc(s.out.Steps, func(o Step) bool { return o.Action == ActionAccept && o.Name == step.Name })
	switch {
	case isAccepted && i >= 0:
		d := s.out.Steps[i].Difference
		d.States = append(d.States, name)
	case isAccepted:
		step.Action, step.Means = ActionAccept, "its rows are kept, and its query applies from now on"
		step.Difference = &Difference{
			Kind: step.Kind, Name: step.Name, Aspect: "its query has changed", Need: Accept, States: []string{name},
			KeepsRetractions: true,
		}
		if s.was.RetiredView(next.Query) != nil {
			step.Difference.Aspect = "back again"
		}
		s.step(step)
	case next.States == nil && i < 0:
		s.step(step)
	}
}

// moveRows renames each predecessor to its successor. One that is still in use, or has been taken, is copied instead.
func (s *succession) moveRows() {
	for _, name := range slices.Sorted(maps.Keys(s.from)) {
		old := s.from[name]
		if old == name {
			continue
		}
		isCopied := s.is.State(old) != nil || s.leaves(old) || s.servesRetired(old)
		for _, role := range withCompanions {
			s.move(role.Of(old), role.Of(name), old, isCopied)
		}
		if !isCopied {
			s.was.States = slices.DeleteFunc(s.was.States, func(was plan.StateDefinition) bool {
				return s.roles.Owner(was.Schema.Name) == old
			})
		}
	}
}

// move renames or copies one state of an owner.
func (s *succession) move(old, name, owner string, isCopied bool) {
	if s.holds(name) && s.roles.IsOperator(name) && !s.leaves(name) { // an earlier version has left it
		s.d.Drop = append(s.d.Drop, name)
		s.stale = append(s.stale, name)
	}
	switch isUsed := s.is.State(name) != nil; {
	case !s.holds(old) || s.roles.Owner(old) != owner:
	case isUsed && isCopied:
		s.out.Duplicates[name] = old
		s.step(Step{Action: ActionCopy, Kind: State, Subject: name, Name: name, Means: "it begins with the rows of " + old})
	case isUsed:
		s.d.Rename[old] = name
		s.step(Step{Action: ActionRename, Kind: State, Subject: old, Old: old, Name: name, Means: "its rows are kept under the new name"})
	case !isCopied:
		s.d.Drop = append(s.d.Drop, old)
	}
}

// explainAmbiguous says why a query that is still open cannot keep its rows, if the reason is an ambiguous predecessor.
func (r *resolver) explainAmbiguous() {
	for _, next := range r.is.Successors {
		if !next.IsAmbiguous || !next.Input.Appends || len(r.out.Open) == 0 {
			continue
		}
		if name := next.States[0]; r.was.State(name) != nil || r.remade(name) {
			continue
		}
		d := Difference{
			Kind: view, Name: next.Query, Need: Rebuild, Aspect: "several of its edited parts have the same key",
			Means: "their stored rows cannot be told apart, so edit one part at a time",
		}
		if r.is.Sink(next.Query) != nil {
			d.Kind = Sink
		}
		r.out.Open = append(r.out.Open, d)
	}
}
