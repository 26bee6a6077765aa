package plandiff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// In Go, the state of an unnamed interval join is named after a counter of steps. Adding or removing any earlier step
// changes that name, and can give it to another join. This file recognizes such a join by its sources and its readers
// instead, and renames its state.

// unnamedJoin is such a join in one of the two definitions. Its sources and readers have their new names.
type unnamedJoin struct {
	plan.UnnamedJoin
	state   string
	paths   []plan.Path
	sources []string
	readers []string // the states and the sinks that it feeds, sorted
}

// unnamedJoinOf returns plan.StateDefinition.Unnamed. In the definitions of 250828ac and earlier releases, only the name of
// the state shows that.
func unnamedJoinOf(d *plan.Definition, s *plan.StateDefinition) plan.UnnamedJoin {
	if s.Settings != nil {
		return s.Unnamed
	}
	parsed, hasForm := plantext.ParseUnnamedJoin(s.Schema.Name)
	isOwner := func(f plan.Flow) bool {
		kind, subject := f.Subject()
		return kind != Sink && subject == d.Roles[s.Schema.Name].Owner
	}
	if !hasForm || len(s.Paths) == 0 || slices.ContainsFunc(d.Flows, isOwner) {
		return plan.UnnamedJoin{}
	}
	return plan.UnnamedJoin(parsed)
}

// isUnnamedJoin reports whether a state of a definition is one whose name says nothing about it.
func isUnnamedJoin(d *plan.Definition, name string) bool {
	s := d.State(name)
	return s != nil && unnamedJoinOf(d, s) != plan.UnnamedJoin{}
}

// followUnnamedJoins renames the state of each unnamed join whose name has changed. It returns a difference for each new
// one that could be the successor of a removed one.
func (r *resolver) followUnnamedJoins() (ambiguous []Difference) {
	was, is := r.unnamedJoins()
	if len(is) == 0 {
		return nil
	}
	r.d = r.d.clone()
	successors := pairJoins(was, is)
	for _, old := range was {
		if name, isKept := successors[old.state]; isKept && name != old.state {
			r.d.Rename[old.state] = name
		}
	}
	continued := slices.Sorted(maps.Values(successors))
	for _, j := range is {
		// A new join that finds rows under its name may be the one that has left them, so the user decides.
		mayReturn := r.was.State(j.state) == nil && !slices.Contains(continued, j.state)
		if successors[j.state] != j.state && !mayReturn {
			r.vacate(j.state)
		}
	}
	for _, j := range is {
		mayContinue := func(old *unnamedJoin) bool { return successors[old.state] == "" && sameSources(old, j) }
		if i := slices.IndexFunc(was, mayContinue); i >= 0 && !slices.Contains(continued, j.state) {
			ambiguous = append(ambiguous, Difference{
				Kind: State, Name: j.state, Need: Rebuild, States: []string{j.state},
				Aspect: "it may be the stored join " + was[i].state + ", or another one of the same sources",
				Means:  "to keep the stored rows, call Name on the join that continues them, and rename their state",
			})
		}
	}
	return ambiguous
}

// unnamedJoins lists the unnamed joins about which the user has decided nothing, in the order of their declaration.
func (r *resolver) unnamedJoins() (was, is []*unnamedJoin) {
	isNamedIn := func(d *plan.Definition, name string) bool { return d.State(name) != nil && !isUnnamedJoin(d, name) }
	knowsSinks := !slices.ContainsFunc(r.was.States, func(s plan.StateDefinition) bool {
		return s.Settings == nil && isUnnamedJoin(&r.was, s.Schema.Name)
	})
	for _, s := range r.was.States {
		if name := s.Schema.Name; isUnnamedJoin(&r.was, name) && !isNamedIn(&r.is, name) && r.holds(name) && !r.leaves(name) {
			was = append(was, describeJoin(&r.was, name, r.d, knowsSinks))
		}
	}
	renamed := slices.Sorted(maps.Values(r.d.Rename))
	for _, s := range r.is.States {
		if name := s.Schema.Name; isUnnamedJoin(&r.is, name) && !isNamedIn(&r.was, name) && !slices.Contains(renamed, name) {
			is = append(is, describeJoin(&r.is, name, Decisions{}, knowsSinks))
		}
	}
	byStep := func(a, b *unnamedJoin) int { return a.Step - b.Step }
	slices.SortFunc(was, byStep)
	slices.SortFunc(is, byStep)
	return was, is
}

// describeJoin describes an unnamed join after the renames of some decisions.
func describeJoin(d *plan.Definition, name string, renames Decisions, withSinks bool) *unnamedJoin {
	j := &unnamedJoin{UnnamedJoin: unnamedJoinOf(d, d.State(name)), state: name}
	for _, p := range d.State(name).Paths {
		p.Source = cmp.Or(renames.Sources[p.Source], p.Source)
		j.paths = append(j.paths, p)
	}
	j.sources = plan.SourcesOf(j.paths)
	for _, s := range d.States {
		owner := d.Roles.Owner(s.Schema.Name)
		if slices.Contains(s.Joins, name) {
			j.readers = append(j.readers, cmp.Or(renames.Rename[owner], owner))
		}
	}
	for _, sink := range d.State(name).Sinks {
		if withSinks {
			j.readers = append(j.readers, plan.SinkFlow(sink))
		}
	}
	slices.Sort(j.readers)
	j.readers = slices.Compact(j.readers)
	return j
}

func sameSources(a, b *unnamedJoin) bool { return slices.Equal(a.sources, b.sources) }
func sameReaders(a, b *unnamedJoin) bool { return slices.Equal(a.readers, b.readers) }
func sameSteps(a, b *unnamedJoin) bool   { return slices.EqualFunc(a.paths, b.paths, samePath) }

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// resemblances are the tests for two versions of a join, the most reliable first.
var resemblances = []func(a, b *unnamedJoin) bool{
	func(a, b *unnamedJoin) bool { return sameSources(a, b) && sameReaders(a, b) && a.Kind == b.Kind },
	func(a, b *unnamedJoin) bool { return sameSources(a, b) && sameReaders(a, b) },
	func(a, b *unnamedJoin) bool { return sameSources(a, b) && overlap(a.readers, b.readers) },
	func(a, b *unnamedJoin) bool { return a.state == b.state && sameSteps(a, b) }, // its readers have new names
	func(a, b *unnamedJoin) bool { return overlap(a.sources, b.sources) && sameReaders(a, b) },
}

// pairJoins returns the new state of each stored join that has a successor. If equally many joins resemble each other
// before and after the edit, it pairs them in order, unless their steps suggest another order.
func pairJoins(was, is []*unnamedJoin) map[string]string {
	successors := map[string]string{}
	settled := map[*unnamedJoin]bool{}
	unsettled := func(all []*unnamedJoin, f func(*unnamedJoin) bool) []*unnamedJoin {
		return slices.DeleteFunc(slices.Clone(all), func(j *unnamedJoin) bool { return settled[j] || !f(j) })
	}
	for _, resembles := range resemblances {
		for _, old := range was {
			after := unsettled(is, func(j *unnamedJoin) bool { return resembles(old, j) })
			before := unsettled(was, func(j *unnamedJoin) bool {
				return slices.ContainsFunc(after, func(next *unnamedJoin) bool { return resembles(j, next) })
			})
			if settled[old] || len(before) != len(after) {
				continue
			}
			isInOrder := !suggestsOtherOrder(before, after)
			for i := range before {
				settled[before[i]] = true
				settled[after[i]] = true
				if isInOrder {
					successors[before[i].state] = after[i].state
				}
			}
		}
	}
	return successors
}

// suggestsOtherOrder reports whether, among the joins whose steps differ at their position, a new one has the steps of a
// stored one.
func suggestsOtherOrder(was, is []*unnamedJoin) bool {
	for i := range was {
		for k := range is {
			if !sameSteps(was[i], is[i]) && !sameSteps(was[k], is[k]) && sameSteps(was[i], is[k]) {
				return true
			}
		}
	}
	return false
}

// vacate frees a name for an unnamed join. The rows that a removed join has left under it move to an unused name, unless
// they are dropped under either name.
func (r *resolver) vacate(name string) {
	if !r.holds(name) || r.d.Rename[name] != "" {
		return
	}
	aside := plan.Identity{Role: plan.RoleJoin, Owner: r.roles[name].Owner + "_removed"}
	for n := 2; r.holds(plan.JoinState(aside.Owner)) || r.is.State(plan.JoinState(aside.Owner)) != nil; n++ {
		aside.Owner = fmt.Sprintf("%s_removed_%d", r.roles[name].Owner, n)
	}
	free := plan.JoinState(aside.Owner)
	isThis := func(other string) bool { return other == name || other == free }
	if slices.ContainsFunc(r.d.Drop, isThis) {
		r.d.Drop = append(slices.DeleteFunc(slices.Clone(r.d.Drop), isThis), name)
		r.was.States = slices.DeleteFunc(slices.Clone(r.was.States), func(s plan.StateDefinition) bool { return s.Schema.Name == name })
		return
	}
	r.d.Rename[name] = free
	r.roles[free] = aside
	r.unused = append(r.unused, name)
}
