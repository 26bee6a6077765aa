package definition

import (
	"context"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/txstate"
)

// fault is a defect of earlier releases whose effect the stored rows do not show. Every state that was exposed to it
// causes a warning until it is rebuilt. So does a state that is older than a trimmed ledger, because its history is
// unknown.
type fault struct {
	correction plan.Correction
	first      txstate.Semantics                // the first version that had it
	exposed    func(*plan.Plan) []string        // returns the states of the operators that it applies to
	marked     func(*plan.Definition) *[]string // returns the field that records the states to be rebuilt
	converts   bool                             // a user's function can repair the values
	warning    string
	// inHistory, unless it is nil, returns further states, which only the ledger shows to be exposed.
	inHistory func(*Facts, *plan.Plan) ([]string, error)
}

var faults = []fault{slidingFrames, largeJoinKeys, jsonMethods, tombstoneOrder}

// faultCorrections returns the corrections of the faults that apply to p, unless they are newer than the version.
func faultCorrections(p *plan.Plan, version txstate.Semantics) (all []plan.Correction) {
	for _, f := range faults {
		if !plan.Predates(version, f.first) && len(f.exposed(p)) > 0 {
			all = append(all, f.correction)
		}
	}
	return all
}

// CheckFaults logs the migrations that correct the results which earlier releases may have computed wrongly. In the store
// of such a release, it first records which those are, because the ledger may be trimmed later. p is a result of PlanOn.
func CheckFaults(ctx context.Context, db Store, p *plan.Plan, log hclog.Logger) error {
	facts, err := Read(ctx, db)
	if err != nil {
		return err
	}
	for _, f := range faults {
		states, err := f.statesToRebuild(facts, db, p)
		if err != nil {
			return err
		}
		text := "some results may be wrong until they are rebuilt: " + f.warning
		if err := facts.adviseRebuild(p, states, log.With("corrections", f.correction.Name), text); err != nil {
			return err
		}
	}
	return nil
}

// keepFaults records in a migration's new definition which states still need a rebuild.
func (c *Change) keepFaults(is *plan.Definition, r *plandiff.Resolution) {
	for _, f := range faults {
		if states := *f.marked(&c.Was); states != nil {
			left := append([]string{}, notRebuilt(states, r)...)
			*f.marked(is) = slices.DeleteFunc(left, func(name string) bool { return f.converts && r.Converts(name) })
		}
	}
}

// statesToRebuild returns the states that may have the fault. It records them in db, unless an earlier run has.
func (f fault) statesToRebuild(facts *Facts, db Store, p *plan.Plan) ([]string, error) {
	marked := *f.marked(facts.shared())
	version, err := facts.semantics()
	if err != nil || marked != nil || facts.stored == nil || !plan.Predates(version, max(txstate.Semantics7, f.correction.Since)) {
		return marked, err
	}
	exposed := f.exposed(p)
	if f.inHistory != nil {
		more, err := f.inHistory(facts, p)
		if err != nil {
			return nil, err
		}
		exposed = slices.Compact(slices.Sorted(slices.Values(slices.Concat(exposed, more))))
	}
	found, err := f.affected(facts, exposed)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return found, amend(facts.ctx, db, func(d *plan.Definition) { *f.marked(d) = found })
}

// affected returns those of the states that a release with the fault may have computed, and that have not been
// rebuilt since.
func (f fault) affected(facts *Facts, states []string) (found []string, _ error) {
	if len(states) == 0 {
		return nil, nil
	}
	faulty, since, err := f.lastEntry(facts.ctx, facts.db)
	if err != nil || faulty.Txid == 0 {
		return nil, err
	}
	then, err := facts.definitionWith(faulty.Plan)
	if err != nil {
		return nil, err
	}
	for _, name := range states {
		if old, kept := nameBefore(since, name); kept && (then == nil || then.State(old) != nil) {
			found = append(found, name)
		}
	}
	return found, nil
}

// lastEntry returns the last batch or migration that may have run with the fault, or the zero value. If that has
// been trimmed, the result has only its txid and perhaps its plan. It also returns the steps of the later migrations.
func (f fault) lastEntry(ctx context.Context, db Reader) (faulty txstate.Entry, since []plandiff.LedgerStep, _ error) {
	first, last := db.Ledger()
	if last == 0 {
		return faulty, nil, nil
	}
	for e, err := range db.Store().Entries(ctx, first, last) {
		if err != nil {
			return faulty, nil, err
		}
		if plan.Predates(e.Semantics, f.first) {
			continue
		}
		if e.Txid == first && first > 1 {
			faulty.Txid = first - 1
			if !e.Reset {
				faulty.Plan = e.Plan
			}
		}
		isCorrected := !plan.Predates(e.Semantics, f.correction.Since)
		switch {
		case isCorrected && faulty.Txid == 0: // versions only rise
			return faulty, nil, nil
		case e.Reset && (isCorrected || e.Build != faulty.Build): // a migration keeps the version of the batch before it
			since = append(since, plandiff.DecodeSteps(e.Migrated)...)
		case !isCorrected:
			faulty = e
			since = nil
		}
	}
	return faulty, since, nil
}

// nameBefore returns the name that a state had before the steps of some migrations, and whether they have kept its rows.
func nameBefore(steps []plandiff.LedgerStep, name string) (_ string, kept bool) {
	for _, s := range slices.Backward(steps) {
		if s.Name != name {
			continue
		}
		switch s.Action {
		case plandiff.ActionRename:
			name = s.Old
		case plandiff.ActionRebuild, plandiff.ActionBackfill, plandiff.ActionDrop:
			return "", false
		}
	}
	return name, true
}
