package migrate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
)

// notePartial notes that a filled state lacks input that was read up to a time. The zero time stands for the switch.
func (f *filling) notePartial(name string, until time.Time) {
	if f.partial == nil {
		f.partial = map[string]time.Time{}
	}
	f.partial[f.r.Roles.Owner(name)] = until
}

// markHistories adds plan.Definition.Marks and Unrepeatable to the definition that the switch stores.
func (f *filling) markHistories(ctx context.Context) error {
	head, err := f.env.Host.Store().Load(ctx)
	if err != nil {
		return err
	}
	d := f.r.after
	d.Marks = f.marks(head.Txid+1, entryTime(f.now, &head))
	d.PassMarks()
	d.Unrepeatable = f.unrepeatable(head.Txid + 1)
	if len(d.Marks)+len(d.Unrepeatable)+len(f.cutoffs) > 0 { // batches wait for the encoding
		f.edits.Plan = definition.PlanFor(f.edits.Plan.Sum, d)
	}
	return nil
}

// marks returns the marks after a migration with the given txid and timestamp, before they pass to new readers.
func (f *filling) marks(txid batch.Txid, now time.Time) map[string]plan.Mark {
	marks := ofKeptRows(f, f.r.change.Was.Marks)
	for _, name := range f.r.acceptedStates() {
		marks[name] = marks[name].Merge(plan.Mark{Kind: plan.Accepted, Txid: txid, Time: now})
	}
	for name, until := range f.partial { // order: the states are independent
		if until.IsZero() {
			until = now
		}
		marks[name] = plan.Mark{Kind: plan.Partial, Txid: txid, Time: until.UTC()}
	}
	return marks
}

// unrepeatable returns plan.Definition.Unrepeatable after a migration with the given txid.
func (f *filling) unrepeatable(txid batch.Txid) map[string][]plan.Undone {
	all := ofKeptRows(f, f.r.change.Was.Unrepeatable)
	note := func(name string, kind plan.UndoneKind) {
		others := slices.DeleteFunc(slices.Clone(all[name]), func(u plan.Undone) bool { return u.Kind == kind })
		all[name] = append(others, plan.Undone{Kind: kind, Txid: txid})
	}
	for _, name := range f.r.acceptedStates() {
		note(name, plan.UndoneAccept)
	}
	for _, name := range slices.Sorted(maps.Keys(f.r.Reshaped)) {
		if f.r.Converts(name) {
			note(name, plan.UndoneConversion)
		}
	}
	for _, call := range f.Plan.Calls() {
		for _, name := range call.Dependents {
			if f.o.FromInput && slices.Contains(f.r.filledFromInput(), name) {
				note(f.r.Roles.Owner(name), plan.UndoneAnswers)
			}
		}
	}
	return all
}

// ofKeptRows returns the elements for the states whose rows survive the migration, under their new names.
func ofKeptRows[T any](f *filling, byState map[string]T) map[string]T {
	kept := map[string]T{}
	for old, element := range byState { // order: the states are independent
		name := f.edits.newName(old)
		replaced := f.edits.fills(name) && !f.r.corrects(name) || f.r.Empties(name) || f.r.isCopied(name)
		if (!replaced || f.restored[name]) && !slices.Contains(f.edits.Drop, old) {
			kept[name] = element
		}
	}
	for name, old := range f.edits.Duplicates { // order: the states are independent
		if element, ok := byState[old]; ok && !f.edits.fills(name) {
			kept[name] = element
		}
	}
	return kept
}

// acceptedStates names the states that keep their rows although they count something else from now on.
func (r *resolution) acceptedStates() (owners []string) {
	for _, s := range r.Steps {
		if s.Action != plandiff.ActionAccept && s.Action != plandiff.ActionDropMap {
			continue
		}
		d := s.Difference
		if onlyLayout := d.Order != nil || d.Type != nil || d.Renamed != nil; onlyLayout {
			continue
		}
		for _, name := range d.States {
			if owner := r.Roles.Owner(name); !slices.Contains(r.Filled, owner) && !r.Empties(owner) {
				owners = append(owners, owner)
			}
		}
	}
	return owners
}
