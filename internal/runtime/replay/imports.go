package replay

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// imported describes the rows that an import wrote to one state.
type imported struct {
	txid   batch.Txid
	table  txstate.StaticVersion // their copy in the store
	state  string                // the state's current name
	schema *state.Schema         // the schema at the time of the import; nil if unknown
}

type imports []*imported

// follow applies a migration's drops and renames to the list.
func (all *imports) follow(m *Filling) {
	*all = slices.DeleteFunc(*all, func(i *imported) bool { return slices.Contains(m.Drop, i.state) })
	for _, i := range *all {
		i.state = cmp.Or(m.States[i.state], i.state)
	}
}

// followImports updates the list of imports with the ledger's next entry.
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

// loadImports adds the imported rows to r.tables, with the plan's state names and column order. It skips states that
// the plan no longer has. It returns the versions of those tables, keyed by the txid of their import.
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
		t, _, err := r.o.Store.StaticWith(ctx, i.table.Name, i.table.Digest) // a missing table fails when its import is replayed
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
