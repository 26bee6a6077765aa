package replay

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// imported are rows that an import has brought into a state.
type imported struct {
	txid   batch.Txid
	table  txstate.StaticVersion // their copy in the store
	state  string                // as it is called by now
	schema *state.Schema         // that they were written with; nil if no plan tells
}

type imports []*imported

// follow takes the rows through a migration.
func (all *imports) follow(m *Filling) {
	*all = slices.DeleteFunc(*all, func(i *imported) bool { return slices.Contains(m.Drop, i.state) })
	for _, i := range *all {
		i.state = cmp.Or(m.States[i.state], i.state)
	}
}

// followImports takes note of what the ledger's next entry means for imported rows.
func (r *run) followImports(ctx context.Context, all *imports, e *txstate.Entry) (err error) {
	if len(e.Migrated) > 0 {
		all.follow(migrationOf(e.Migrated))
	}
	if e.Imported == "" {
		return nil
	}
	d, known := r.definition(ctx, e.Plan)
	if !known { // then no migration has changed the states since
		if d, _, err = definition.Stored(ctx, r.o.Store, d); err != nil {
			return err
		}
	}
	for _, v := range e.Statics {
		i := &imported{txid: e.Txid, table: v, state: strings.TrimPrefix(v.Name, compute.ImportTable(""))}
		for _, s := range d.States {
			if s.Schema.Name == i.state {
				i.schema = &s.Schema
			}
		}
		*all = append(*all, i)
	}
	return nil
}

// loadImports makes tables of the run of the rows whose states the plan keeps, in its names and order of columns. It returns them
// by the txid that brings them.
func (r *run) loadImports(ctx context.Context, all imports) (map[batch.Txid][]txstate.StaticVersion, error) {
	by := map[batch.Txid][]txstate.StaticVersion{}
	schemas := compute.SchemasOf(r.plan)
	for _, i := range all {
		at := slices.IndexFunc(schemas, func(s state.Schema) bool { return s.Name == i.state })
		if at < 0 {
			continue
		}
		order, fits := plandiff.Fit(cmp.Or(i.schema, &schemas[at]), &schemas[at])
		if !fits {
			return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "replay",
				phrase.Errorf("the rows that txid %d imported into %s have other columns than it has now", i.txid, phrase.State(i.state)),
				"rename the state and backfill it, which leaves out the imported rows")
		}
		t, _, err := r.o.Store.StaticWith(ctx, i.table.Name, i.table.Digest) // one that is gone is missed when its turn comes
		if err != nil {
			return nil, err
		}
		if order != nil {
			if err := compute.ReorderImport(&t, order); err != nil {
				return nil, phrase.Errorf("what txid %d imported into %s: %w", i.txid, phrase.State(i.state), err)
			}
		}
		i.table.Name = compute.ImportTable(i.state)
		r.tables[i.table.Name] = t
		by[i.txid] = append(by[i.txid], i.table)
	}
	return by, nil
}
