package upgrade

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// initialSteps concern pipelines in YAML under semantics version 1. The releases up to 2442aadc kept a store at that
// version for as long as either step had a finding, so a store with a later version has neither.
var initialSteps = []step{
	initialStep("number-keys", "kept equal numbers such as 2 and 2.0 apart in untyped keys and in distinct", splitNumbers),
	initialStep("retractions", "counted each update of an upstream aggregate as a new row", changedForm(countedUpdates)),
}

// initialStep returns a step for the stores of version 1. It leaves out the states that a migration has corrected since
// the last batch. Their rows cannot always show that: those of a distinct hold only hashes.
func initialStep(name, cause string, find func(context.Context, *Store) (Finding, error)) step {
	examine := func(ctx context.Context, s *Store) (Finding, error) {
		if s.Semantics != txstate.SemanticsInitial {
			return Finding{}, nil
		}
		found, err := find(ctx, s)
		if err != nil || len(s.Head.Recorded) > 0 { // that batch would have a later version if all were corrected
			return found, err
		}
		migrated, err := s.finalMigrations(ctx)
		found.States = slices.DeleteFunc(found.States, func(state string) bool {
			return slices.Contains(migrated, plandiff.LedgerStep{Action: plandiff.ActionCorrect, Correction: name, Name: state})
		})
		return found, err
	}
	return step{name: name, version: txstate.Semantics10, cause: cause, examine: examine}
}

// countedUpdates reports whether an aggregate without windows now takes retractions.
func countedUpdates(was, is *plan.Definition, name string) bool {
	return isPlainAggregate(was, name) && was.Companion(name, plan.RoleGroups) == nil && is.Companion(name, plan.RoleGroups) != nil
}

// splitNumbers finds the states that have stored a number in a form that would now be another key, or another hash.
func splitNumbers(ctx context.Context, s *Store) (found Finding, _ error) {
	snap, err := s.DB.Snapshot()
	if err != nil {
		return found, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	is := s.planned()
	untyped := map[string]plan.Untyped{}
	for _, e := range s.Plan.Exchanges {
		if own := e.OwnState(); own != nil && !own.Untyped.IsZero() {
			untyped[is.Roles.Owner(own.Schema.Name)] = own.Untyped
		}
	}
	for _, stored := range s.Definition.States {
		name := stored.Schema.Name
		owner := s.Definition.Roles.Owner(name)
		if slices.Contains(found.States, owner) || !hasOperatorKeys(s.Definition, name) {
			continue
		}
		isSplit, err := hasSplitNumber(ctx, snap, stored.Schema, untyped[owner])
		if err != nil {
			return found, err
		}
		if isSplit {
			found.States = append(found.States, owner)
		}
	}
	if len(found.States) == 0 {
		return found, nil
	}
	// A lookup or a join that missed has left no trace, but the input is now known to have such numbers.
	for _, now := range is.States {
		owner := is.Roles.Owner(now.Schema.Name)
		if untyped[owner].FollowsMatching && s.Definition.State(owner) != nil && !slices.Contains(found.States, owner) {
			found.States = append(found.States, owner)
		}
	}
	return found, nil
}

// hasOperatorKeys reports whether the keys of a state are those of its operator, in the encoding of its key columns.
func hasOperatorKeys(d *plan.Definition, name string) bool {
	is := func(role plan.Role) bool { return d.Roles.Is(name, role) }
	return !d.Roles.IsCompanion(name) || slices.ContainsFunc([]plan.Role{plan.RoleOpen, plan.RoleTTL, plan.RoleGroups, plan.RoleHistory}, is)
}

// hasSplitNumber reports whether a state has a key that would now be encoded differently. If the state hashes untyped
// values, any of its rows may have such a hash.
func hasSplitNumber(ctx context.Context, snap *pebblestate.Snapshot, schema state.Schema, untyped plan.Untyped) (bool, error) {
	if !untyped.Hashes && len(untyped.Keys) == 0 {
		return false, nil
	}
	if err := checkLocal(snap, schema.Name); err != nil {
		return false, err
	}
	var merged []byte
	for row, err := range snap.Scan(ctx, schema.Name, nil, nil) {
		if err != nil || untyped.Hashes {
			return err == nil, err
		}
		key := row.Key
		for i := 0; i < len(schema.Key) && len(key) > 0; i++ {
			v, rest, err := value.DecodeKey(key)
			if err != nil {
				return false, err
			}
			merged = value.AppendUntypedKey(merged[:0], v)
			if slices.Contains(untyped.Keys, schema.Key[i].Name) && !bytes.Equal(key[:len(key)-len(rest)], merged) {
				return true, nil
			}
			key = rest
		}
	}
	return false, nil
}
