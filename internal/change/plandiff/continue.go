package plandiff

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// An edited state can keep its rows if they can be rewritten for its new columns. The resolver then compares the pipeline
// with one that has always had those columns.

// Rewrite is an operator, a view or the state of a sink that keeps its rows in another layout.
type Rewrite struct {
	plan.Layout
	Was, Is StateSchemas
}

// StateSchemas has the schemas of a state and of its companions.
type StateSchemas struct {
	Rows       state.Schema
	Companions map[plan.Role]*state.Schema // without the failure state
	HidesOpen  bool                        // see plan.State
}

// Reveals reports whether an aggregate has hidden its open windows, and now needs their rows.
func (w *Rewrite) Reveals() bool { return w.Was.HidesOpen && !w.Is.HidesOpen }

// DistinctValues returns the companion with the values that count_distinct has counted, or nil.
func (s *StateSchemas) DistinctValues() *state.Schema {
	return cmp.Or(s.Companions[plan.RoleSeen], s.Companions[plan.RoleSpans])
}

// Has reports whether the state has a companion.
func (s *StateSchemas) Has(role plan.Role) bool { return s.Companions[role] != nil }

func schemasOf(d *plan.Definition, name string) StateSchemas {
	s := StateSchemas{Rows: d.State(name).Schema, Companions: map[plan.Role]*state.Schema{}}
	s.HidesOpen = d.State(name).HidesOpen
	for _, role := range plan.CompanionRoles {
		if c := d.Companion(name, role); c != nil && role != plan.RoleFailures {
			s.Companions[role] = new(c.Schema)
		}
	}
	return s
}

// Continuation says how a state of the new pipeline keeps the rows of one of the old pipeline.
type Continuation struct {
	// Need is Nothing or Accept. Aspect and Means are as in a Difference.
	Need          Need
	Aspect, Means string
	// Retracted says that the state has updating input. SameInput is as in plan.Continuation.
	Retracted, SameInput bool

	rewrite            Rewrite
	sharesAccumulators bool
}

// continuation compares two operators or views in SQL. old is the name of the first in the store. ok is false if the
// second cannot keep its rows.
func (r *resolver) continuation(old, name string, hasOtherJoins bool) (_ *Continuation, ok bool) {
	current := old
	if r.was.State(old) == nil {
		current = r.out.NewName(old)
	}
	if r.is.Operators == nil || r.was.State(current) == nil || r.is.State(name) == nil {
		return nil, false
	}
	c, ok := r.is.Operators.Continue(r.was.Logical, r.d.Sources, old, name, hasOtherJoins)
	if !ok || c.HasOtherCase && !slices.Contains(r.was.Outdated.KeepsCase, old) {
		return nil, false
	}
	k := &Continuation{
		Aspect: "no past result changes", Means: "it keeps its rows", SameInput: c.SameInput,
		rewrite:            Rewrite{Layout: c.Layout, Was: schemasOf(&r.was, current), Is: schemasOf(&r.is, name)},
		sharesAccumulators: c.SharesAccumulators,
	}
	lateness := latenessOf(&r.is, name)
	if lateness > latenessOf(&r.was, current) {
		return nil, false
	}
	k.rewrite.Was.Rows = withLateness(k.rewrite.Was.Rows, lateness)
	for _, s := range k.rewrite.Was.Companions { // order: they are independent
		*s = withLateness(*s, lateness)
	}
	if c.HasWiderInput && r.mayHaveUnfitRows(r.was.State(current)) {
		k.SameInput = false
	}
	k.Retracted = k.rewrite.Is.Has(plan.RoleInputs)
	if len(c.Changes) == 0 && c.RejectsLess && r.skipsBadRecords(r.was.State(current)) {
		c.Changes = []string{"a removed expression may have rejected records"}
	}
	if len(c.Changes) > 0 {
		k.Need = Accept
		k.Aspect = strings.Join(c.Changes, ", ")
		k.Means = meansFromNowOn
	}
	return k, k.rewrite.isPossible()
}

// mayHaveUnfitRows reports whether a table before a state can hold values that its declared types do not allow.
func (r *resolver) mayHaveUnfitRows(s *plan.StateDefinition) bool {
	return slices.ContainsFunc(s.Paths, func(w plan.Path) bool {
		_, isMarked := r.was.MarkOf(w.Source)
		return isMarked || slices.ContainsFunc(r.was.Replicas, func(t plan.Replica) bool { return t.State == w.Source })
	})
}

// skipsBadRecords reports whether a state of the previous definition has a source whose failing records are left out.
func (r *resolver) skipsBadRecords(s *plan.StateDefinition) bool {
	return slices.ContainsFunc(r.was.Sources, func(source plan.Part) bool {
		policy := source.Setting("on_bad_record")
		return (policy == plan.Skip.String() || policy == plan.DeadLetter.String()) && len(pathsFrom(s.Paths, source.Name)) > 0
	})
}

const meansFromNowOn = "accepted, it keeps its rows, and the edit applies from now on"

// keep gives the previous definition the new layout of a state, and adds the rewrite of its rows if they need one. The
// state must have its new name there.
func (r *resolver) keep(k *Continuation) {
	w := &k.rewrite
	name := w.Is.Rows.Name
	if k.sharesAccumulators {
		r.out.SharedAccumulators = append(r.out.SharedAccumulators, name)
	}
	r.was.States = slices.Clone(r.was.States)
	r.adoptLayout(name, name)
	for _, role := range plan.CompanionRoles {
		companion := role.Of(name)
		switch {
		case w.Was.Has(role) && !w.Is.Has(role):
			r.discard(companion, w.Was.Companions[role].Name)
		case w.Is.Has(role) && !w.Was.Has(role):
			r.discard(companion) // an earlier version may have left one
		}
		if w.Is.Has(role) {
			r.adoptLayout(companion, name)
		}
	}
	sorting.Sort(r.was.States, func(a, b plan.StateDefinition) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	if w.changesNothing() {
		return
	}
	r.out.Rewrites = append(r.out.Rewrites, *w)
	r.fillIndexes(name)
}

func (r *resolver) fillIndexes(view string) {
	for _, s := range r.is.States {
		if s.IndexOf == view {
			r.d.Fill = append(slices.Clip(r.d.Fill), s.Schema.Name)
		}
	}
}

// adoptLayout gives a state of the previous definition its new schema. A new companion gets the lineage of its owner.
func (r *resolver) adoptLayout(name, owner string) {
	is := r.is.State(name)
	was := r.was.State(name)
	if was == nil {
		r.was.States = append(r.was.States, *r.was.State(owner))
		was = &r.was.States[len(r.was.States)-1]
	} else if r.holds(r.out.OldName(name)) && !sameSchema(&was.Schema, &is.Schema) {
		r.out.Schemas = append(r.out.Schemas, is.Schema)
	}
	was.Schema = is.Schema
	was.Cells = is.Cells
	was.HidesOpen = is.HidesOpen
}

// discard removes a companion, which has one of the names, from the previous definition and from the store.
func (r *resolver) discard(names ...string) {
	for _, name := range names {
		if r.is.State(name) != nil && r.was.State(name) != nil { // another view still uses it
			continue
		}
		r.was.States = slices.DeleteFunc(r.was.States, func(s plan.StateDefinition) bool { return s.Schema.Name == name })
		stored := r.out.OldName(name)
		if !r.holds(stored) || slices.Contains(r.d.Drop, stored) {
			continue
		}
		delete(r.d.Rename, stored)
		r.out.Steps = slices.DeleteFunc(r.out.Steps, func(s Step) bool { return s.Action == ActionRename && s.Old == stored })
		r.d.Drop = append(slices.Clip(r.d.Drop), stored)
	}
}

// listRewrites adds a step for each rewrite, and forgets those of the states that have turned out to be filled.
func (r *resolver) listRewrites() {
	r.out.Schemas = slices.DeleteFunc(r.out.Schemas, func(s state.Schema) bool { return r.remade(s.Name) })
	r.out.SharedAccumulators = slices.DeleteFunc(r.out.SharedAccumulators, r.remade)
	r.out.Rewrites = slices.DeleteFunc(r.out.Rewrites, func(w Rewrite) bool { return r.remade(w.Is.Rows.Name) })
	for _, w := range r.out.Rewrites {
		name := w.Is.Rows.Name
		r.step(Step{Action: ActionReshape, Kind: State, Subject: name, Name: name, Means: "its stored values are rewritten"})
	}
}

// Widens reports whether a join, a ranking or a window function keeps its rows, and converts their integers.
func (r *Resolution) Widens(name string) bool {
	return slices.ContainsFunc(r.Rewrites, func(w Rewrite) bool { return w.Is.Rows.Name == name && w.Widens() })
}

// IsRewritten reports whether the rows of a state get another layout.
func (r *Resolution) IsRewritten(name string) bool {
	return r.Reshaped[name] != nil || slices.ContainsFunc(r.Rewrites, func(w Rewrite) bool { return w.Is.Rows.Name == name })
}
