package migrate

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/fill"
	"github.com/tridentd/tridentd/pebblestate"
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

// copyEdits is what a migration does about copies.
type copyEdits struct {
	write   *plan.Plan     // computes the copies to write; nil if there are none
	written []state.Schema // the schemas of the copies to write, as they are before the migration
	filled  []state.Schema
	dropped []string // the copies to drop, by their names before the migration
}

// copyPlanner decides the copyEdits of a resolution.
type copyPlanner struct {
	plan     *plan.Plan
	was      *plan.Definition
	holds    func(name string) bool // reports whether the store has a state
	r        *plandiff.Resolution
	fills    *fillplan.Plan
	imported bool // the ledger begins with imported rows
}

// edits returns the edits, and adds a step to the resolution for each copy that is written.
func (p *copyPlanner) edits() (e copyEdits, err error) {
	var names []string
	for _, c := range p.copies() {
		name, old := c.Schema.Name, p.r.OldName(c.Schema.Name)
		switch {
		case slices.Contains(p.r.Filled, name):
			if c.Needed != "" {
				continue // it is one of the plan's states
			}
			if p.missesRows(c) {
				e.filled = append(e.filled, c.Schema)
			} else if p.holds(old) {
				e.dropped = append(e.dropped, old)
			}
		case p.stays(c.Owner) && p.isWidened(c) && (p.stays(name) || p.disturbs(c)):
			owner := p.r.Roles.Owner(name)
			return e, needsRebuild(p.plan.Definition, owner, phrase.Of("%s cannot keep its rows: it needs a copy of the rows that it "+
				"has received, whose integers cannot be converted", phrase.State(owner)))
		case !p.stays(c.Owner) || p.stays(name) || !p.disturbs(c):
		case p.was.Producers[old] == nil || p.plan.FillPlanner == nil:
			owner := p.r.Roles.Owner(name)
			return e, needsRebuild(p.plan.Definition, owner, phrase.Of("%s cannot keep its rows: it has no copy of the rows that it "+
				"has received, and the steps that it received them through are not known any more", phrase.State(owner)))
		default:
			names = append(names, old)
			p.r.Steps = append(p.r.Steps, plandiff.Step{
				Action: plandiff.ActionCopy, Kind: plandiff.State, Subject: name, Name: name,
				Means: "the rows that the operator has received are stored, so that they are retracted as they were",
			})
		}
	}
	if len(names) == 0 {
		return e, nil
	}
	if e.write, err = p.plan.FillPlanner.Copies(p.was.Logical, names); err != nil {
		owner := p.r.Roles.Owner(names[0])
		return e, needsRebuild(p.plan.Definition, owner, phrase.Of("the previous pipeline cannot compute the rows that %s has "+
			"received (%v), so it cannot keep them unless you register the functions that it called", phrase.State(owner), err))
	}
	for _, s := range p.was.States {
		if slices.Contains(names, s.Schema.Name) {
			e.written = append(e.written, s.Schema)
		}
	}
	return e, nil
}

// copies returns the input copies of the plan's operators. A pipeline in Go needs every copy but lists none, so for it
// the result is the copies that the previous pipeline did not store.
func (p *copyPlanner) copies() []plan.Copy {
	if len(p.plan.Copies) > 0 {
		return p.plan.Copies
	}
	var all []plan.Copy
	for _, s := range definition.Of(p.plan).States {
		if name := s.Schema.Name; p.was.Producers[p.r.OldName(name)] != nil {
			all = append(all, plan.Copy{Schema: s.Schema, Owner: p.r.Roles.Owner(name), Needed: "it is in Go"})
		}
	}
	return all
}

// missesRows reports whether a filled operator has received other rows than its producers will have.
func (p *copyPlanner) missesRows(c plan.Copy) bool {
	isNotReplayed := func(name string) bool { return p.fills.Way(name) != fillplan.FromReplay }
	if p.fills.Way(c.Schema.Name) == fillplan.Empty {
		return slices.Contains(p.fills.Emptied, c.Schema.Name)
	}
	return !isNotReplayed(c.Schema.Name) && (p.imported || slices.ContainsFunc(c.Producers, isNotReplayed))
}

// isWidened reports whether the rows in a copy would get other bytes, or the identities that their producers give them.
func (p *copyPlanner) isWidened(c plan.Copy) bool {
	return p.r.Widens(c.Owner) || slices.ContainsFunc(c.Producers, p.r.Widens)
}

// stays reports whether a state has its stored rows after the migration.
func (p *copyPlanner) stays(name string) bool {
	return p.holds(p.r.OldName(name)) && !slices.Contains(p.r.Filled, name)
}

// disturbs reports whether an operator that keeps its rows could not recompute its retractions after the migration.
func (p *copyPlanner) disturbs(c plan.Copy) bool {
	owner := p.r.Roles.Owner(c.Schema.Name)
	ofOwner := func(name string) bool { return p.r.Roles.Owner(name) == owner }
	accepted := func(s plandiff.Step) bool {
		return s.Action == plandiff.ActionAccept && !s.Difference.KeepsRetractions &&
			(ofOwner(s.Name) || slices.ContainsFunc(s.Difference.States, ofOwner))
	}
	before := map[string]bool{} // its producers, by their old names
	for _, name := range c.Producers {
		before[p.r.OldName(name)] = true
		if !p.stays(name) || p.r.Converts(name) || p.r.ReplacesColumns(name) {
			return true
		}
	}
	return c.Needed != "" || slices.ContainsFunc(p.r.Steps, accepted) ||
		!slices.Equal(slices.Sorted(maps.Keys(before)), p.was.Producers[p.r.OldName(c.Schema.Name)])
}

// beginsWithImport reports whether the first entry of a store's ledger has imported rows.
func beginsWithImport(ctx context.Context, db *pebblestate.DB) (bool, error) {
	for e, err := range db.Store().Entries(ctx, 1, 1) {
		return err == nil && e.Imported != "" && len(e.States) > 0, err
	}
	return false, nil
}

// addCopies adds the step that computes the copies to write, from the rows that the store has before the migration.
func (f *filling) addCopies(ctx context.Context) error {
	write := f.r.copies.write
	if write == nil {
		return nil
	}
	write.Name = f.Plan.Name
	for _, s := range write.Sources {
		s.OnBad = plan.Skip // a row on which a step fails has never reached the operator
	}
	operators, err := f.addOperators(ctx, write, func(name string) fill.Input { return fill.Input{Store: f.env.Host, State: name} })
	if err != nil {
		return err
	}
	e := &f.edits
	for _, s := range f.r.copies.written {
		old := s.Name
		s.Name = e.newName(old)
		if i := slices.IndexFunc(e.Schemas, func(o state.Schema) bool { return o.Name == s.Name }); i >= 0 {
			s = e.Schemas[i]
		}
		e.Staged = append(e.Staged, fill.StagedState{Store: operators.Store(), Name: old, Schema: s})
	}
	return nil
}
