package query

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
)

// Evidence is a stored row by which CheckReadable decides whether a state is complete. A reader of history has no
// snapshot of each txid, and follows these rows instead.
type Evidence struct {
	State string
	Key   []byte
	// AllowsReads reports whether the state can be read while this row has the given value. value is nil if the row is
	// absent.
	AllowsReads func(ctx context.Context, value []byte) (bool, error)
}

// Evidence returns the rows that determine whether a state is complete. The result is valid only for the snapshot's
// plan.
func (a *Answers) Evidence(snap *pebblestate.Snapshot, state string) (all []Evidence) {
	for _, i := range a.feedersOf(state) {
		all = append(all, a.replicas[i].evidenceFor(state))
	}
	isPresent := func(_ context.Context, value []byte) (bool, error) { return value != nil, nil }
	for _, t := range a.totals()[state] {
		if _, exists := snap.Schema(t.state); exists && t.state != state {
			all = append(all, Evidence{State: t.state, Key: t.key, AllowsReads: isPresent})
		}
	}
	isAbsent := func(_ context.Context, value []byte) (bool, error) { return value == nil, nil }
	if _, exists := snap.Schema(runaway.State); exists && !plan.IsEngineState(state) {
		all = append(all, Evidence{State: runaway.State, Key: runaway.Key(state), AllowsReads: isAbsent})
	}
	if failures, tracked := snap.Schema(plan.RoleFailures.Of(state)); tracked {
		for _, name := range failing.WithUpstream(failures) {
			all = append(all, Evidence{State: name, Key: failing.Key, AllowsReads: isAbsent})
		}
	}
	return all
}

func (r *replicated) evidenceFor(state string) Evidence {
	allowsReads := func(ctx context.Context, value []byte) (bool, error) {
		get := func(context.Context, string, []byte) ([]byte, bool, error) { return value, value != nil, nil }
		columns, loaded, err := replica.Unloaded(ctx, get, r.Received)
		if err != nil || !loaded || r.feedsFrom(columns, state) {
			return false, err
		}
		suspension, err := replica.SuspensionOf(ctx, get, r.Received)
		return suspension == nil, err
	}
	return Evidence{State: plan.RoleLoad.Of(r.State), Key: []byte{}, AllowsReads: allowsReads}
}

// Unchecked returns the tables for which inbox.AwaitsCheck is true. Evidence does not cover that condition. If states
// are given, Unchecked returns only the tables that they depend on.
func (g *ReadGate) Unchecked(
	ctx context.Context, snap *pebblestate.Snapshot, states ...string,
) (all []*plan.Received, _ error) {
	a, err := g.At(snap)
	if err != nil {
		return nil, err
	}
	for _, r := range a.replicas {
		awaits, err := inbox.AwaitsCheck(ctx, snap, r.Received)
		if err != nil {
			return nil, err
		}
		if awaits && (len(states) == 0 || slices.ContainsFunc(states, r.feeds)) {
			all = append(all, r.Received)
		}
	}
	return all, nil
}
