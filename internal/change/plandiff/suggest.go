package plandiff

import (
	"maps"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Suggester proposes decisions for the open differences of a change. Its fields are the arguments of Resolve.
type Suggester struct {
	Was, Is plan.Definition
	Stored  []state.Schema
}

func (s Suggester) resolve(d Decisions) (*Resolution, error) {
	return Resolve(s.Was, s.Is, s.Stored, d)
}

// Renaming adds to some decisions the renames of all that looks renamed.
func (s Suggester) Renaming(d Decisions) Decisions {
	for {
		if r, err := s.resolve(d); err != nil || !s.addRename(&d, r) {
			return d
		}
	}
}

// Settling adds the cheapest decisions that settle some of the open differences in r, the resolution of d. States are
// filled only if no other decision keeps their rows.
func (s Suggester) Settling(d Decisions, r *Resolution) Decisions {
	for _, add := range []func(*Decisions, *Resolution) bool{s.addRename, s.addMaps, s.addDropFields, addConversion} {
		next := d.clone()
		if !add(&next, r) {
			continue
		}
		if after, err := s.resolve(next); err == nil && !reflect.DeepEqual(after.Open, r.Open) {
			return next
		}
	}
	var states []string
	for _, open := range r.Open {
		if open.NeedsEmptyStart {
			d.StartEmpty = append(slices.Clip(d.StartEmpty), open.Name)
		}
		states = append(states, open.States...)
	}
	return s.Filling(d, r, states)
}

// Filling adds some states, views or sinks to those that d rebuilds or backfills. r is a resolution with its renames.
func (s Suggester) Filling(d Decisions, r *Resolution, states []string) Decisions {
	d = d.clone()
	names := WithSinkStates(&s.Is, UserNames(&s.Is, states))
	var followers []string // the operators that are filled with a named state, if it is their only reader
	for _, name := range names {
		followers = append(followers, joinsOf(&s.Is, name)...)
	}
	for _, name := range names {
		isFollower := slices.Contains(followers, name) && !s.Is.Roles.Is(name, plan.RoleNamed)
		switch {
		case isFollower, d.RebuildAll, slices.Contains(d.Rebuild, name), slices.Contains(d.Backfill, name):
		case s.isNew(name, r):
			d.Backfill = append(d.Backfill, name)
		default:
			d.Rebuild = append(d.Rebuild, name)
		}
	}
	d.Convert = slices.DeleteFunc(slices.Clone(d.Convert), func(c plan.Conversion) bool { return slices.Contains(names, c.State) })
	return d
}

// Complete adds to the given decisions what settles the open differences that settles selects: it fills their states. If
// renames is set, it first renames those that look renamed. It also returns their resolution, or nil if they are
// invalid or leave a difference open.
func (s Suggester) Complete(given Decisions, renames bool, settles func(*Difference) bool) (Decisions, *Resolution) {
	for d := given.clone(); ; {
		r, err := s.resolve(d)
		if err != nil {
			return d, nil
		}
		if len(r.Open) == 0 {
			return d, r
		}
		r.Open = slices.DeleteFunc(r.Open, func(open Difference) bool { return open.Kind != State || !settles(&open) })
		if renames && s.addRename(&d, r) {
			continue
		}
		before := len(d.Fill)
		for _, open := range r.Open {
			if !slices.Contains(d.Fill, open.Name) {
				d.Fill = append(d.Fill, open.Name)
			}
		}
		if len(d.Fill) == before {
			return d, nil
		}
	}
}

func (d Decisions) clone() Decisions {
	renames, sources := map[string]string{}, map[string]string{}
	maps.Copy(renames, d.Rename)
	maps.Copy(sources, d.Sources)
	d.Rename, d.Sources = renames, sources
	d.Rebuild = slices.Clone(d.Rebuild)
	d.Backfill = slices.Clone(d.Backfill)
	d.Fill = slices.Clone(d.Fill)
	return d
}

// addRename adds the first rename that is possible. One is enough, because it can settle other differences.
func (s Suggester) addRename(d *Decisions, r *Resolution) bool {
	for _, open := range r.Open {
		if open.Need != Rename {
			continue
		}
		next := d.clone()
		renames := next.Rename
		old := r.Roles.Owner(open.Like)
		name := r.Roles.Owner(open.Name)
		if open.Kind == Source {
			renames = next.Sources
			old = open.Like
			name = open.Name
		}
		if old == name || renames[old] != "" {
			continue
		}
		renames[old] = name
		if _, err := s.resolve(next); err == nil {
			*d = next
			return true
		}
	}
	return false
}

// isNew reports whether a state, a view or a sink is added.
func (s Suggester) isNew(name string, r *Resolution) bool {
	if sink := s.Is.Sink(name); sink != nil {
		if sink.State == "" {
			return s.Was.Sink(name) == nil
		}
		name = sink.State
	}
	return slices.ContainsFunc(r.Differences, func(d Difference) bool { return d.Kind == State && d.Name == name && d.Aspect == "added" })
}
