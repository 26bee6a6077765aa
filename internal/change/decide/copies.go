package decide

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// An operator without a copy of its input (plan.Copy) must have received every current row of its producers through its
// current steps. A migration that would break this rule gives the operator a copy:
//
//   - If the operator keeps its rows while its steps or the rows of its producers change, the copy is first computed from
//     the stored results of the producers, with the previous plan.
//   - If it is filled from the recorded batches while a producer is not, it takes the copy from the fill.
//   - If it starts empty, so does its copy.
//
// Any other operator that is filled loses its copy.

// CopyEdits is what a migration does about copies.
type CopyEdits struct {
	Write   *plan.Plan     // computes the copies to write; nil if there are none
	Written []state.Schema // the schemas of the copies to write, as they are before the migration
	Filled  []state.Schema
	Dropped []string // the copies to drop, by their names before the migration
}

// copyPlanner decides the CopyEdits of a decision.
type copyPlanner struct {
	*Decision
	holds    func(name string) bool // reports whether the store has a state
	imported bool                   // the ledger begins with imported rows
}

// edits returns the edits, and adds a step to the resolution for each copy that is written.
func (p copyPlanner) edits() (e CopyEdits, refusal *batch.Error) {
	var names []string
	for _, c := range p.copies() {
		name, old := c.Schema.Name, p.OldName(c.Schema.Name)
		switch {
		case p.Fills(name):
			if c.Needed != "" {
				continue // it is one of the plan's states
			}
			if p.missesRows(c) {
				e.Filled = append(e.Filled, c.Schema)
			} else if p.holds(old) {
				e.Dropped = append(e.Dropped, old)
			}
		case p.keepsRows(c.Owner) && p.isWidened(c) && (p.keepsRows(name) || p.disturbs(c)):
			owner := p.Roles.Owner(name)
			return e, p.needsRebuild(owner, phrase.Of("%s cannot keep its rows: it needs a copy of the rows that it "+
				"has received, whose integers cannot be converted", phrase.State(owner)))
		case !p.keepsRows(c.Owner) || p.keepsRows(name) || !p.disturbs(c):
		case p.Change.Was.Producers[old] == nil || p.Change.Plan.FillPlanner == nil:
			owner := p.Roles.Owner(name)
			return e, p.needsRebuild(owner, phrase.Of("%s cannot keep its rows: it has no copy of the rows that it "+
				"has received, and the steps that it received them through are not known any more", phrase.State(owner)))
		default:
			names = append(names, old)
			p.Steps = append(p.Steps, plandiff.Step{
				Action: plandiff.ActionCopy, Kind: plandiff.State, Subject: name, Name: name,
				Means: "the rows that the operator has received are stored, so that they are retracted as they were",
			})
		}
	}
	if len(names) == 0 {
		return e, nil
	}
	var err error
	if e.Write, err = p.Change.Plan.FillPlanner.Copies(p.Change.Was.Logical, names); err != nil {
		owner := p.Roles.Owner(names[0])
		return e, p.needsRebuild(owner, phrase.Of("the previous pipeline cannot compute the rows that %s has "+
			"received (%v), so it cannot keep them unless you register the functions that it called", phrase.State(owner), err))
	}
	for _, s := range p.Change.Was.States {
		if slices.Contains(names, s.Schema.Name) {
			e.Written = append(e.Written, s.Schema)
		}
	}
	return e, nil
}

// copies returns the input copies of the plan's operators. A pipeline in Go needs every copy but lists none, so for it
// the result is the copies that the previous pipeline did not store.
func (p copyPlanner) copies() []plan.Copy {
	if len(p.Change.Plan.Copies) > 0 {
		return p.Change.Plan.Copies
	}
	var all []plan.Copy
	for _, s := range definition.Of(p.Change.Plan).States {
		if name := s.Schema.Name; p.Change.Was.Producers[p.OldName(name)] != nil {
			all = append(all, plan.Copy{Schema: s.Schema, Owner: p.Roles.Owner(name), Needed: "it is in Go"})
		}
	}
	return all
}

// missesRows reports whether a filled operator has received other rows than its producers will have.
func (p copyPlanner) missesRows(c plan.Copy) bool {
	isNotReplayed := func(name string) bool { return p.Fill.Way(name) != fillplan.FromReplay }
	if p.Fill.Way(c.Schema.Name) == fillplan.Empty {
		return slices.Contains(p.Fill.Emptied, c.Schema.Name)
	}
	return !isNotReplayed(c.Schema.Name) && (p.imported || slices.ContainsFunc(c.Producers, isNotReplayed))
}

// isWidened reports whether the rows in a copy would get other bytes, or the identities that their producers give them.
func (p copyPlanner) isWidened(c plan.Copy) bool {
	return p.Widens(c.Owner) || slices.ContainsFunc(c.Producers, p.Widens)
}

// keepsRows reports whether a state has its stored rows after the migration.
func (p copyPlanner) keepsRows(name string) bool {
	return p.holds(p.OldName(name)) && !p.Fills(name)
}

// disturbs reports whether an operator that keeps its rows could not recompute its retractions after the migration.
func (p copyPlanner) disturbs(c plan.Copy) bool {
	owner := p.Roles.Owner(c.Schema.Name)
	ofOwner := func(name string) bool { return p.Roles.Owner(name) == owner }
	accepted := func(s plandiff.Step) bool {
		return s.Action == plandiff.ActionAccept && !s.Difference.KeepsRetractions &&
			(ofOwner(s.Name) || slices.ContainsFunc(s.Difference.States, ofOwner))
	}
	before := map[string]bool{} // its producers, by their old names
	for _, name := range c.Producers {
		before[p.OldName(name)] = true
		if !p.keepsRows(name) || p.Converts(name) || p.ReplacesColumns(name) {
			return true
		}
	}
	return c.Needed != "" || slices.ContainsFunc(p.Steps, accepted) ||
		!slices.Equal(slices.Sorted(maps.Keys(before)), p.Change.Was.Producers[p.OldName(c.Schema.Name)])
}
