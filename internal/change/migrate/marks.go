package migrate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
)

// notePartial notes that a filled state lacks input that was read up to a time. The zero time stands for the switch.
func (f *filling) notePartial(name string, until time.Time) {
	if f.partial == nil {
		f.partial = map[string]time.Time{}
	}
	f.partial[f.r.Roles.Owner(name)] = until
}

// txidAfter returns the last txid of a store after the migration, given the one before it.
func (r *resolution) txidAfter(last batch.Txid) batch.Txid {
	if r.beneath {
		return last
	}
	return last + 1
}

// transition describes the migration with the given txid and timestamp, without the results of its fill.
func (r *resolution) transition(txid batch.Txid, now time.Time) *definition.Transition {
	replaces := func(name string) bool {
		return r.Fills(name) && !r.Corrects(name) || r.Empties(name) || r.isCopied(name)
	}
	return &definition.Transition{
		Resolution: r.Resolution, Sources: r.SourceRenames(), Txid: txid, Time: now, Applies: true,
		Incomplete: r.Incomplete, Sinks: r.SinkHistories, Replaces: replaces, Beneath: r.beneath,
	}
}

// transition is like that of the resolution, but knows which updaters have got their stored rows back.
func (f *filling) transition(txid batch.Txid, now time.Time) *definition.Transition {
	t := f.r.transition(txid, now)
	replaces := t.Replaces
	t.Replaces = func(name string) bool { return replaces(name) && !f.restored[name] }
	return t
}

// markHistories adds the results of the fill to the definition that the switch stores.
func (f *filling) markHistories(ctx context.Context) error {
	head, err := f.env.Host.Store().Load(ctx)
	if err != nil {
		return err
	}
	t := f.transition(f.r.txidAfter(head.Txid), entryTime(f.now, &head))
	t.Marks = f.newMarks(t.Txid, t.Time)
	t.Undone = f.unrepeatable()
	t.Cut = f.cutReaders
	if len(t.Marks)+len(t.Undone)+len(t.Cut)+len(f.restored) > 0 { // batches wait for the encoding
		f.edits.Plan = definition.PlanFor(f.edits.Plan.Sum, f.r.Change.After(t))
	}
	return nil
}

// newMarks returns definition.Transition.Marks for a migration with the given txid and timestamp.
func (f *filling) newMarks(txid batch.Txid, now time.Time) map[string]plan.Mark {
	marks := map[string]plan.Mark{}
	for _, name := range slices.Concat(f.r.Accepted(), f.doubtful) {
		marks[name] = plan.Mark{Kind: plan.Accepted, Txid: txid, Time: now}
	}
	for name, until := range f.partial { // order: the states are independent
		if until.IsZero() {
			until = now
		}
		marks[name] = plan.Mark{Kind: plan.Partial, Txid: txid, Time: until.UTC()}
	}
	return marks
}

// unrepeatable returns definition.Transition.Undone.
func (f *filling) unrepeatable() map[string][]plan.UndoneKind {
	all := map[string][]plan.UndoneKind{}
	for _, name := range f.r.Accepted() {
		all[name] = append(all[name], plan.UndoneAccept)
	}
	for _, name := range slices.Sorted(maps.Keys(f.r.Reshaped)) {
		if f.r.Converts(name) {
			all[name] = append(all[name], plan.UndoneConversion)
		}
	}
	for _, call := range f.Plan.Calls() {
		for _, name := range call.Dependents {
			if f.o.FromInput && slices.Contains(f.r.Fill.Replayed, name) {
				owner := f.r.Roles.Owner(name)
				all[owner] = append(all[owner], plan.UndoneAnswers)
			}
		}
	}
	return all
}
