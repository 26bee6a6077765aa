package replay

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// focus restricts a run to some states and to what they are computed from. Such a run can go through the batches of
// other versions of the pipeline, and through the migrations between them, if the Edits have left those states alone.
// It does not rely on that judgement: each batch must write to them what its ledger entry has recorded.
type focus struct {
	*Edits
	owners map[string]bool
}

func (x *Edits) focusOn(states ...string) *focus {
	return &focus{Edits: x, owners: x.lineage(states...)}
}

// has reports whether the run computes a state.
func (f *focus) has(state string) bool { return f.owners[f.is.Roles.Owner(state)] }

// hasImport reports whether a static table holds the imported rows of a state that the run computes.
func (f *focus) hasImport(table string) bool {
	return slices.ContainsFunc(f.is.States, func(s plan.StateDefinition) bool {
		return f.has(s.Schema.Name) && compute.ImportTable(s.Schema.Name) == table
	})
}

// compares reports whether the writes to a state must match the ledger. Those of an operator can depend on its readers.
func (f *focus) compares(state string) bool {
	return f.has(state) && f.isReadable(f.is.Roles.Owner(state))
}

// Rebuild brings the copy of the store in o.Dir up to txid o.To. If o.Base is not set, it begins with an empty store.
// If the pipeline has changed on the way, only the given states are valid afterwards, and the edits must have left them
// alone. Otherwise all are.
func Rebuild(ctx context.Context, p *plan.Plan, o Options, edits *Edits, states []string) (err error) {
	if !edits.Any() {
		_, err := Verify(ctx, p, o)
		return adviseLostInput(err, remedyLostHistory)
	}
	r := newRun(edits.plan, o)
	if err := r.chooseRange(ctx); err != nil {
		return err
	}
	r.plan.Ledger.Changes = false
	r.focus = edits.focusOn(states...)
	db, err := r.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := r.begin(ctx, db); err != nil {
		return err
	}
	if _, err := r.drive(ctx, db, r.base+1, r.o.To, r.base+1); err != nil {
		return r.focus.explain(err)
	}
	return DropStates(ctx, db, func(state string) bool { // a query must not use an index that has missed batches
		return edits.is.Roles.Is(state, plan.RoleViewIndex) && !r.focus.has(state)
	})
}

// DropStates removes some states from a scratch copy of a store, but none of the engine's own.
func DropStates(ctx context.Context, db *pebblestate.DB, unwanted func(state string) bool) error {
	stored, err := definition.Schemas(db)
	if err != nil {
		return err
	}
	m := pebblestate.Migration{Beneath: true}
	for _, s := range stored {
		if unwanted(s.Name) && !plan.IsEngineState(s.Name) {
			m.Drop = append(m.Drop, s.Name)
		}
	}
	if len(m.Drop) == 0 {
		return nil
	}
	if m.Plan, _, err = db.Plan(ctx); err != nil {
		return err
	}
	if m.Plan.Definition == nil { // the first release has stored none
		m.Plan = definition.PlanFor(0, plan.Definition{})
	}
	_, last := db.Ledger()
	m.Entry.Txid = last + 1
	return db.Migrate(ctx, m)
}

// narrow prepares the run and the store at which it begins for its focus. The other states are dropped, because they
// may not fit the plan.
func (r *run) narrow(ctx context.Context, db *pebblestate.DB) error {
	f := r.focus
	if err := DropStates(ctx, db, func(state string) bool { return !f.has(state) }); err != nil {
		return err
	}
	owners := slices.Sorted(maps.Keys(f.owners))
	r.plan.Skipped = map[string]bool{}
	for _, name := range slices.Concat(r.plan.UnneededCalls(owners), r.plan.OperatorsOutside(&f.is, f.owners)) {
		r.plan.Skipped[name] = true
	}
	needed := r.plan.SourcesFor(&f.is, owners)
	for _, s := range r.plan.Sources {
		if !slices.Contains(needed, s.ID) {
			r.skippedSources = append(r.skippedSources, s.ID)
		}
	}
	first, added, err := r.addedTables(ctx, db)
	r.translate = func(e *txstate.Entry) {
		r.narrowEntry(e)
		if e.Txid == first {
			e.Statics = append(e.Statics, added...)
		}
	}
	return err
}

// narrowEntry removes from an entry what is outside the focus.
func (r *run) narrowEntry(e *txstate.Entry) {
	imported := slices.DeleteFunc(slices.Clone(e.Statics), func(v txstate.StaticVersion) bool {
		return !r.focus.hasImport(v.Name)
	})
	suspensions := e.Suspensions
	r.translateEntry(e, func(source string) string { return source })
	e.Suspensions = suspensions
	e.Statics = append(e.Statics, imported...)
	e.Deleted = slices.DeleteFunc(e.Deleted, func(d txstate.Deletion) bool { return !r.focus.has(d.State) })
}

// addedTables returns the first batch after the last txid of db, and a version of each static table that the pipeline
// did not have then. No state in the focus reads those, but the steps that lead to other states need some content.
func (r *run) addedTables(ctx context.Context, db *pebblestate.DB) (batch.Txid, []txstate.StaticVersion, error) {
	used := map[string]batch.Txid{}
	_, base := db.Ledger()
	for e, err := range r.o.Store.Store().Entries(ctx, base+1, r.o.To) {
		if err != nil {
			return 0, nil, err
		}
		if e.Reset {
			continue
		}
		for _, v := range e.Statics {
			used[v.Name] = e.Txid
		}
		for _, s := range r.plan.Statics {
			if _, ok, err := db.Static(ctx, s.Name); err != nil {
				return 0, nil, err
			} else if ok {
				used[s.Name] = e.Txid
			}
		}
		r.tables = map[string]pebblestate.StaticTable{}
		added, err := r.newTables(ctx, e.Txid, used)
		return e.Txid, added, err
	}
	return 0, nil, nil
}

var remedyKeepChanges = phrase.Of("with %s, the history of later batches needs no replay",
	phrase.Global("ledger.changes", "keep").InGo("engine.WithLedger"))

// explain rewords the error of a batch that a run with a focus could not reproduce.
func (f *focus) explain(err error) error {
	var txid batch.Txid
	var what error
	if d, ok := errors.AsType[*verify.Difference](err); ok {
		txid = d.Txid
		what = phrase.Errorf("it computes other rows for %s", phrase.State(f.is.Roles.Owner(d.State)))
	} else if e, ok := errors.AsType[*batch.Error](err); ok && e.Kind == batch.Permanent && e.Txid > 0 && LostInput(err) == nil {
		txid = e.Txid
		what = e.Err
	}
	if what == nil {
		return adviseLostInput(err, remedyLostHistory)
	}
	e := phrase.NewError(batch.Permanent, batch.CodePlanChanged, "replay",
		phrase.Errorf("the pipeline has changed, and today's version does not reproduce this batch: %w", what),
		phrase.Of("use the pipeline as it was then; %s", remedyKeepChanges))
	e.Txid = txid
	return e
}
