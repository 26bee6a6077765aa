package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// misreadSetting marks a source that releases d8447103 to 2442aadc have gone on reading like release 5435f998.
const misreadSetting = "values"

// misreadColumns finds the sources in SQL that have left wrong values, or may have.
func misreadColumns(ctx context.Context, s *Store) (found Finding, _ error) {
	for _, describe := range s.Plan.Misread {
		m := describe()
		if m == nil {
			continue
		}
		was := s.feedingSource(m.Name)
		if was == nil {
			continue
		}
		isWrong, err := s.hasMisread(ctx, was, m)
		if err != nil {
			return found, err
		}
		if !isWrong {
			continue
		}
		found.Sources = append(found.Sources, m.Name)
		if m.IsTable {
			found.Misread = append(found.Misread, m)
		}
	}
	for i := range s.Definition.Sources {
		was := &s.Definition.Sources[i]
		was.Settings = slices.DeleteFunc(slices.Clone(was.Settings), func(x plan.Setting) bool { return x.Name == misreadSetting })
	}
	return found, nil
}

func (s *Store) hasMisread(ctx context.Context, was *plan.Part, m *misread.Source) (bool, error) {
	if was.Setting(misreadSetting) != "" {
		return true, nil
	}
	if s.Semantics >= txstate.Semantics4 {
		return false, nil
	}
	migrated, err := s.finalMigrations(ctx)
	note := plandiff.LedgerStep{Action: plandiff.ActionCorrect, Correction: "column-types", Name: m.Name}
	if err != nil || slices.Contains(migrated, note) {
		return false, err
	}
	if m.Unseen {
		return true, nil
	}
	return s.holdsWrongValues(ctx, m)
}

// finalMigrations returns the steps of the migrations after the last batch. Their entries have the version of that batch,
// whichever release has written them.
func (s *Store) finalMigrations(ctx context.Context) (steps []plandiff.LedgerStep, _ error) {
	first, last := s.DB.Ledger()
	for txid := last; txid > 0 && txid >= first; txid-- {
		for e, err := range s.DB.Store().Entries(ctx, txid, txid) {
			if err != nil || !e.Reset {
				return steps, err
			}
			steps = append(steps, plandiff.DecodeSteps(e.Migrated)...)
		}
	}
	return steps, nil
}

// holdsWrongValues reports whether a table has a wrong value. It returns true if the slots of a cluster have its rows.
func (s *Store) holdsWrongValues(ctx context.Context, m *misread.Source) (bool, error) {
	snap, err := s.DB.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	correct := m.NewCorrector()
	for _, schema := range s.Schemas {
		if schema.Name != m.Name && schema.Name != plan.RoleMirror.Of(m.Name) {
			continue
		}
		if pebblestate.InSlots(snap, schema.Name) {
			return true, nil
		}
		for row, err := range snap.Scan(ctx, schema.Name, nil, nil) {
			if err != nil {
				return false, err
			}
			if hasWrongValue(m, correct, schema.Key, row.Key, value.ViewKey) ||
				hasWrongValue(m, correct, schema.Values, row.Value, value.ViewBinary) {
				return true, nil
			}
		}
	}
	return false, nil
}

// hasWrongValue checks the key or the values of a row. A corrupt one counts as wrong, and the fill reports it.
func hasWrongValue(
	m *misread.Source, correct misread.Corrector, columns []state.Column, b []byte, decode func([]byte) (value.Value, []byte, error),
) bool {
	for _, c := range columns {
		v, rest, err := decode(b)
		if err != nil {
			return true
		}
		b = rest
		if !slices.Contains(m.Columns, c.Name) {
			continue
		}
		if _, verdict := correct(c.Name, v); verdict != misread.Right {
			return true
		}
	}
	return false
}
