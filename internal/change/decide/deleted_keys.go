package decide

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/replay"
)

// The input may still have the records of a key that was deleted on request. This file finds where a replay brings them
// back. That is a loss for a state from which the key was deleted, and for one that is new or edited. Any other state
// already has those records, and only gets a warning.

// trimmedDeletions lists the deletions that no fill can repeat, because the ledger begins only at txid first.
func (d *Decision) trimmedDeletions(first batch.Txid) (all []replay.Deletion) {
	isGone := func(name string) bool { return d.Change.Is.State(name) == nil }
	for _, deletion := range d.Change.Deletions(d.Resolution) {
		if deletion.Txid < first {
			lost := slices.DeleteFunc(slices.Clone(deletion.Names), isGone)
			all = append(all, replay.Deletion{Txid: deletion.Txid, Names: deletion.Names, Lost: lost, IsTrimmed: true})
		}
	}
	return all
}

// lostDeletions lists the deletions that a replay would undo, or would apply to keys with another meaning.
func (d *Decision) lostDeletions(all []replay.Deletion, draft *fillplan.Plan) (losses []fillplan.Loss) {
	for _, deletion := range all {
		exposed := d.exposedOperators(deletion, draft)
		others := slices.DeleteFunc(slices.Clone(exposed), d.hasSameRecords)
		for _, name := range slices.Concat(deletion.Lost, d.detachedViews(deletion)) {
			text := d.unreproduced(name, plan.Undone{Kind: plan.UndoneDeletion, Txid: deletion.Txid}.String())
			if deletion.IsTrimmed {
				text = fmt.Sprintf("for %s, the keys that were deleted from it (first at txid %d) return if the input still has "+
					"their records, because the trimmed ledger no longer lists them: delete them again afterwards", d.shown(name), deletion.Txid)
			}
			lineage := d.Change.Is.Lineage(append([]string{name}, d.Change.Is.SinkOperators[name]...))
			for _, operator := range exposed {
				if lineage[operator] {
					losses = append(losses, fillplan.Loss{State: operator, Text: text})
				}
			}
			losses = append(losses, fillplan.Loss{State: name, Text: text})
			others = slices.DeleteFunc(others, func(operator string) bool { return lineage[operator] })
		}
		for _, operator := range others {
			losses = append(losses, fillplan.Loss{State: operator, Text: returningKeys(deletion, "it")})
		}
		for _, name := range deletion.Repeated {
			if d.hasNewKey(name) {
				text := fmt.Sprintf("the deletion of keys at txid %d is repeated with the same values, "+
					"which may select other rows under the new key of %s", deletion.Txid, d.shown(name))
				losses = append(losses, fillplan.Loss{State: name, Text: text})
			}
		}
	}
	return losses
}

// hasSameRecords reports whether the store has an operator with the same input, or one that only an upgrade changes.
func (d *Decision) hasSameRecords(operator string) bool {
	c := d.Change
	if c.Was.Outdated.States[operator] != "" {
		return true
	}
	isEdit := func(diff plandiff.Difference) bool {
		return diff.Need != plandiff.Nothing && slices.Contains(diff.States, operator)
	}
	return c.Was.State(d.OldName(operator)) != nil && !slices.ContainsFunc(d.Differences, isEdit)
}

// returningKeys says that the keys of a deletion may appear somewhere.
func returningKeys(deletion replay.Deletion, where string) string {
	which := "last"
	if deletion.IsTrimmed {
		which = "first"
	}
	return fmt.Sprintf("the keys that were deleted from %s (%s at txid %d) may appear in %s, if the input still has their "+
		"records: check for them afterwards", deletion.Names[min(1, len(deletion.Names)-1)], which, deletion.Txid, where)
}

// detachedViews names the views that have used the operator of a deletion so far, and that it no longer reaches. The
// ledger does not know those that were added or renamed after it.
func (d *Decision) detachedViews(deletion replay.Deletion) (views []string) {
	c := d.Change
	isRepeated := func(name string) bool { return slices.Contains(deletion.Repeated, name) }
	for _, is := range c.Is.States {
		name := is.Schema.Name
		was := c.Was.State(d.OldName(name))
		if was != nil && slices.Contains(was.Joins, deletion.Names[0]) && !slices.ContainsFunc(is.Joins, isRepeated) {
			views = append(views, c.Is.Roles.Owner(name))
		}
	}
	return views
}

// hasNewKey reports whether an operator of an edited query in SQL groups by other expressions than the query did before.
func (d *Decision) hasNewKey(operator string) bool {
	return d.Change.Was.State(operator) == nil && slices.ContainsFunc(d.Change.Is.Successors, func(s plan.Successor) bool {
		return s.OldStates == nil && slices.Contains(s.States, operator)
	})
}

// exposedOperators names the operators of a replay that get the input of a deletion by a path on which it is not repeated.
func (d *Decision) exposedOperators(deletion replay.Deletion, fills *fillplan.Plan) (exposed []string) {
	c := d.Change
	if c.Plan.RowFiller == nil {
		return nil
	}
	sources := fills.Sources // if the state is gone, any of them may have fed it
	if at := slices.IndexFunc(deletion.Names, func(name string) bool { return c.Is.State(name) != nil }); at >= 0 {
		sources = c.Plan.SourcesFor(&c.Is, deletion.Names[at:at+1])
	}
	hasRecords := func(source string) bool { return slices.Contains(sources, source) }
	isExposed := func(name string) bool { return slices.Contains(exposed, name) }
	rerun := slices.Concat(fills.Replayed, fills.Scratch)
	for _, o := range c.Plan.RowFiller.Operators() {
		getsRecords := slices.ContainsFunc(o.Sources, hasRecords) || slices.ContainsFunc(slices.Concat(o.Rows, o.Past), isExposed)
		if getsRecords && slices.Contains(rerun, o.Name) && !slices.Contains(deletion.Repeated, o.Name) {
			exposed = append(exposed, o.Name)
		}
	}
	return exposed
}

// CheckDeletedKeys is for the end of a replay, during which more keys may have been deleted. It refuses a change that the
// user has not decided, and that would bring those back.
func (d *Decision) CheckDeletedKeys(all []replay.Deletion) error {
	d.warnOfDeletedKeys(all)
	if d.Request.Decides() {
		return nil
	}
	for _, deletion := range all {
		if filled := slices.DeleteFunc(d.exposedReplays(deletion), d.hasSameRecords); len(filled) > 0 {
			return d.Change.Refusal(errors.New(returningKeys(deletion, d.shown(filled...))))
		}
	}
	return nil
}

// exposedReplays names those of exposedOperators whose rows the change keeps.
func (d *Decision) exposedReplays(deletion replay.Deletion) []string {
	isScratch := func(name string) bool { return !slices.Contains(d.Fill.Replayed, name) }
	return slices.DeleteFunc(d.exposedOperators(deletion, d.Fill), isScratch)
}

// warnOfDeletedKeys names the filled states that may show deleted keys.
func (d *Decision) warnOfDeletedKeys(all []replay.Deletion) {
	for _, deletion := range all {
		if filled := d.exposedReplays(deletion); len(filled) > 0 {
			d.Warn("%s", returningKeys(deletion, d.shown(filled...)))
		}
		d.warnOfComputedKeys(deletion)
	}
}

// warnOfComputedKeys is for a deletion in YAML or Go that the replay repeats. Their definitions do not say which steps
// compute a key, and a function in Go can change without any trace. For SQL, see hasNewKey.
func (d *Decision) warnOfComputedKeys(deletion replay.Deletion) {
	p := d.Change.Plan
	isInGo := p.Logical == nil
	if p.InSQL || !isInGo && !deletion.IsEdited {
		return
	}
	for _, name := range deletion.Repeated {
		if slices.Contains(d.Fill.Replayed, name) || slices.Contains(d.Fill.Scratch, name) {
			d.Warn("the deletion of keys from %s at txid %d is repeated with the same values; if its key is computed differently "+
				"now, that deletes other rows, and the deleted ones return: check for them afterwards", d.shown(name), deletion.Txid)
		}
	}
}

// shown lists states as the pipeline names them.
func (d *Decision) shown(states ...string) string {
	is := &d.Change.Is
	return strings.Join(plandiff.RebuildNames(is, is, states), ", ") // new views count too
}
