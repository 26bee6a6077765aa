package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
)

// The input may still have the records of a key that was deleted on request. This file finds where a replay brings them
// back. That is a loss for a state from which the key was deleted. Any other state only gets a warning.

// trimmedDeletions lists the deletions that no fill can repeat, because their ledger entries have been trimmed.
func (r *resolution) trimmedDeletions(db *pebblestate.DB) (all []replay.Deletion) {
	first, _ := db.Ledger()
	isGone := func(name string) bool { return r.change.Is.State(name) == nil }
	for _, d := range r.change.Deletions(r.Resolution) {
		if d.Txid < first {
			lost := slices.DeleteFunc(slices.Clone(d.Names), isGone)
			all = append(all, replay.Deletion{Txid: d.Txid, Names: d.Names, Lost: lost, IsTrimmed: true})
		}
	}
	return all
}

// lostDeletions lists the deletions that a replay would undo, or would apply to keys with another meaning.
func (r *resolution) lostDeletions(all []replay.Deletion, draft *fillplan.Plan) (losses []fillplan.Loss) {
	for _, d := range all {
		exposed := r.exposedOperators(d, draft)
		for _, name := range slices.Concat(d.Lost, r.detachedViews(d)) {
			text := r.unreproduced(name, plan.Undone{Kind: plan.UndoneDeletion, Txid: d.Txid}.String())
			if d.IsTrimmed {
				text = fmt.Sprintf("for %s, the keys that were deleted from it (first at txid %d) return if the input still has "+
					"their records, because the trimmed ledger no longer lists them: delete them again afterwards", r.shown(name), d.Txid)
			}
			lineage := r.change.Is.Lineage(append([]string{name}, r.change.Is.SinkOperators[name]...))
			for _, operator := range exposed {
				if lineage[operator] {
					losses = append(losses, fillplan.Loss{State: operator, Text: text})
				}
			}
			losses = append(losses, fillplan.Loss{State: name, Text: text})
		}
		for _, name := range d.Repeated {
			if r.hasNewKey(name) {
				text := fmt.Sprintf("the deletion of keys at txid %d is repeated with the same values, "+
					"which may select other rows under the new key of %s", d.Txid, r.shown(name))
				losses = append(losses, fillplan.Loss{State: name, Text: text})
			}
		}
	}
	return losses
}

// detachedViews names the views that have used the operator of a deletion so far, and that it no longer reaches. The
// ledger does not know those that were added or renamed after it.
func (r *resolution) detachedViews(d replay.Deletion) (views []string) {
	c := r.change
	isRepeated := func(name string) bool { return slices.Contains(d.Repeated, name) }
	for _, is := range c.Is.States {
		name := is.Schema.Name
		was := c.Was.State(r.OldName(name))
		if was != nil && slices.Contains(was.Joins, d.Names[0]) && !slices.ContainsFunc(is.Joins, isRepeated) {
			views = append(views, c.Is.Roles.Owner(name))
		}
	}
	return views
}

// hasNewKey reports whether an operator of an edited query in SQL groups by other expressions than the query did before.
func (r *resolution) hasNewKey(operator string) bool {
	return r.change.Was.State(operator) == nil && slices.ContainsFunc(r.change.Is.Successors, func(s plan.Successor) bool {
		return s.OldStates == nil && slices.Contains(s.States, operator)
	})
}

// exposedOperators names the operators of a replay that get the input of a deletion by a path on which it is not repeated.
func (r *resolution) exposedOperators(d replay.Deletion, fills *fillplan.Plan) (exposed []string) {
	c := r.change
	if c.Plan.RowFiller == nil {
		return nil
	}
	sources := fills.Sources // if the state is gone, any of them may have fed it
	if at := slices.IndexFunc(d.Names, func(name string) bool { return c.Is.State(name) != nil }); at >= 0 {
		sources = c.Plan.SourcesFor(&c.Is, d.Names[at:at+1])
	}
	hasRecords := func(source string) bool { return slices.Contains(sources, source) }
	isExposed := func(name string) bool { return slices.Contains(exposed, name) }
	rerun := slices.Concat(fills.Replayed, fills.Scratch)
	for _, o := range c.Plan.RowFiller.Operators() {
		getsRecords := slices.ContainsFunc(o.Sources, hasRecords) || slices.ContainsFunc(slices.Concat(o.Rows, o.Past), isExposed)
		if getsRecords && slices.Contains(rerun, o.Name) && !slices.Contains(d.Repeated, o.Name) {
			exposed = append(exposed, o.Name)
		}
	}
	return exposed
}

// warnOfDeletedKeys names the filled states that may show deleted keys.
func (r *resolution) warnOfDeletedKeys(all []replay.Deletion) {
	for _, d := range all {
		filled := slices.DeleteFunc(r.exposedOperators(d, r.fills), func(name string) bool {
			return !slices.Contains(r.fills.Replayed, name)
		})
		which := "last"
		if d.IsTrimmed {
			which = "first"
		}
		if len(filled) > 0 {
			r.warn("the keys that were deleted from %s (%s at txid %d) may appear in %s, if the input still has their "+
				"records; check for them afterwards", d.Names[min(1, len(d.Names)-1)], which, d.Txid, r.shown(filled...))
		}
		r.warnOfComputedKeys(d)
	}
}

// warnOfComputedKeys is for a deletion in YAML or Go that the replay repeats. Their definitions do not say which steps
// compute a key, and a function in Go can change without any trace. For SQL, see hasNewKey.
func (r *resolution) warnOfComputedKeys(d replay.Deletion) {
	p := r.change.Plan
	isInGo := p.Logical == nil
	if p.InSQL || !isInGo && !d.IsEdited {
		return
	}
	for _, name := range d.Repeated {
		if slices.Contains(r.fills.Replayed, name) || slices.Contains(r.fills.Scratch, name) {
			r.warn("the deletion of keys from %s at txid %d is repeated with the same values; if its key is computed differently "+
				"now, that deletes other rows, and the deleted ones return: check for them afterwards", r.shown(name), d.Txid)
		}
	}
}

// shown lists states as the pipeline names them.
func (r *resolution) shown(states ...string) string {
	is := &r.change.Is
	return strings.Join(plandiff.RebuildNames(is, is, states), ", ") // new views count too
}
