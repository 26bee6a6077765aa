package plandiff

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Suggest adds to the given decisions until no difference is open. It renames what looks renamed, and recomputes the
// other states that the change touches, because only that gives them the rows which the new pipeline defines. Its
// other arguments are those of Resolve.
func Suggest(was, is plan.Definition, stored []state.Schema, given Decisions) Decisions {
	s := suggester{was: was, is: is, stored: stored}
	for d := given.clone(); ; {
		r, err := Resolve(was, is, stored, d)
		switch {
		case err == nil && len(r.Open) == 0:
			return s.shortened(d, given)
		case err == nil && (s.addRename(&d, r) || s.addFills(&d, r)):
		default:
			d.Rebuild = nil
			d.Backfill = nil
			d.RebuildAll = true
			return d
		}
	}
}

// SuggestKeeping adds to the given decisions those that keep the stored values of edited Go types. Its other arguments
// are those of Resolve.
func SuggestKeeping(was, is plan.Definition, stored []state.Schema, given Decisions) Decisions {
	for d := given.clone(); ; {
		if r, err := Resolve(was, is, stored, d); err != nil || !addKeeping(&d, r) {
			return d
		}
	}
}

// Complete adds to the given decisions what settles the open differences that settles selects: it fills their states. If
// renames is set, it first renames those that look renamed. Its other arguments are those of Resolve.
// It also returns their resolution, or nil if they are invalid or leave a difference open.
func Complete(
	was, is plan.Definition, stored []state.Schema, given Decisions, renames bool, settles func(*Difference) bool,
) (Decisions, *Resolution) {
	s := suggester{was: was, is: is, stored: stored}
	for d := given.clone(); ; {
		r, err := Resolve(was, is, stored, d)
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

type suggester struct {
	was, is plan.Definition
	stored  []state.Schema
}

// addRename adds the first rename that is possible. One is enough, because it can settle other differences.
func (s suggester) addRename(d *Decisions, r *Resolution) bool {
	for _, open := range r.Open {
		next := d.clone()
		renames := next.Rename
		old := r.Roles.Owner(open.Like)
		name := r.Roles.Owner(open.Name)
		if open.Kind == Source {
			renames = next.Sources
			old = open.Like
			name = open.Name
		}
		if open.Need != Rename || old == name || renames[old] != "" {
			continue
		}
		renames[old] = name
		if _, err := Resolve(s.was, s.is, s.stored, next); err == nil {
			*d = next
			return true
		}
	}
	return false
}

// addFills rebuilds or backfills the states of the open differences. It reports whether it has added a decision.
func (s suggester) addFills(d *Decisions, r *Resolution) (added bool) {
	for _, open := range r.Open {
		if open.Kind == Source && open.Need == Rename && !d.Accept { // another source has taken over the positions
			d.Accept, added = true, true
		}
		if open.NeedsEmptyStart {
			d.StartEmpty = append(slices.Clip(d.StartEmpty), open.Name)
			added = true
		} else if open.Kind == Sink && !d.Accept {
			d.Accept, added = true, true
		}
		if open.Kind == Source && open.Aspect == "input" { // the recorded batches are those of the other input
			d.FromInput = true
		}
		for _, name := range open.States {
			for _, name := range namesFor(&s.is, name) {
				list := &d.Rebuild
				if s.isNew(name, r) {
					list = &d.Backfill
				}
				if !slices.Contains(*list, name) {
					*list = append(*list, name)
					added = true
				}
			}
		}
	}
	return added
}

// isNew reports whether a state or an appending sink is added.
func (s suggester) isNew(name string, r *Resolution) bool {
	if sink := s.is.Sink(name); sink != nil && sink.State == "" {
		return s.was.Sink(name) == nil
	}
	return slices.ContainsFunc(r.Differences, func(d Difference) bool { return d.Kind == State && d.Name == name && d.Aspect == "added" })
}

// shortened leaves out the states that are recomputed along with others, and replaces a list of all states with
// RebuildAll.
func (s suggester) shortened(d, given Decisions) Decisions {
	filled := func() []string {
		if r, err := Resolve(s.was, s.is, s.stored, d); err == nil && len(r.Open) == 0 {
			return slices.Concat(r.Filled, r.Reindex, r.emptiedStates(&s.is))
		}
		return nil
	}
	want, said := filled(), slices.Concat(given.Rebuild, given.Backfill)
	for _, list := range []*[]string{&d.Rebuild, &d.Backfill} {
		for _, name := range slices.Clone(*list) {
			before := *list
			*list = slices.DeleteFunc(slices.Clone(before), func(other string) bool { return other == name })
			if slices.Contains(said, name) || !slices.Equal(filled(), want) {
				*list = before
			}
		}
		slices.Sort(*list)
	}
	if len(d.Rebuild) > 1 && len(want) == len(s.is.States) {
		d.Rebuild = nil
		d.Backfill = nil
		d.RebuildAll = true
	}
	return d
}
