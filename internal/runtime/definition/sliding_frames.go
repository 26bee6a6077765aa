package definition

import (
	"context"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/txstate"
)

// Under semantics versions 4 and 5, values of one large sliding frame could stay behind and enter the next frame that
// the batch computed. The stored rows do not show whether that has happened, so every state that was exposed to it
// causes a warning until it is rebuilt. So does a state that is older than a trimmed ledger, because its history is
// unknown.

var slidingFrames = plan.Correction{Name: "sliding-frames", Since: txstate.Semantics6}

// largeFrame is the number of values at which those versions moved some to a temporary index, which had the fault.
const largeFrame = 128

// withLargeFrames returns the states of the operators that slidingFrames applies to.
func withLargeFrames(p *plan.Plan) (states []string) {
	for _, e := range p.Exchanges {
		if e.Process() == nil {
			continue
		}
		if op, slides := e.NewOperator().(accum.Sliding); slides && op.KeptInFrame() >= largeFrame {
			states = append(states, p.Roles().Owner(e.OwnState().Schema.Name))
		}
	}
	return states
}

func frameCorrections(p *plan.Plan) []plan.Correction {
	if len(withLargeFrames(p)) == 0 {
		return nil
	}
	return []plan.Correction{slidingFrames}
}

// CheckFrames logs the migration that corrects the results which may lack the correction sliding-frames. In the store of
// an earlier release, it first records which those are, because the ledger may be trimmed later. p is a result of PlanOn.
func CheckFrames(ctx context.Context, db Store, p *plan.Plan, log hclog.Logger) error {
	if err := markMixedFrames(ctx, db, p); err != nil {
		return err
	}
	was, err := storedShared(ctx, db)
	if err != nil {
		return err
	}
	return adviseRebuild(ctx, db, p, was.MixedFrames, log.With("corrections", slidingFrames.Name),
		"some results may be wrong until they are rebuilt: releases d8447103 and 7e3183f9 could mix the values of "+
			"sliding frames or count windows that have many rows, and may have computed these")
}

// MixedFramesAfter returns plan.Definition.MixedFrames as a migration leaves it.
func (c *Change) MixedFramesAfter(r *plandiff.Resolution) []string {
	if c.Was.MixedFrames == nil {
		return nil
	}
	return append([]string{}, notRebuilt(c.Was.MixedFrames, r)...)
}

func markMixedFrames(ctx context.Context, db Store, p *plan.Plan) error {
	version, err := newestSemantics(ctx, db)
	if err != nil || !plan.Predates(version, txstate.Semantics7) {
		return err
	}
	if was, err := storedShared(ctx, db); err != nil || was.MixedFrames != nil {
		return err
	}
	found, err := withMixedFrames(ctx, db, withLargeFrames(p))
	if err != nil || len(found) == 0 {
		return err
	}
	stored, known, err := db.Plan(ctx)
	if err != nil || !known {
		return err
	}
	was, err := unmarshal(stored.Definition)
	if err != nil {
		return undecodable(stored.Sum, err)
	}
	was.MixedFrames = found
	return db.SetPlan(ctx, PlanFor(stored.Sum, was))
}

// withMixedFrames returns those of the states that a release with the fault may have computed, and that have not been
// rebuilt since.
func withMixedFrames(ctx context.Context, db Reader, states []string) (found []string, _ error) {
	if len(states) == 0 {
		return nil, nil
	}
	faulty, since, err := lastMixingEntry(ctx, db)
	if err != nil || faulty.Txid == 0 {
		return nil, err
	}
	stored, known, err := db.PlanWith(ctx, faulty.Plan)
	if err != nil {
		return nil, err
	}
	var then plan.Definition
	if known {
		if then, err = unmarshal(stored.Definition); err != nil {
			return nil, undecodable(stored.Sum, err)
		}
	}
	for _, name := range states {
		if old, kept := nameBefore(since, name); kept && (!known || then.State(old) != nil) {
			found = append(found, name)
		}
	}
	return found, nil
}

// lastMixingEntry returns the last batch or migration that may have run with the fault, or the zero value. If that has
// been trimmed, the result has only its txid and perhaps its plan. It also returns the steps of the later migrations.
func lastMixingEntry(ctx context.Context, db Reader) (faulty txstate.Entry, since []plandiff.LedgerStep, _ error) {
	first, last := db.Ledger()
	if last == 0 {
		return faulty, nil, nil
	}
	for e, err := range db.Store().Entries(ctx, first, last) {
		if err != nil {
			return faulty, nil, err
		}
		if plan.Predates(e.Semantics, txstate.Semantics4) {
			continue
		}
		if e.Txid == first && first > 1 {
			faulty.Txid = first - 1
			if !e.Reset {
				faulty.Plan = e.Plan
			}
		}
		isCorrected := !plan.Predates(e.Semantics, slidingFrames.Since)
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
