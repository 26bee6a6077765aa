package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/txstate"
)

// era is the range of semantics versions that had a fault.
type era struct{ first, corrected txstate.Semantics }

// lastFaulty is the last batch or migration of an era.
type lastFaulty struct {
	// Entry is zero if there is none. If it has been trimmed, it has only its txid and perhaps its plan.
	txstate.Entry
	// since has the steps of the later migrations.
	since []plandiff.LedgerStep
}

// lastEntry searches the ledger for the last entry that may belong to the era.
func (r era) lastEntry(ctx context.Context, db Reader) (faulty lastFaulty, _ error) {
	first, last := db.Ledger()
	if last == 0 {
		return faulty, nil
	}
	for e, err := range db.Store().Entries(ctx, first, last) {
		if err != nil {
			return faulty, err
		}
		if e.Semantics < r.first {
			continue
		}
		if e.Txid == first && first > 1 {
			faulty.Txid = first - 1
			if !e.Reset {
				faulty.Plan = e.Plan
			}
		}
		isCorrected := e.Semantics >= r.corrected
		switch {
		case isCorrected && faulty.Txid == 0: // versions only rise
			return faulty, nil
		case e.Reset && (isCorrected || e.Build != faulty.Build): // a migration keeps the version of the batch before it
			faulty.since = append(faulty.since, plandiff.DecodeSteps(e.Migrated)...)
		case !isCorrected:
			faulty = lastFaulty{Entry: e}
		}
	}
	return faulty, nil
}

// survivors returns those of the states that existed at the entry, and have not been rebuilt since.
func (e lastFaulty) survivors(s *Store, states []string) (found []string, _ error) {
	if e.Txid == 0 {
		return nil, nil
	}
	then, err := s.DefinitionWith(e.Plan)
	if err != nil {
		return nil, err
	}
	for _, name := range states {
		if old, kept := nameBefore(e.since, name); kept && (then == nil || then.State(old) != nil) {
			found = append(found, name)
		}
	}
	return found, nil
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
