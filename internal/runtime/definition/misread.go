package definition

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file finds the sources that the correction plan.ColumnTypes makes outdated. The first run on a store of release
// 5435f998 inspects its rows. It stores the result as plan.MisreadSetting, which only a migration removes.

// misreadIn returns the sources of p that have left wrong values in a store, whose definition is was.
func (f *Facts) misreadIn(p *plan.Plan, was *plan.Definition) (all []*plan.Misread, _ error) {
	if len(p.Misread) == 0 {
		return nil, nil
	}
	version, err := f.semantics()
	if err != nil {
		return nil, err
	}
	var notes map[plandiff.LedgerStep]bool
	undecided := plan.Predates(version, txstate.Semantics4) && f.hasRun()
	if undecided {
		if notes, err = f.migrationNotes(); err != nil {
			return nil, err
		}
	}
	for _, m := range p.Misread {
		part, feeds := stored{definition: *was}.Source(m.Source)
		wrong := part.Setting(plan.MisreadSetting.Name) != ""
		if !wrong && feeds && undecided && !notes[correctionNote(plan.ColumnTypes, m.Source)] {
			if wrong, err = f.holdsWrongValues(m); err != nil {
				return nil, err
			}
		}
		if wrong {
			all = append(all, m)
		}
	}
	return all, nil
}

// holdsWrongValues reports whether a source has left a wrong value in a store, or may have.
func (f *Facts) holdsWrongValues(m *plan.Misread) (bool, error) {
	isRead := func(r txstate.RangeEntry) bool { return r.Source == m.Source && r.End > r.Start }
	pending := slices.ContainsFunc(f.Head.Recorded, func(e txstate.Entry) bool { return slices.ContainsFunc(e.Ranges, isRead) })
	if m.Unseen || pending {
		return true, nil
	}
	snap, err := f.db.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	schemas, err := snap.Schemas()
	if err != nil {
		return false, err
	}
	correct := m.NewCorrector()
	for _, s := range schemas {
		isMirror := plan.StoredIdentity(s) == plan.Identity{Role: plan.RoleMirror, Owner: m.Source}
		if s.Name != m.Source && !isMirror {
			continue
		}
		for row, err := range snap.Scan(f.ctx, s.Name, nil, nil) {
			if err != nil {
				return false, err
			}
			if hasWrongValue(m, correct, s.Key, row.Key, value.ViewKey) || hasWrongValue(m, correct, s.Values, row.Value, value.ViewBinary) {
				return true, nil
			}
		}
	}
	return false, nil
}

// hasWrongValue checks the key or the values of a row. A corrupt one counts as wrong, and the migration reports it.
func hasWrongValue(
	m *plan.Misread, correct plan.Corrector, columns []state.Column, b []byte, decode func([]byte) (value.Value, []byte, error),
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
		if _, verdict := correct(c.Name, v); verdict != plan.Right {
			return true
		}
	}
	return false
}

// warnOfLostValues names the columns that a migration cannot correct from the store.
func warnOfLostValues(log hclog.Logger, m *plan.Misread) {
	if len(m.Lost) == 0 {
		return
	}
	remedy := phrase.Of("the migration reads the recorded input again; if that is gone, the source must send the rows again afterwards")
	if !m.Table {
		remedy = phrase.Of("%s, and the migration needs %s, or %s in place of %s",
			remedy, cmdline.FromInput, cmdline.Accept, cmdline.Rebuild)
	}
	log.Warn("the store does not determine the right values of some columns", "correction", plan.ColumnTypes,
		"table", m.Source, "columns", strings.Join(m.Lost, ", "), "remedy", remedy)
}

// markMisread sets c.Misread, and marks those sources in c.Was, because release 5435f998 did not mark them.
func (c *Change) markMisread(f *Facts) (err error) {
	if c.Misread, err = f.misreadIn(c.Plan, &c.Was); err != nil {
		return err
	}
	c.Was.Sources = slices.Clone(c.Was.Sources)
	for i := range c.Was.Sources {
		was := &c.Was.Sources[i]
		misread := slices.ContainsFunc(c.Misread, func(m *plan.Misread) bool { return m.Source == was.Name })
		if misread && was.Setting(plan.MisreadSetting.Name) == "" {
			was.Settings = append(slices.Clip(was.Settings), plan.MisreadSetting)
		}
	}
	return nil
}

// keepingMisread implements keeping.unlessFilled. To correct a table, it must be rebuilt, which needs no input. To
// correct a stream, it is enough to accept the change.
func keepingMisread(_ *Facts, p *plan.Plan, draft *Draft) (*plan.Plan, error) {
	c, r := draft.Change, draft.Resolution
	var outdated []string
	for _, m := range c.Misread {
		undecided := slices.ContainsFunc(r.Open, func(d plandiff.Difference) bool {
			return d.Name == m.Source && d.Aspect == plan.MisreadSetting.Name
		})
		if m.Table && !slices.Contains(r.Filled, m.Source) || !m.Table && undecided {
			outdated = append(outdated, plan.OutdatedSource(m.Source))
		}
	}
	return keepOutdated(p, outdated)
}

// MisreadNotes returns what the ledger entry of a migration must list for the sources that it corrects.
func (c *Change) MisreadNotes() (notes []plandiff.LedgerStep) {
	for _, m := range c.Misread {
		if !slices.Contains(c.Plan.Choices.Outdated, plan.OutdatedSource(m.Source)) {
			notes = append(notes, correctionNote(plan.ColumnTypes, m.Source))
		}
	}
	return notes
}

// correctableTables names the outdated tables that a resolution fills, and that can be corrected from their own rows.
func (c *Change) correctableTables(r *plandiff.Resolution) (tables []string) {
	if len(r.Renames())+len(r.Retimed) > 0 {
		return nil
	}
	for _, m := range c.Misread {
		changed := func(d plandiff.Difference) bool {
			return r.Roles.Owner(d.Name) == m.Source && d.Need != plandiff.Nothing && d.Aspect != plan.MisreadSetting.Name
		}
		if m.Table && slices.Contains(r.Filled, m.Source) && !slices.ContainsFunc(r.Differences, changed) {
			tables = append(tables, m.Source)
		}
	}
	return tables
}
