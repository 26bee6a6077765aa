package definition

import (
	"iter"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/convert"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// semanticsOn returns p, unless the store has the initial semantics and one of the plan's corrections invalidates its
// rows. In that case it returns a plan with the initial semantics, and logs how to migrate the store.
func semanticsOn(f *Facts, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	if !slices.ContainsFunc(p.Corrections, func(c plan.Correction) bool { return c.Affects != nil }) {
		return p, nil
	}
	if initial, err := f.hasInitialSemantics(); err != nil || !initial {
		return p, err
	}
	corrected, err := f.migrationNotes()
	if err != nil {
		return nil, err
	}
	if len(f.Head.Recorded) > 0 { // that batch has run under the initial semantics again
		corrected = nil
	}
	snap, err := f.db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	scan := func(name string) iter.Seq2[pebblestate.Row, error] { return snap.Scan(f.ctx, name, nil, nil) }
	store := stored{f.Definition(Of(p)), scan}
	names, states, err := affected(store, p, corrected)
	if err != nil || len(states) == 0 {
		return p, err
	}
	warnOfCorrections(log, names, states)
	return p.UnderInitialSemantics(store)
}

func (f *Facts) hasInitialSemantics() (bool, error) {
	version, err := f.semantics()
	return version == txstate.SemanticsInitial, err
}

// correctionNote returns the step with which a migration's ledger entry records that it has applied a correction to a
// state or a source.
func correctionNote(correction, name string) plandiff.LedgerStep {
	return plandiff.LedgerStep{Action: plandiff.ActionCorrect, Correction: correction, Name: name}
}

// CorrectionNotes returns what the ledger entry of a migration must list if it recomputes the given states. The rows
// alone cannot always show that they have a correction: those of a distinct, for example, hold only hashes.
func (f *Facts) CorrectionNotes(p *plan.Plan, recomputed []string) (notes []plandiff.LedgerStep, err error) {
	if initial, err := f.hasInitialSemantics(); err != nil || !initial {
		return nil, err
	}
	for _, c := range p.Corrections {
		for _, name := range recomputed {
			note := correctionNote(c.Name, p.Roles().Owner(name))
			if c.Affects != nil && !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	return notes, nil
}

// migrationNotes returns the steps of the consecutive migrations with which the ledger ends. It searches backwards
// until it reaches a batch or a rename.
func (f *Facts) migrationNotes() (map[plandiff.LedgerStep]bool, error) {
	notes := map[plandiff.LedgerStep]bool{}
	renames := func(s plandiff.LedgerStep) bool {
		return s.Action == plandiff.ActionRename || s.Action == plandiff.ActionRenameSource
	}
	for txid, more := f.Head.Txid, true; txid > 0 && more; txid-- {
		more = false
		for e, err := range f.db.Store().Entries(f.ctx, txid, txid) {
			if err != nil {
				return nil, err
			}
			steps := plandiff.DecodeSteps(e.Migrated)
			for _, s := range steps {
				notes[s] = true
			}
			more = e.Reset && !slices.ContainsFunc(steps, renames) // earlier notes have other names
		}
	}
	return notes, nil
}

// affected returns the corrections that invalidate stored rows, and the states of those rows, sorted. It leaves out
// the states that a migration has corrected.
func affected(store stored, p *plan.Plan, corrected map[plandiff.LedgerStep]bool) (names, states []string, err error) {
	roles := store.definition.Roles.With(p.Roles())
	for _, c := range p.Corrections {
		if c.Affects == nil {
			continue
		}
		found, err := c.Affects(store)
		if err != nil {
			return nil, nil, err
		}
		found = slices.DeleteFunc(found, func(name string) bool { return corrected[correctionNote(c.Name, roles.Owner(name))] })
		if len(found) > 0 {
			names = append(names, c.Name)
		}
		for _, name := range found {
			states = append(states, roles.Owner(name))
		}
	}
	slices.Sort(states)
	return names, slices.Compact(states), nil
}

// stored implements plan.Stored and plan.StoredSources.
type stored struct {
	definition plan.Definition
	scan       func(name string) iter.Seq2[pebblestate.Row, error]
}

func (s stored) Schema(name string) (state.Schema, bool) {
	for _, d := range s.definition.States {
		if d.Schema.Name == name {
			return d.Schema, true
		}
	}
	return state.Schema{}, false
}

func (s stored) Source(id string) (_ plan.Part, feeds bool) {
	source := sourceIn(&s.definition, id)
	if source.Name == "" {
		return source, false
	}
	return source, slices.ContainsFunc(s.definition.States, func(d plan.StateDefinition) bool {
		return slices.ContainsFunc(d.Paths, func(p plan.Path) bool { return p.Source == id })
	})
}

func (s stored) Keys(name string) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for row, err := range s.scan(name) {
			if !yield(row.Key, err) {
				return
			}
		}
	}
}

// CorrectionsFor names the corrections that can change the result of a recorded batch when this build computes it.
func CorrectionsFor(p *plan.Plan, e *txstate.Entry) (names []string) {
	if !plan.Predates(e.Semantics, txstate.CurrentSemantics) {
		return nil
	}
	if e.Counts.Rejected > int64(len(e.Refusals)) {
		names = append(names, plan.ReadableInput)
	}
	for _, c := range slices.Concat(p.Corrections, convert.Corrections(p), faultCorrections(p, e.Semantics)) {
		reproduced := p.Choices.InitialSemantics && c.Affects != nil || c.Outdated != nil
		if plan.Predates(e.Semantics, c.Since) && !reproduced && !slices.Contains(names, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// sourceIn returns a source of a definition, or the zero value.
func sourceIn(d *plan.Definition, id string) plan.Part {
	for _, s := range d.Sources {
		if s.Name == id {
			return s
		}
	}
	return plan.Part{}
}
