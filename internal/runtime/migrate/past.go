package migrate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
)

// surveyPatience bounds the wait for a source's offsets before a migration.
const surveyPatience = 10 * time.Second

// past returns what a fill of the given states from the input cannot reproduce. It covers the states that they read.
// reread is as in replay.GapQuery.
func (r *resolution) past(ctx context.Context, db *pebblestate.DB, states []string, reread bool) (past plan.Past, err error) {
	c := r.change
	if len(states) == 0 || !c.HasCommitted {
		return past, nil
	}
	past.Gone, err = replay.FindGaps(ctx, c.Plan, replay.Options{Store: db}, replay.GapQuery{
		Sources: c.Plan.SourcesFor(&c.Is, states), Renamed: r.newSourceNames(), Reread: reread, Patience: surveyPatience,
		Unlisted: !r.decisions.FromInput,
	})
	if err != nil {
		return past, err
	}
	past.Undone, err = r.undone(ctx, db, states)
	return past, err
}

// newSourceNames is the inverse of oldSourceNames.
func (r *resolution) newSourceNames() map[string]string {
	names := map[string]string{}
	for name, old := range r.oldSourceNames() { // order: the names are independent
		names[old] = name
	}
	return names
}

// newStateNames returns the new name of each renamed state, by its old one.
func (r *resolution) newStateNames() map[string]string {
	names := map[string]string{}
	for _, s := range r.Steps {
		if s.Action == plandiff.ActionRename {
			names[s.Old] = s.Name
		}
	}
	return names
}

// replacedOperators names the stored operators whose place a new one takes in an edited query in SQL.
func (r *resolution) replacedOperators(name string) (replaced []string) {
	c := r.change
	for _, s := range c.Is.Successors {
		if !slices.Contains(s.States, name) || c.Was.State(r.OldName(name)) != nil {
			continue
		}
		replaced = append(replaced, s.OldStates...)
		if view := c.Was.State(s.OldQuery); view != nil && s.OldStates == nil {
			stays := func(operator string) bool { return c.Is.State(operator) != nil }
			replaced = append(replaced, slices.DeleteFunc(slices.Clone(view.Joins), stays)...)
		}
	}
	return replaced
}

// undone returns plan.Past.Undone for the given states and those that they read. For deletions, see lostDeletions.
func (r *resolution) undone(ctx context.Context, db *pebblestate.DB, states []string) (map[string][]plan.Undone, error) {
	all := map[string][]plan.Undone{}
	first, _ := db.Ledger()
	for _, name := range slices.Sorted(maps.Keys(r.change.Is.Lineage(states))) {
		old := r.OldName(name)
		list := slices.Clone(r.change.Was.Unrepeatable[old])
		for _, replaced := range r.replacedOperators(name) {
			list = append(list, r.change.Was.Unrepeatable[replaced]...)
		}
		if first > 1 && old != "" {
			_, imported, err := db.Static(ctx, compute.ImportTable(old))
			if err != nil {
				return nil, err
			}
			if imported {
				list = append(list, plan.Undone{Kind: plan.UndoneImport})
			}
		}
		if list != nil {
			all[name] = list
		}
	}
	return all, nil
}
