package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// CheckReadable returns the error that a reader of some states gets instead of their rows, or nil. The snapshot must
// show that this version has computed them and skipped no batch, that the tables beneath them are loaded and not
// suspended, that no row fails, and that their totals have rows. Every way of reading results calls it, on the snapshot
// that it reads.
func (a *Answers) CheckReadable(ctx context.Context, snap *pebblestate.Snapshot, states ...string) error {
	if check := a.gate.options.Check; check != nil {
		for _, name := range states {
			if err := check(ctx, snap, name); err != nil {
				return err
			}
		}
	}
	if err := a.checkVersion(plandiff.AsStored, states); err != nil {
		return err
	}
	if err := a.checkRemovedIncomplete(states); err != nil {
		return err
	}
	if err := runaway.CheckNotSuspended(ctx, snap, a.Outline(), states); err != nil {
		return err
	}
	if err := a.checkSuspended(snap, states); err != nil {
		return err
	}
	if err := a.checkLoaded(ctx, snap, states); err != nil {
		return err
	}
	if snap.Txid() == 0 {
		return cmp.Or(checkFirstLoad(ctx, snap), a.checkTotals(ctx, snap, states))
	}
	for _, name := range states {
		if err := Failure(ctx, snap, name); err != nil {
			return err
		}
	}
	return a.checkTotals(ctx, snap, states)
}

// CheckRowsReadable is like CheckReadable, for a reader of all columns of one state. It also refuses a hidden state,
// and a table with a column that its database no longer delivers.
func (a *Answers) CheckRowsReadable(ctx context.Context, snap *pebblestate.Snapshot, state string) error {
	if a.Hides(state) { // a follower may have found it before it was withdrawn
		return a.unknown(snap, state, nil)
	}
	if err := a.CheckReadable(ctx, snap, state); err != nil {
		return err
	}
	return a.checkLost(ctx, snap, state, allColumnsOf(snap, state))
}

// CheckReadableAs is like CheckRowsReadable, for a reader that decodes rows with the schema own from its own pipeline.
// It also returns an error if the stored rows do not fit that schema.
func (a *Answers) CheckReadableAs(ctx context.Context, snap *pebblestate.Snapshot, own *state.Schema) error {
	if a.fits(snap, own) {
		return a.CheckRowsReadable(ctx, snap, own.Name)
	}
	return a.NotComputed(own.Name)
}

// fits reports whether the store's version has a state in the form that a reader expects.
func (a *Answers) fits(snap *pebblestate.Snapshot, own *state.Schema) bool {
	if a == a.gate.own {
		return true
	}
	isPlanned := a.Definition().State(own.Name) != nil
	if !isPlanned && a.gate.own.Definition().State(own.Name) != nil { // any stored rows are left from a removed view
		return false
	}
	if a.mismatches[own.Name] >= plandiff.AsStored && !plandiff.CanDecode(a.stored, a.Definition(), own.Name) {
		return false
	}
	stored, exists := snap.Schema(own.Name)
	if !exists {
		return true
	}
	order, ok := plandiff.Fit(&stored, own)
	return ok && order == nil
}

// GoTypes returns the types that a state has in the reader's pipeline or, if that lacks the state, in the store.
func (a *Answers) GoTypes(name string) plan.StoredTypes {
	types := a.plan.Types().States[name]
	if types == nil && a.stored != nil {
		return a.stored.Types.States[name]
	}
	return types
}

// Failure returns the error of a view that has a failing row, or nil. It has batch.CodeViewFailed, and wraps a
// *failing.Error.
func Failure(ctx context.Context, snap *pebblestate.Snapshot, name string) error {
	failures, tracked := snap.Schema(plan.RoleFailures.Of(name))
	if !tracked {
		return nil
	}
	failed, ok, err := failing.ReadView(ctx, snap, failures)
	if !ok {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeViewFailed, "view "+name, failed,
		"correct or delete the row, or change the query")
}

// MayFail reports whether Failure can give an error for the named state.
func MayFail(p *plan.Plan, name string) bool {
	return slices.ContainsFunc(p.Exchanges, func(e *plan.Exchange) bool { return e.Name == plan.RoleFailures.Of(name) })
}
