package pgsource

import (
	"cmp"
	"context"
	"time"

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

// CheckQueries implements receiver.Inspector.
func (d Database) CheckQueries(ctx context.Context, tables []receiver.Table, saved receiver.Saved) error {
	const patience = 5 * time.Second
	if d.Follow { // a difference suspends its tables, and must not keep other changes from being applied
		return nil
	}
	s, err := stateOf(saved)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	faults, _ := d.findUnsettled(ctx, &s, tables) // the next session repeats the check
	return together(faults)
}

func (d Database) findUnsettled(ctx context.Context, s *state, tables []receiver.Table) (faults []error, _ error) {
	c, err := d.connect(ctx, forQueries)
	if err != nil {
		return nil, err
	}
	defer c.close()
	cat, err := readCatalog(ctx, c, cmp.Or(d.Publication, s.Slot), tables)
	if err != nil {
		return nil, err
	}
	compared, err := d.compareSettings(ctx, c, tables, cat)
	if err != nil {
		return nil, err
	}
	compared.markTables(tables, cat)
	for i, t := range tables {
		if r := cat.Tables[i]; r != nil {
			faults = append(faults, s.unsettled(t, r)...)
		}
	}
	return faults, nil
}
