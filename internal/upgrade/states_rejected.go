package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// rejectedBy returns the detection of a fault that left rejected rows in batches before semantics version 8. shows
// reports whether a row is such a one of an exchange. A row counts only if the ledger still shows its version.
func rejectedBy(shows func(*plan.Exchange, *compute.Rejection) bool) func(context.Context, *Store) (Finding, error) {
	faulty := era{txstate.SemanticsInitial, txstate.Semantics8}
	return func(ctx context.Context, s *Store) (found Finding, _ error) {
		exposed := slices.DeleteFunc(slices.Clone(s.Plan.Exchanges), func(e *plan.Exchange) bool {
			return e.OwnState() == nil || e.Custom == nil && e.OwnState().AsOf == nil
		})
		if len(exposed) == 0 {
			return found, nil
		}
		last, err := faulty.lastEntry(ctx, s.DB)
		if err != nil || last.Semantics == 0 {
			return found, err
		}
		var states []string
		for _, e := range exposed {
			hasRejected, err := s.hasRejection(ctx, func(r *compute.Rejection) bool { return r.Txid() <= last.Txid && shows(e, r) })
			if err != nil {
				return found, err
			}
			if hasRejected {
				states = append(states, s.Plan.Roles().Owner(e.OwnState().Schema.Name))
			}
		}
		found.States, err = last.survivors(s, states)
		return found, err
	}
}

func failedCombine(e *plan.Exchange, r *compute.Rejection) bool {
	return r.Kind() == plan.RejectBad && e.Custom != nil && e.Custom.CombinesIn(r.Step())
}

func lateLookup(e *plan.Exchange, r *compute.Rejection) bool {
	asOf := e.OwnState().AsOf
	return r.Kind() == plan.RejectLate && asOf != nil && asOf.Step != "" && asOf.Step == r.Step()
}

// hasRejection reports whether the store still has a rejected row that matches.
func (s *Store) hasRejection(ctx context.Context, matches func(*compute.Rejection) bool) (bool, error) {
	snap, err := s.DB.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if err := checkLocal(snap, compute.RejectedState); err != nil {
		return false, err
	}
	for row, err := range snap.Scan(ctx, compute.RejectedState, nil, nil) {
		if err != nil {
			return false, err
		}
		r, err := compute.DecodeRejection(row)
		if err != nil {
			return false, err
		}
		if matches(r) {
			return true, nil
		}
	}
	return false, nil
}
