package upgrade

import (
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// examineQueries applies the steps of package queries that are newer than a version.
func examineQueries(ctx context.Context, s *Store, applied txstate.Semantics) (findings []Finding, _ error) {
	if s.Plan.FindFaults == nil {
		return nil, nil
	}
	mayHaveFailed := func(query string, ofStream bool) (bool, error) { return s.mayHaveFailed(ctx, query, ofStream) }
	faults, err := s.Plan.FindFaults(s.Plan, plan.StoredQueries{Definition: s.Definition, Upgraded: applied, MayHaveFailed: mayHaveFailed})
	if err != nil {
		return nil, err
	}
	for _, f := range faults {
		found := Finding{Step: f.Step, Cause: f.Cause, Queries: f.Queries, Incomplete: f.Incomplete}
		if f.Recases != nil {
			if found.KeepsCase, err = s.operatorsWithout(ctx, f.Recases); err != nil {
				return nil, err
			}
		}
		findings = append(findings, found)
	}
	return findings, nil
}

// operatorsWithout names the stored operators that the pipeline replaces, and whose keys lack some characters.
func (s *Store) operatorsWithout(ctx context.Context, changes func(rune) bool) (owners []string, _ error) {
	snap, err := s.DB.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	hasCharacter := func(key []byte) bool {
		if state.IsIndexKey(key) {
			key = key[indexPartAt+1:]
		}
		for len(key) > 0 {
			v, rest, err := value.ViewKey(key)
			if err != nil || strings.ContainsFunc(v.String(), changes) {
				return err == nil
			}
			key = rest
		}
		return false
	}
	var others []string
	for _, stored := range s.Schemas {
		owner := s.Definition.Roles.Owner(stored.Name)
		if !s.Definition.Roles.IsOperator(owner) || s.Plan.Definition.State(owner) != nil {
			continue
		}
		isFound, err := anyKey(ctx, snap, stored.Name, hasCharacter)
		if err != nil {
			return nil, err
		}
		owners = append(owners, owner)
		if isFound {
			others = append(others, owner)
		}
	}
	return slices.DeleteFunc(owners, func(name string) bool { return slices.Contains(others, name) }), nil
}

// mayHaveFailed reports whether a query has a failing row, or may have skipped one.
func (s *Store) mayHaveFailed(ctx context.Context, query string, ofStream bool) (bool, error) {
	if fails, err := s.hasFailingRows(ctx, query); fails || err != nil {
		return fails, err
	}
	skips := slices.ContainsFunc(s.Definition.Sources, skipsBadRecords)
	first, last := s.DB.Ledger()
	if first > 1 && (skips || !ofStream) { // the policy may have been another, and stored tables can settle that
		return true, nil
	}
	if last == 0 {
		return false, nil
	}
	for e, err := range s.DB.Store().Entries(ctx, first, last) {
		if err != nil {
			return false, err
		}
		if e.Counts.Rejected > 0 || e.Reset && skips { // the entry of a fill does not count the rows that it has skipped
			return true, nil
		}
	}
	return false, nil
}

func skipsBadRecords(source plan.Part) bool {
	policy := source.Setting("on_bad_record")
	return policy == plan.Skip.String() || policy == plan.DeadLetter.String()
}

// hasFailingRows reports whether the failure states of a view or a sink have rows. It assumes so if they are on the slots
// of a cluster.
func (s *Store) hasFailingRows(ctx context.Context, query string) (bool, error) {
	var states []string
	if sink := s.Definition.Sink(query); sink != nil {
		states = failing.OfSink(s.Definition, *sink)
	} else if own := s.Definition.State(plan.RoleFailures.Of(query)); own != nil {
		states = failing.WithUpstream(own.Schema)
	}
	if len(states) == 0 {
		return false, nil
	}
	snap, err := s.DB.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if snap.Placement().Seeded {
		return true, nil
	}
	for _, name := range states {
		if _, fails, err := failing.Read(ctx, snap, name); fails || err != nil {
			return fails, err
		}
	}
	return false, nil
}
