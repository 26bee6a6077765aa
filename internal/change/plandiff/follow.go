package plandiff

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// A state's rows stay correct only together with its open windows, its expiry times and the rows buffered in upstream
// joins. These are stored in separate states, which follow the decision for their owner.

// joinsOf names the states of the operators before a state or a retired view.
func joinsOf(d *plan.Definition, name string) []string {
	if s := d.State(name); s != nil {
		return s.Joins
	}
	if v := d.RetiredView(name); v != nil {
		return v.Operators
	}
	return nil
}

// staysInUse reports whether a join is upstream of the same state in both definitions, and that state is neither
// renamed nor dropped.
func (r *resolver) staysInUse(join string) bool {
	return slices.ContainsFunc(r.is.States, func(s plan.StateDefinition) bool {
		name := r.roles.Owner(s.Schema.Name)
		return slices.Contains(s.Joins, join) && slices.Contains(joinsOf(&r.was, name), join) && !r.leaves(name)
	})
}

// leaves reports whether the stored state with that name is renamed or dropped.
func (r *resolver) leaves(name string) bool {
	return r.d.Rename[name] != "" || slices.Contains(r.d.Drop, name)
}

// followDrops extends the drops to the companions of the dropped states, and to their joins that are no longer used.
func (r *resolver) followDrops() {
	requested := r.d.Drop
	r.d.Drop = slices.Clone(requested)
	for _, owner := range requested {
		replaced := slices.Contains(slices.Collect(maps.Values(r.d.Rename)), owner) // order: only membership counts
		for _, name := range r.storedNames() {
			// A state that an earlier version has removed lists no joins any more. Only those named after it are found.
			ownJoin := r.roles[r.roles.Owner(name)] == plan.Identity{Role: plan.RoleJoin, Owner: owner}
			join := ownJoin || slices.Contains(joinsOf(&r.was, owner), name) && !r.isInherited(name)
			used := r.is.State(name) != nil && r.was.State(name) != nil
			if !r.leaves(name) && (r.roles.Owner(name) == owner && (!used || replaced) || join && !used) {
				r.d.Drop = append(r.d.Drop, name)
			}
		}
	}
}

// followRenames extends the renames to the companions and the joins of the renamed states.
func (r *resolver) followRenames() {
	requested := r.d.Rename
	r.d.Rename = maps.Clone(requested)
	for _, owner := range slices.Sorted(maps.Keys(requested)) {
		var from, to []string
		for _, role := range plan.CompanionRoles {
			if old, name := role.Of(owner), role.Of(requested[owner]); r.roles.Is(old, role) && r.roles.Is(name, role) {
				from = append(from, old)
				to = append(to, name)
			}
		}
		if was, is := joinsOf(&r.was, owner), joinsOf(&r.is, requested[owner]); len(was) == len(is) {
			from = append(from, was...)
			to = append(to, is...)
		}
		for i, old := range from {
			if r.roles.IsOperator(old) && r.roles.Owner(old) != owner { // SQL names it after a digest, so it keeps its name
				continue
			}
			if isUnnamedJoin(&r.was, old) && isUnnamedJoin(&r.is, to[i]) { // followUnnamedJoins has decided
				continue
			}
			canRename := old != to[i] && r.holds(old) && !r.leaves(old) && r.is.State(to[i]) != nil
			if canRename && !r.staysInUse(old) && !r.staysInUse(to[i]) {
				r.d.Rename[old] = to[i]
			}
		}
	}
	r.followUnusedCompanions(requested)
	r.dropOrphans(requested)
}

// renamedWithOtherRows returns a difference for each renamed view in SQL that cannot keep its rows. Either they have
// missed input, or they come from other operators, which may not have failed on the same rows.
func (r *resolver) renamedWithOtherRows() (all []Difference) {
	operators := func(d *plan.Definition, view string) []string {
		return slices.DeleteFunc(slices.Sorted(slices.Values(joinsOf(d, view))), func(name string) bool {
			isShared := slices.ContainsFunc(d.JoinIndexes, func(x plan.JoinIndex) bool { return x.State == name })
			return isShared || !r.roles.Is(name, plan.RoleOperator)
		})
	}
	for _, name := range slices.Sorted(maps.Values(r.d.Rename)) {
		d := Difference{Kind: State, Name: name, Need: Rebuild, States: []string{name}}
		switch {
		case r.is.Query(name) == nil:
			continue
		case len(r.was.State(name).Paths) == 0:
			d.Aspect = "back again"
			d.Means = "it would get the rows of a view that is no longer updated"
		case !slices.Equal(operators(&r.was, name), operators(&r.is, name)):
			d.Aspect = computedDifferently
		default:
			continue
		}
		all = append(all, d)
	}
	return all
}

// followUnusedCompanions renames those companions of the renamed states that the pipeline no longer uses, such as the
// expiry times of a removed TTL. Under their old names they would belong to the next state with the owner's old name.
// Failure states are left out, because a migration drops those that are not used.
func (r *resolver) followUnusedCompanions(owners map[string]string) {
	for _, owner := range slices.Sorted(maps.Keys(owners)) {
		for _, role := range plan.CompanionRoles {
			old, name := role.Of(owner), role.Of(owners[owner])
			stays := r.holds(old) && r.roles.Is(old, role) && !r.leaves(old)
			isRelation := r.holds(name) && !r.roles.Is(name, role) // in SQL, a table or a view can have the name
			if stays && !isRelation && r.is.State(name) == nil && role != plan.RoleFailures {
				r.d.Rename[old] = name
				r.roles[name] = plan.Identity{Role: role, Owner: owners[owner]}
				r.unused = append(r.unused, old)
			}
		}
	}
}

// dropOrphans drops the companions that the store has for the new names of the renamed states. Earlier releases renamed
// states without their unused companions, so those hold the rows of another owner.
func (r *resolver) dropOrphans(owners map[string]string) {
	for _, owner := range slices.Sorted(maps.Values(owners)) {
		for _, role := range plan.CompanionRoles {
			name := role.Of(owner)
			stays := r.holds(name) && r.roles.Is(name, role) && !r.leaves(name)
			if stays && r.was.State(name) == nil {
				r.d.Drop = append(r.d.Drop, name)
			}
		}
	}
}

// followViews rebuilds an operator whose rows the change makes wrong, if the user rebuilds all views and sinks that it
// feeds. So the user need not name operators.
func (r *resolver) followViews() {
	if len(r.d.Rebuild)+len(r.d.Backfill) == 0 {
		return
	}
	for _, name := range r.invalidated() {
		if r.roles.IsOperator(name) && r.was.State(name) != nil && !r.asked(name) && r.servesOnlyRebuilt(name) {
			r.d.Rebuild = append(r.d.Rebuild, name) // followSinks has made the list the resolver's own
		}
	}
}

// followTotals fills each new view or sink that reads a filled aggregate without groups. Such an aggregate has a row
// even without input. It gets that row during the fill, so a reader that began empty would never receive it.
func (r *resolver) followTotals() {
	isFilledTotal := func(name string) bool {
		s := r.is.State(name)
		return s != nil && len(s.Schema.Key) == 0 && r.roles.Is(name, plan.RoleOperator) && r.remade(name)
	}
	wouldLackRow := func(s plan.StateDefinition) bool {
		name := s.Schema.Name
		if !s.NeedsAllInput || r.roles.IsOperator(name) || r.was.State(name) != nil || r.holds(name) {
			return false
		}
		beginsEmpty := !r.asked(name) && !r.filled(name) && !wouldMiss(&r.was, &r.is, &s)
		return beginsEmpty && slices.ContainsFunc(s.Joins, isFilledTotal)
	}
	for { // a view that is added here can read further aggregates, which are then filled too
		i := slices.IndexFunc(r.is.States, wouldLackRow)
		if i < 0 {
			return
		}
		r.d.Fill = append(slices.Clip(r.d.Fill), r.is.States[i].Schema.Name)
	}
}

// invalidated lists the states that a difference makes wrong, and those whose failing rows are no longer kept as they
// were.
func (r *resolver) invalidated() (states []string) {
	for _, d := range r.out.Differences {
		if d.Need == Rebuild || d.Need == Accept && !r.d.Accept {
			states = append(states, d.States...)
		}
	}
	for _, was := range r.was.States {
		name := was.Schema.Name
		if is := r.is.State(name); r.roles.Is(name, plan.RoleFailures) && (is == nil || !sameSchema(&was.Schema, &is.Schema)) {
			states = append(states, r.roles.Owner(name))
		}
	}
	return states
}

// servesOnlyRebuilt reports whether an operator has views or sinks with stored rows, and all of them are rebuilt.
func (r *resolver) servesOnlyRebuilt(operator string) bool {
	served := servedBy(&r.was, &r.is, operator)
	return len(served) > 0 && !slices.ContainsFunc(served, func(name string) bool { return !r.asked(name) })
}

// servedBy returns the states of the views and sinks that an operator serves, other than new ones.
func servedBy(was, is *plan.Definition, operator string) (served []string) {
	for _, s := range is.States {
		name := is.Roles.Owner(s.Schema.Name)
		if !is.Roles.IsOperator(name) && was.State(name) != nil && slices.Contains(s.Joins, is.Roles.Owner(operator)) {
			served = append(served, name)
		}
	}
	return served
}

// RebuildNames returns, sorted, the names to pass to --rebuild so that the given states are rebuilt. In SQL those are
// the views and sinks that an operator serves. Only an operator that serves none of those keeps its own name.
func RebuildNames(was, is *plan.Definition, states []string) (names []string) {
	for _, name := range states {
		if served := servedBy(was, is, name); is.Roles.IsOperator(name) && served != nil {
			names = append(names, served...)
		} else if sinks := AppendingSinksAfter(is, name); sinks != nil {
			names = append(names, sinks...)
		} else {
			names = append(names, name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ShortNames(is, names))))
}

// asked reports whether the user requested a rebuild of a state, its owner or a companion.
func (r *resolver) asked(name string) bool {
	return r.d.RebuildAll || r.covers(r.d.Rebuild, name) || r.covers(r.d.Backfill, name)
}

// filled reports whether Decisions.Fill names a state, its owner or a companion.
func (r *resolver) filled(name string) bool { return r.covers(r.d.Fill, name) }

// covers reports whether a list names a state, its owner or a companion.
func (r *resolver) covers(list []string, name string) bool {
	owner := r.roles.Owner(name)
	return slices.ContainsFunc(list, func(s string) bool { return r.roles.Owner(s) == owner })
}

// remade reports whether a state is rebuilt. A join is rebuilt with a downstream state if the join is new, or if all
// existing downstream states are rebuilt. An index is rebuilt with its view, and any migration fills a new one.
// An index that joins share is rebuilt with any of them.
func (r *resolver) remade(name string) bool {
	if r.out.Empties(r.roles.Owner(name)) {
		return false
	}
	if r.asked(name) || r.filled(name) {
		return true
	}
	if r.roles.Is(name, plan.RoleFailures) { // it can be new while its owner is not
		return r.remade(r.roles.Owner(name))
	}
	for _, x := range r.is.JoinIndexes {
		if x.State == r.roles.Owner(name) {
			return slices.ContainsFunc(x.Joins(), r.remade)
		}
	}
	if r.keepsDedup(name) {
		return false
	}
	fresh, follows := r.was.State(name) == nil, false
	if s := r.is.State(name); s != nil && s.IndexOf != "" {
		return fresh && r.d.Any() || r.remade(s.IndexOf) || r.leaves(s.IndexOf)
	}
	if len(r.d.Rebuild)+len(r.d.Backfill) == 0 && (!fresh || len(r.d.Fill) == 0) { // no state after it is filled
		return false
	}
	for i := range r.is.States {
		s := &r.is.States[i]
		switch behind := s.Schema.Name; {
		case !slices.Contains(s.Joins, name), !fresh && r.was.State(behind) == nil:
		case r.asked(behind), fresh && r.filled(behind) && !r.isAcceptedDedup(name, behind):
			follows = true
		case !fresh && !r.isIntermediate(behind):
			return false
		}
	}
	return follows
}

// isIntermediate reports whether a state belongs to an operator in SQL that feeds another existing state. remade skips
// such a state, and asks the views and sinks after it instead. Their Joins include all operators before it.
func (r *resolver) isIntermediate(name string) bool {
	if r.feeding == nil {
		r.feeding = map[string]bool{}
		for _, s := range r.is.States {
			if r.was.State(s.Schema.Name) == nil {
				continue
			}
			for _, upstream := range s.Joins {
				r.feeding[upstream] = true
			}
		}
	}
	return r.roles.IsOperator(name) && r.feeding[r.roles.Owner(name)]
}

// hideFollowers leaves out of the open differences those that the rebuild of another open state would settle. These are
// the differences of its companions, of its indexes and of the new operators before it.
func (r *resolver) hideFollowers() {
	open := slices.Clone(r.out.Open)
	r.out.Open = slices.DeleteFunc(r.out.Open, func(d Difference) bool {
		s := r.is.State(d.Name)
		return d.Kind == State && s != nil && s.NeedsAllInput && slices.ContainsFunc(open, func(o Difference) bool {
			before := r.was.State(d.Name) == nil && slices.Contains(joinsOf(&r.is, o.Name), d.Name)
			return o.Kind == State && o.Name != d.Name && (before || r.roles.Owner(d.Name) == o.Name || s.IndexOf == o.Name)
		})
	})
}

// renamedIn returns a copy of steps in which each lookup of a renamed state has the new name.
func (r *resolver) renamedIn(steps []string) []string {
	steps = slices.Clone(steps)
	if len(r.d.Rename) == 0 {
		return steps
	}
	for i, step := range steps {
		if l, ok := plantext.ParseLookup(step); ok && r.d.Rename[l.State] != "" {
			l.State = r.d.Rename[l.State]
			steps[i] = l.String()
		}
	}
	return steps
}
