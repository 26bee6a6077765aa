package pgsource

import (
	"cmp"
	"context"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// CheckTables implements receiver.Inspector.
func (d Database) CheckTables(ctx context.Context, tables []receiver.Table, saved receiver.Saved) (err error) {
	x := &examination{db: d, tables: tables}
	if x.state, err = stateOf(saved); err != nil {
		return err
	}
	if x.control, err = d.connect(ctx, forQueries); err != nil {
		return err
	}
	defer x.control.close()
	if err := checkServer(ctx, x.control); err != nil {
		return err
	}
	cat, err := readCatalog(ctx, x.control, cmp.Or(d.Publication, x.state.Slot), tables)
	if err != nil {
		return err
	}
	x.tables = cat.afterAdoption(tables)
	var faults []error
	for i, t := range x.tables {
		faults = append(faults, x.state.checkTable(t, cat.Tables[i], cat.Publication, x.control.version, true).faults...)
	}
	if faults != nil {
		return together(faults)
	}
	return x.checkPublication(ctx, cat)
}
