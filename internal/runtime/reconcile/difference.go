package reconcile

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// difference compares the definitions that the running plan has imported with those that the database has now.
//
// The importer applies a difference in two stages. The withdrawal marks the views that are out of date, which is quick
// because it fills nothing. Later imports then fill the new and changed views, possibly a few at a time.
type difference struct {
	running *plan.Plan
	// have is the import of the running plan.
	have *plan.Import
	// found is what the importer last read from the database.
	found *plan.Import
	// wanted is the import to reach: found, plus those views in kept that can continue unchanged.
	wanted *plan.Import
	// kept names the views that the database has dropped, and that are still maintained in case they return.
	kept []string

	// views names the views in found that need a fill, because they are new, have changed or have failed.
	views []string
	// inputs lists the tables and views that each view in found reads, directly or indirectly. It may be nil if views
	// is empty.
	inputs map[string][]string
	// withdrawal is the import of the first stage, or nil if there is nothing to mark.
	withdrawal *plan.Import
}

func differenceOf(running *plan.Plan, found *plan.Import) difference {
	have := running.Import()
	d := difference{running: running, have: have, found: found, wanted: found}
	if outdated := d.outdatedRelations(); len(outdated) > 0 {
		d.inputs = running.Following.Views.Inputs(found)
		d.views = slices.DeleteFunc(outdated, func(name string) bool {
			_, isView := d.inputs[name]
			return !isView
		})
	}
	if have.Digest != found.Digest {
		d.withdrawal = d.withdraw()
	}
	return d
}

// outdatedRelations returns the sorted names of the database's tables and views that the running plan lacks, defines
// differently or has not filled.
func (d difference) outdatedRelations() []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(d.found.Relations)) {
		differs := d.have.Relations[name] != d.found.Relations[name]
		isHeld := d.have.Held[name] != ""
		if differs || isHeld {
			names = append(names, name)
		}
	}
	return names
}

// withdraw returns a copy of the running import that marks the views which have been dropped or redefined, or can no
// longer be followed. It returns nil if the running import has those marks already.
func (d difference) withdraw() *plan.Import {
	withdrawal := d.have.Withdrawing(d.found)
	withdrawal.Replaced = slices.DeleteFunc(d.running.ReplacedBy(d.found), d.wasDropped)

	sameRefused := maps.Equal(withdrawal.Refused, d.have.Refused)
	sameReplaced := slices.Equal(withdrawal.Replaced, d.have.Replaced)
	if sameRefused && sameReplaced {
		return nil
	}

	onlyRemoves := d.have.Covers(d.found) && d.have.Types == d.found.Types
	if onlyRemoves && !d.readsMissingRelation(withdrawal) {
		// No later import changes what readers see. With the database's digest, they do not wait for one.
		withdrawal.Digest = d.found.Digest
		withdrawal.Deferred = nil
	}
	return withdrawal
}

// readsMissingRelation reports whether a relation that stays readable after a withdrawal has a missing input: one that
// is no longer in found, and that the withdrawal does not refuse.
func (d difference) readsMissingRelation(withdrawal *plan.Import) bool {
	isMissing := func(name string) bool {
		isInUse := withdrawal.Relations[name] != "" && withdrawal.Refused[name] == ""
		return isInUse && d.found.Relations[name] == ""
	}
	for _, r := range d.running.Outline.Relations {
		isReadable := !r.Hidden && withdrawal.Refused[r.Name] == ""
		if isReadable && slices.ContainsFunc(r.Reads, isMissing) {
			return true
		}
	}
	return false
}

// wasDropped reports whether the running plan maintains a view only in case the database creates it again.
func (d difference) wasDropped(view string) bool {
	return slices.Contains(d.have.Dropped, view)
}

// hasFailed reports whether the running plan leaves a view out because its current definition could not be filled.
func (d difference) hasFailed(view string) bool {
	return d.have.Held[view] != "" && d.have.Relations[view] == d.found.Relations[view]
}

// isWorking reports whether the running plan has a usable definition of an imported view.
func (d difference) isWorking(view string) bool {
	r := d.running.Outline.Relation(view)
	if r == nil || r.Refused {
		return false
	}
	return d.have.Relations[view] != "" && !d.wasDropped(view)
}

// without returns the wanted import without the changes of the excluded views.
//
// An excluded view that has failed stays failed. The other excluded views, and the views that read them, are deferred
// to a later import: a working view keeps its running definition, and a new view stays unfilled.
func (d difference) without(excluded []string) *plan.Import {
	next := d.wanted.Clone()
	isDeferred := func(name string) bool {
		return slices.Contains(excluded, name) && slices.Contains(d.views, name) && !d.hasFailed(name)
	}
	var working, unfilled []string
	for _, name := range d.views {
		if d.hasFailed(name) && slices.Contains(excluded, name) {
			next.Held[name] = d.have.Held[name]
			continue
		}
		mustWait := isDeferred(name) || slices.ContainsFunc(d.inputs[name], isDeferred)
		if !mustWait {
			continue
		}
		if d.isWorking(name) {
			working = append(working, name)
		} else {
			unfilled = append(unfilled, name)
		}
	}

	if len(working) > 0 {
		reverted := d.revert(next, working)
		if !reverted {
			// The working views get their new definitions now. They stay readable only if their inputs are filled too.
			unfilled = slices.DeleteFunc(unfilled, func(name string) bool { return d.isInputOf(name, working) })
		}
	}
	for _, name := range unfilled {
		next.Held[name] = "it has not been filled yet"
		next.Deferred = append(next.Deferred, name)
		delete(next.Relations, name)
	}
	return next
}

// isInputOf reports whether the new definition of any of the views reads the named relation.
func (d difference) isInputOf(name string, views []string) bool {
	return slices.ContainsFunc(views, func(view string) bool { return slices.Contains(d.inputs[view], name) })
}

// revert gives the named views their running definitions in next. If something that those definitions use has changed,
// it leaves next unchanged and returns false.
func (d difference) revert(next *plan.Import, views []string) bool {
	statements, ok := d.running.Following.Views.Revert(d.have, next, views)
	if !ok {
		return false
	}
	next.Statements = statements
	next.Deferred = slices.Clone(views)
	next.Replaced = withReaders(d.running, views)
	for _, name := range views {
		next.Relations[name] = d.have.Relations[name]
	}
	return true
}

// withReaders returns the sorted names of some relations and of all that read them.
func withReaders(p *plan.Plan, names []string) []string {
	all := map[string]bool{}
	for _, name := range names {
		all[name] = true
	}
	for _, r := range p.Outline.Relations { // one pass is enough, because a relation comes after its inputs
		if slices.ContainsFunc(r.Reads, func(name string) bool { return all[name] }) {
			all[r.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
