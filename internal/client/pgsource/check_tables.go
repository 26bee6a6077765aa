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

// CheckQueries implements receiver.Inspector. It ignores the errors of the database, because the next session repeats
// the check.
func (d Database) CheckQueries(
	ctx context.Context, tables []receiver.Table, saved receiver.Saved, beforeEdit func() ([]receiver.Table, bool),
) error {
	s, err := stateOf(saved)
	if err != nil {
		return err
	}
	found, _ := d.findUnsettled(ctx, &s, tables)
	if len(found) == 0 {
		return nil
	}
	var tolerated map[string][]error
	if d.Follow { // a table that is suspended without the edit too must not keep the edit from being applied
		previous, isEdited := beforeEdit()
		if !isEdited {
			return nil
		}
		if tolerated, err = d.findUnsettled(ctx, &s, previous); err != nil {
			return nil
		}
	}
	var faults []error
	for _, t := range tables {
		if tolerated[t.Source] == nil {
			faults = append(faults, found[t.Source]...)
		}
	}
	return together(faults)
}

// findUnsettled returns the faults of each table that has unsettled differences, by its source.
func (d Database) findUnsettled(ctx context.Context, s *state, tables []receiver.Table) (map[string][]error, error) {
	const patience = 5 * time.Second
	if len(tables) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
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
	found := map[string][]error{}
	for i, t := range tables {
		if cat.Tables[i] == nil {
			continue
		}
		if faults := s.unsettled(t, cat.Tables[i]); faults != nil {
			found[t.Source] = faults
		}
	}
	return found, nil
}
