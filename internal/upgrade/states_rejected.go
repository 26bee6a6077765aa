package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// rejection is a row of compute.RejectedState.
type rejection struct {
	source, step string
	kind         plan.RejectKind
	txid         batch.Txid
	isTombstone  bool // its record has a key and no value
}

// rejectedBy returns the detection of a fault that left rejected rows in batches before semantics version 8. shows
// reports whether a row is such a one of an exchange. A row counts only if the ledger still shows its version.
func rejectedBy(shows func(*plan.Exchange, rejection) bool) func(context.Context, *Store) (Finding, error) {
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
			hasRejected, err := s.hasRejection(ctx, func(r rejection) bool { return r.txid <= last.Txid && shows(e, r) })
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

func failedCombine(e *plan.Exchange, r rejection) bool {
	return r.kind == plan.RejectBad && e.Custom != nil && e.Custom.CombinesIn(r.step)
}

func lateLookup(e *plan.Exchange, r rejection) bool {
	asOf := e.OwnState().AsOf
	return r.kind == plan.RejectLate && asOf != nil && asOf.Step != "" && asOf.Step == r.step
}

// hasRejection reports whether the store still has a rejected row that matches.
func (s *Store) hasRejection(ctx context.Context, matches func(rejection) bool) (bool, error) {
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
		r, err := readRejection(row)
		if err != nil {
			return false, fmt.Errorf("a row of %s: %w", compute.RejectedState, err)
		}
		if matches(r) {
			return true, nil
		}
	}
	return false, nil
}

func readRejection(row pebblestate.Row) (rejection, error) {
	source, _, err := value.DecodeKey(row.Key)
	if err != nil {
		return rejection{}, err
	}
	columns := map[string]value.Value{}
	rest := row.Value
	for _, c := range compute.RejectedSchema().Values {
		if columns[c.Name], rest, err = value.DecodeBinary(rest); err != nil {
			return rejection{}, err
		}
	}
	return rejection{
		source:      source.Str(),
		kind:        plan.RejectKind(columns["kind"].Str()),
		step:        columns["step"].Str(),
		txid:        compute.RejectedBy(row.Value),
		isTombstone: columns["value"].IsNull() && !columns["key"].IsNull(),
	}, nil
}
