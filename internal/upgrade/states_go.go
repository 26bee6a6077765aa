package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Releases up to 8657f48b read a Go value through its unmarshaler even if it was written by its fields. That applied
// defaults on which a program may rely, and it corrupted the values of an unmarshaler for another format. Release 2442aadc
// went on calling the harmless ones in their stores.

var jsonMethods = fault{
	name:    "json-methods",
	era:     era{txstate.SemanticsInitial, txstate.Semantics8},
	exposed: withLoneUnmarshalers,
	marked:  func(s *plan.Suspicions) []string { return s.MisreadValues },
}

func withLoneUnmarshalers(p *plan.Plan) (states []string) {
	for _, lone := range p.Types().LoneUnmarshalers {
		states = append(states, lone.State)
	}
	return states
}

// callsUnmarshalers reports whether the last release that has run on the store has called lone unmarshalers.
func (s *Store) callsUnmarshalers() bool {
	was := s.Definition
	// A migration keeps the semantics version of the batch before it, but these show that 250828ac has made one.
	isRepaired := was.MisreadValues != nil && len(was.MisreadValues) == 0
	isMigrated := isRepaired || len(was.Unrepeatable) > 0
	return was.CallsUnmarshalers || !isMigrated && s.Semantics < txstate.Semantics8
}

// isConverted reports whether the pipeline declares a conversion of a state, which the store has not applied yet.
func (s *Store) isConverted(name string) bool {
	m := s.Plan.Migration
	if m == nil {
		return false
	}
	_, isApplied := s.Definition.Migrations[m.Name]
	return !isApplied && slices.ContainsFunc(m.Convert, func(c plan.Conversion) bool { return c.State == name })
}

// loneUnmarshalers refuses a store whose values would be read differently from now on, or cannot be tested.
func loneUnmarshalers(ctx context.Context, s *Store) (found Finding, _ error) {
	if !s.callsUnmarshalers() {
		return found, nil
	}
	var goNames []string
	hasListedScalars := false
	for _, lone := range s.Plan.Types().LoneUnmarshalers {
		if s.Definition.State(lone.State) == nil || s.isConverted(lone.State) {
			continue
		}
		keeps, err := s.keepsValues(ctx, lone)
		if err != nil {
			return found, err
		}
		if !keeps {
			found.States = append(found.States, lone.State)
			goNames = append(goNames, lone.GoNames...)
			hasListedScalars = hasListedScalars || lone.HasListedScalars
		}
	}
	if len(found.States) == 0 {
		return found, nil
	}
	slices.Sort(goNames)
	cause := fmt.Errorf("an earlier release has read the values of %s through an UnmarshalJSON or UnmarshalText in %s, "+
		"which has no marshaler and is no longer called", strings.Join(found.States, ", "), strings.Join(slices.Compact(goNames), ", "))
	advice := phrase.Of("to keep calling it, as for a default, add a marshaler with a value receiver to its type, and declare an "+
		"engine.Convert for each of those states, which may return its argument; to read the values as they are stored, "+
		"declare only that conversion, or store a type without the method; if it expects another format and has corrupted them, %s",
		remedy.Migrate(cmdline.Rebuild.Each(found.States)...))
	if hasListedScalars {
		advice = phrase.Of("%s; a scalar in the list of an aggregate ignores all its methods, so apply its default where you read the list",
			advice)
	}
	found.Refusal = s.refusal(cause, advice)
	return found, nil
}

// misreadGoValues finds the states whose values an unmarshaler may have corrupted.
func misreadGoValues(ctx context.Context, s *Store) (found Finding, _ error) {
	var gained []string
	if jsonMethods.isUndecided(s) {
		var err error
		if gained, err = s.gainedMarshalers(ctx); err != nil {
			return found, err
		}
	}
	exposed := slices.Compact(slices.Sorted(slices.Values(slices.Concat(jsonMethods.exposed(s.Plan), gained))))
	suspects, err := jsonMethods.affected(ctx, s, exposed)
	if err != nil {
		return found, err
	}
	all := s.Plan.Types().LoneUnmarshalers
	for _, name := range slices.DeleteFunc(suspects, s.isConverted) {
		keeps := false
		if i := slices.IndexFunc(all, func(lone plan.LoneUnmarshalers) bool { return lone.State == name }); i >= 0 {
			if keeps, err = s.keepsValues(ctx, all[i]); err != nil {
				return found, err
			}
		}
		if !keeps || slices.Contains(gained, name) {
			found.States = append(found.States, name)
		}
	}
	return found, nil
}

// keepsValues reports whether the lone unmarshalers of a state are known to leave all its values as they are.
func (s *Store) keepsValues(ctx context.Context, lone plan.LoneUnmarshalers) (bool, error) {
	if lone.HasUnchecked {
		return false, nil
	}
	snap, err := s.DB.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	checks := lone.Checks(s.Definition.Types.States[lone.State])
	for _, schema := range s.Schemas {
		check := checks[schema.Name]
		if check == nil {
			continue
		}
		if err := checkLocal(snap, schema.Name); err != nil || snap.Outdated(schema.Name) {
			return false, err
		}
		stored := paging.StoredRow(ctx, snap, schema.Name, lone.State)
		for row, err := range (paging.Reader{Snapshot: snap, Schema: &schema}).Rows(ctx, state.Span{}, nil) {
			if err != nil {
				return false, err
			}
			stored.Key = row.Key
			stored.Value = row.Value
			if _, err := check(stored); err != nil {
				return false, nil // an unmarshaler changes the value, or its type has been edited
			}
		}
	}
	return true, nil
}

// gainedMarshalers returns the states that have kept their rows since before one of their types had its marshaler. The
// migration of an earlier release has read those rows through the new unmarshaler.
func (s *Store) gainedMarshalers(ctx context.Context) (states []string, _ error) {
	first, last := s.DB.Ledger()
	if len(s.Plan.Types().Marshaled) == 0 || last == 0 {
		return nil, nil
	}
	var steps []plandiff.LedgerStep
	stepsBefore := map[uint64]int{} // the number of steps up to each plan's last entry
	for e, err := range s.DB.Store().Entries(ctx, first, last) {
		if err != nil {
			return nil, err
		}
		steps = append(steps, plandiff.DecodeSteps(e.Migrated)...)
		stepsBefore[e.Plan] = len(steps)
	}
	for sum, n := range stepsBefore { // order: the caller sorts the result
		then, err := s.DefinitionWith(sum)
		if err != nil {
			return nil, err
		}
		if then == nil {
			continue
		}
		for name, types := range s.Plan.Types().States { // order: as above
			if old, kept := nameBefore(steps[n:], name); kept && gainsMarshaler(then.Types.States[old], types) {
				states = append(states, name)
			}
		}
	}
	return states, nil
}

func gainsMarshaler(was, is plan.StoredTypes) bool {
	return slices.ContainsFunc(is, func(t plan.StoredType) bool {
		old := was.Named(t.Name)
		return old != nil && shape.Compare(old.Shape, t.Shape).Has(shape.AddsMarshaler)
	})
}
