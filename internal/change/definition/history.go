package definition

import (
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/txstate"
)

// Transition is what a start or a migration does to a store.
type Transition struct {
	// Resolution is empty for a start, which renames, drops and fills nothing.
	*plandiff.Resolution
	// Sources has the new names of the renamed sources.
	Sources map[string]string
	// Txid is the last one of the store afterwards, and Time is when that has committed.
	Txid batch.Txid
	Time time.Time
	// Beneath says that it is an upgrade beneath a recorded batch, and so has no txid of its own.
	Beneath bool
	// Applies says that the store has the pipeline's declared migration afterwards.
	Applies bool
	// Incomplete is the result of Change.IncompleteViews.
	Incomplete []string
	// Sinks has the histories of the sinks afterwards.
	Sinks map[string]plan.SinkHistory
	// Replaces reports whether the earlier rows of a state are replaced. It may be nil.
	Replaces func(name string) bool

	// The remaining fields are results of a fill. They name states by their owners.

	// Marks has the marks that the transition adds to those of the kept rows.
	Marks map[string]plan.Mark
	// Undone lists the changes that the transition makes and that a later rebuild would undo.
	Undone map[string][]plan.UndoneKind
	// Cut names the kept states whose closed windows can no longer be read in place of their input.
	Cut []string
}

// OfKeptRows returns the elements for the states whose rows survive a transition, under their new names.
func OfKeptRows[T any](t *Transition, byState map[string]T) map[string]T {
	kept := map[string]T{}
	add := func(name, old string) {
		element, exists := byState[old]
		if exists && t.OldName(name) == old && (t.Replaces == nil || !t.Replaces(name)) {
			kept[name] = element
		}
	}
	for old := range byState { // order: the states are independent
		add(t.NewName(old), old)
	}
	for name, old := range t.Duplicates { // order: the states are independent
		add(name, old)
	}
	return kept
}

// After returns the definition that the store has after a transition: that of the new pipeline, with the next
// plan.History.
func (c *Change) After(t *Transition) plan.Definition {
	was := &c.Was.History
	d := c.Is
	d.Script = c.Plan.Script()
	d.Roles = c.rolesAfter(t.Stays).With(t.RenamedRoles())
	d.Types = t.Types
	d.Holders = HoldersOf(c.Plan, &c.Is)
	d.History = plan.History{
		Upgraded:        txstate.CurrentSemantics,
		UpgradedAt:      was.UpgradedAt,
		Migrations:      was.Migrations,
		Revision:        was.Revision.Advance(c.Plan.Revision),
		RemovedViews:    c.RemovedViews(t.Stays),
		Retired:         c.retired(t.Stays, t.Sources, t.Txid),
		RemovedSettings: c.removedSettings(t),
		RemovedTables:   c.removedTables(),
		IncompleteViews: t.Incomplete,
		Marks:           OfKeptRows(t, was.Marks),
		Unrepeatable:    OfKeptRows(t, was.Unrepeatable),
		Deletions:       c.Deletions(t.Resolution),
		WindowsSince:    c.windowsSince(&c.Is, t.Resolution, t.Time.UTC().Truncate(time.Millisecond)),
		SinkHistories:   t.Sinks,
	}
	if t.Beneath {
		d.UpgradedAt = t.Txid
	}
	if t.Applies {
		d.Migrations = c.applied()
	}
	t.addResults(&d.History)
	d.PassMarks()
	return d
}

// removedSettings returns plan.History.RemovedSettings after a transition.
func (c *Change) removedSettings(t *Transition) map[string]plan.OperatorSettings {
	all := map[string]plan.OperatorSettings{}
	maps.Copy(all, c.Was.RemovedSettings)
	for _, s := range c.Was.States {
		if s.Settings != nil {
			all[s.Schema.Name] = s.Settings
		}
	}
	all = OfKeptRows(t, all)
	maps.DeleteFunc(all, func(name string, _ plan.OperatorSettings) bool { return c.Is.State(name) != nil })
	return all
}

// removedTables returns plan.History.RemovedTables after the change.
func (c *Change) removedTables() []string {
	if !c.Plan.InSQL {
		return nil
	}
	names := slices.Clone(c.Was.RemovedTables)
	for _, table := range c.Was.Sources {
		if !upgrade.KeepsEmptyTexts(table) {
			names = append(names, table.Name)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return sourceIn(&c.Is, name).Name != "" })
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// addResults adds the results of a fill to a history.
func (t *Transition) addResults(h *plan.History) {
	for name, mark := range t.Marks { // order: the states are independent
		if mark.Kind != plan.Partial {
			mark = h.Marks[name].Merge(mark)
		}
		h.Marks[name] = mark
	}
	for name, kinds := range t.Undone { // order: the states are independent
		for _, kind := range kinds {
			others := slices.DeleteFunc(slices.Clone(h.Unrepeatable[name]), func(u plan.Undone) bool { return u.Kind == kind })
			h.Unrepeatable[name] = append(others, plan.Undone{Kind: kind, Txid: t.Txid})
		}
	}
	for _, name := range t.Cut {
		delete(h.WindowsSince, name)
	}
}

// applied returns the migrations that the store has applied, plus the one that the pipeline declares.
func (c *Change) applied() map[string]string {
	applied := map[string]string{}
	maps.Copy(applied, c.Was.Migrations)
	if m := c.Plan.Migration; m != nil {
		applied[m.Name] = storedDecisions(m)
	}
	return applied
}

// rolesAfter returns the identities that the store records after the change: those of the pipeline's states, and those of
// the removed states for which stays is true.
func (c *Change) rolesAfter(stays func(name string) bool) plan.Roles {
	all := plan.Roles{}
	for _, s := range c.Stored {
		if stays(s.Name) && !plan.IsEngineState(s.Name) {
			all[s.Name] = c.Was.Roles[s.Name]
		}
	}
	for i := range c.Is.States {
		name := c.Is.States[i].Schema.Name
		all[name] = c.Is.Roles[name]
	}
	return all
}
