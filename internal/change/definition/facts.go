package definition

import (
	"context"
	"fmt"
	"maps"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/internal/upgrade/convert"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Facts is what a store says about the pipeline that has written it. They are read once, so that all decisions about
// one change see the same store, although batches may commit meanwhile.
type Facts struct {
	Head txstate.Snapshot
	// First and Last are the txids with which the ledger begins and ends.
	First, Last batch.Txid
	// Schemas are those of the store's states, as they are after conversion to the current format.
	Schemas []state.Schema

	encoded pebblestate.Plan
	// stored is nil if the store has no definition. It is shared, and must not be modified.
	stored      *plan.Definition
	unconverted []string // the states that have the format of an earlier release

	// isExamined says that Findings has set findings, and has brought stored into today's form.
	isExamined bool
	findings   []upgrade.Finding

	// Few changes depend on rows or on ledger entries, so those are read on demand.
	ctx context.Context
	db  Reader
}

// Read returns the facts of a store. They can be used as long as ctx lasts.
func Read(ctx context.Context, db Reader) (f *Facts, err error) {
	f = &Facts{ctx: ctx, db: db}
	f.First, f.Last = db.Ledger()
	if f.Head, err = db.Store().Load(ctx); err != nil {
		return nil, err
	}
	if f.encoded, f.stored, err = readDefinition(ctx, db); err != nil {
		return nil, err
	}
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	schemas, err := snap.Schemas()
	if err != nil {
		return nil, err
	}
	f.Schemas = convert.Schemas(schemas)
	for _, s := range f.Schemas {
		if snap.Outdated(s.Name) {
			f.unconverted = append(f.unconverted, s.Name)
		}
	}
	return f, nil
}

// hasRun reports whether a batch has committed, or has at least been recorded.
func (f *Facts) hasRun() bool { return f.Head.Txid > 0 || len(f.Head.Recorded) > 0 }

// semantics returns the version of the newest ledger entry, committed or only recorded.
func (f *Facts) semantics() (txstate.Semantics, error) {
	if n := len(f.Head.Recorded); n > 0 {
		return f.Head.Recorded[n-1].Semantics, nil
	}
	return txstate.SemanticsOf(f.ctx, f.db.Store(), f.Head.Txid)
}

// shared returns the stored definition as it is, or an empty one. The caller must not modify it.
func (f *Facts) shared() *plan.Definition {
	if f.stored == nil {
		return new(plan.Definition)
	}
	return f.stored
}

// Definition returns a copy of the definition that has produced the store's states, as they are after conversion to the
// current format. Its Roles cover all of them. If the store has none, Definition builds one from the stored schemas, and
// from the sources and tables of the given definition.
func (f *Facts) Definition(is plan.Definition) plan.Definition {
	was := plan.Definition{Sources: is.Sources, Tables: is.Tables, IsInferred: true}
	if f.stored != nil {
		was = copyOf(f.stored)
	}
	for _, s := range f.Schemas {
		if f.stored == nil && !plan.IsEngineState(s.Name) {
			was.States = append(was.States, plan.StateDefinition{Schema: s})
		}
	}
	was.RecoverRoles(f.Schemas)
	return was
}

// Stored is Facts.Definition for a store. It also returns Facts.Schemas.
func Stored(ctx context.Context, db Reader, is plan.Definition) (plan.Definition, []state.Schema, error) {
	f, err := Read(ctx, db)
	if err != nil {
		return plan.Definition{}, nil, err
	}
	return f.Definition(is), f.Schemas, nil
}

// Differs reports whether p computes different results from the pipeline that last committed to the store. It returns
// false if nothing has committed.
func (f *Facts) Differs(p *plan.Plan) (bool, error) {
	if f.stored == nil || f.Last == 0 {
		return false, nil
	}
	continuing, err := f.Continuing(p, hclog.NewNullLogger())
	return err == nil && continuing.Sum() != f.encoded.Sum, err
}

// Differs is Facts.Differs for a store.
func Differs(ctx context.Context, db Reader, p *plan.Plan) (bool, error) {
	f, err := Read(ctx, db)
	if err != nil {
		return false, err
	}
	return f.Differs(p)
}

// Migrations returns plan.History.Migrations. known is false if no pipeline has committed to the store.
func (f *Facts) Migrations() (applied map[string]string, known bool) {
	if f.stored == nil || f.Last == 0 {
		return nil, false
	}
	return maps.Clone(f.stored.Migrations), true
}

// Pending reports whether p declares a migration that the store has not applied. A store that no pipeline has
// committed to needs none, and Adopt records it as applied. Pending refuses a migration that has been applied with other
// decisions, because ignoring the new ones could leave a state incomplete.
func (f *Facts) Pending(p *plan.Plan) (bool, error) {
	applied, known := f.Migrations()
	if p.Migration == nil || !known {
		return false, nil
	}
	decisions, done := applied[p.Migration.Name]
	if done && decisions != storedDecisions(p.Migration) {
		return false, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the migration %s has been edited since it was applied as%s", p.Migration.Name, decisions),
			"give it a new name, and keep only the decisions that are new; or undo the edit")
	}
	return !done, nil
}

// Pending is Facts.Pending for a store.
func Pending(ctx context.Context, db Reader, p *plan.Plan) (bool, error) {
	f, err := Read(ctx, db)
	if err != nil {
		return false, err
	}
	return f.Pending(p)
}
