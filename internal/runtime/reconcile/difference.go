package reconcile

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// difference compares the import of the running plan with the database's definitions. It is immutable.
type difference struct {
	running     *plan.Plan
	have, found *plan.Import
	// views names those of found that are new, have changed or have failed.
	views  []string
	inputs map[string][]string // see plan.FollowedViews.Inputs
	// withdrawal is have with the views marked that found refuses, lacks or replaces. It is nil if they are marked already.
	withdrawal *plan.Import
	// wanted is found, with as many of the dropped views in kept as can continue unchanged.
	wanted *plan.Import
	kept   []string
}

func differenceOf(running *plan.Plan, found *plan.Import) difference {
	have := running.Import()
	d := difference{running: running, have: have, found: found, wanted: found}
	for _, name := range slices.Sorted(maps.Keys(found.Relations)) {
		if have.Relations[name] != found.Relations[name] || have.Held[name] != "" {
			d.views = append(d.views, name)
		}
	}
	if len(d.views) > 0 {
		d.inputs = running.Following.Views.Inputs(found)
		d.views = slices.DeleteFunc(d.views, func(name string) bool {
			_, isView := d.inputs[name]
			return !isView
		})
	}
	if have.Digest != found.Digest {
		d.withdrawal = d.withdraw()
	}
	return d
}

func (d difference) withdraw() *plan.Import {
	interim := d.have.Withdrawing(d.found)
	interim.Replaced = slices.DeleteFunc(d.running.ReplacedBy(d.found), func(name string) bool {
		return slices.Contains(d.have.Dropped, name)
	})
	if maps.Equal(interim.Refused, d.have.Refused) && slices.Equal(interim.Replaced, d.have.Replaced) {
		return nil
	}
	isDropped := func(name string) bool {
		return interim.Relations[name] != "" && interim.Refused[name] == "" && d.found.Relations[name] == ""
	}
	readsDropped := slices.ContainsFunc(d.running.Outline.Relations, func(r *plan.Relation) bool {
		return !r.Hidden && interim.Refused[r.Name] == "" && slices.ContainsFunc(r.Reads, isDropped)
	})
	if d.have.Covers(d.found) && d.have.Types == d.found.Types && !readsDropped { // readers need not wait for anything else
		interim.Digest = d.found.Digest
		interim.Deferred = nil
	}
	return interim
}

// hasFailed reports whether the running plan leaves a view out because its current definition could not be filled.
func (d difference) hasFailed(view string) bool {
	return d.have.Held[view] != "" && d.have.Relations[view] == d.found.Relations[view]
}

// without returns the import that applies all of found but the changes of some views. Those that have failed stay so.
// The others are deferred, with the views above them, as far as that makes no working view unreadable.
func (d difference) without(views []string) *plan.Import {
	i := d.wanted.Clone()
	isPending := func(name string) bool {
		return slices.Contains(views, name) && slices.Contains(d.views, name) && !d.hasFailed(name)
	}
	var added, replaced []string
	for _, name := range d.views {
		switch r := d.running.Outline.Relation(name); {
		case d.hasFailed(name) && slices.Contains(views, name):
			i.Held[name] = d.have.Held[name]
		case !isPending(name) && !slices.ContainsFunc(d.inputs[name], isPending):
		case r == nil || r.Refused || d.have.Relations[name] == "" || slices.Contains(d.have.Dropped, name):
			added = append(added, name)
		default:
			replaced = append(replaced, name)
		}
	}
	if len(replaced) > 0 && !d.revert(i, replaced) {
		for _, view := range replaced {
			added = slices.DeleteFunc(added, func(name string) bool { return slices.Contains(d.inputs[view], name) })
		}
	}
	for _, name := range added {
		i.Held[name] = "it has not been filled yet"
		i.Deferred = append(i.Deferred, name)
		delete(i.Relations, name)
	}
	return i
}

// revert gives some views of i their running definitions, and reports whether that is possible.
func (d difference) revert(i *plan.Import, views []string) bool {
	statements, ok := d.running.Following.Views.Revert(d.have, i, views)
	if !ok {
		return false
	}
	i.Statements = statements
	i.Deferred = slices.Clone(views)
	i.Replaced = withReaders(d.running, views)
	for _, name := range views {
		i.Relations[name] = d.have.Relations[name]
	}
	return true
}

// withReaders returns the sorted names of some relations and of all that read them.
func withReaders(p *plan.Plan, names []string) []string {
	all := map[string]bool{}
	for _, name := range names {
		all[name] = true
	}
	for _, r := range p.Outline.Relations { // each follows those that it reads
		if slices.ContainsFunc(r.Reads, func(name string) bool { return all[name] }) {
			all[r.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
