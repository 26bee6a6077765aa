// Package upgrade knows what earlier releases have stored and computed. The rest of the engine has one meaning.
//
// [Examine] runs between opening a store and planning. It takes the store through the table [steps]. A step either
// rewrites the stored definition, or names the results that today's rules would compute differently. Package decide
// then fills those again if that loses nothing, and otherwise keeps them and marks them as accepted.
//
// docs/internals/format.md lists the steps.
package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Reader is the part of a store that the steps read.
type Reader interface {
	Ledger() (first, last batch.Txid)
	Snapshot() (*pebblestate.Snapshot, error)
	Store() txstate.Store
}

// Store is a store that an earlier release has written, together with the pipeline that is to continue it.
type Store struct {
	DB   Reader
	Head txstate.Snapshot
	// Semantics is the version of the newest ledger entry, committed or only recorded.
	Semantics txstate.Semantics
	// Schemas are those of the stored states.
	Schemas []state.Schema
	// Definition is a copy of the stored definition. A step rewrites it where only its form is outdated.
	Definition *plan.Definition
	// DefinitionWith returns the definition of an earlier plan by its hash, or nil if the store lacks it.
	DefinitionWith func(sum uint64) (*plan.Definition, error)
	// Plan is the user's pipeline, compiled as for a new store but with the store's adopted types. It may have been edited.
	Plan *plan.Plan

	samples map[string]sample // see sampleOf
}

// Finding names the stored results that today's rules compute differently, or may. The names are those of the stored
// definition. Everything that is computed from these results is affected too, and need not be listed.
type Finding struct {
	// Step is the name of the step, and Cause says what the earlier release did. Examine sets both, unless the
	// step has spelled a Cause for the pipeline's language.
	Step, Cause string

	// States have wrong rows.
	States []string
	// Sources were read differently.
	Sources []string
	// Misread describes those of Sources that are tables whose stored rows can be corrected.
	Misread []*misread.Source
	// Queries are views and sinks in SQL whose stored plans have a fault. They are planned again.
	Queries []string
	// Incomplete names those of Queries that may lack rows. They cannot be read until the store is upgraded.
	Incomplete []string
	// KeepsCase is as in plan.Outdated.
	KeepsCase []string
	// Sinks have written their rows differently.
	Sinks []string
	// Retimed are states whose rows are right, and only need new timers. Nothing that is computed from them is affected.
	Retimed []string

	// Refusal is set if no remedy may be applied without the user. It stops a run, unless a migration rebuilds,
	// converts or drops what the finding names. The store still answers queries.
	Refusal *batch.Error
}

// Names lists the states, sources, queries and sinks of the finding.
func (f *Finding) Names() []string {
	return slices.Concat(f.States, f.Sources, f.Queries, f.Sinks, f.Retimed)
}

// step handles one difference between an earlier release and this one.
type step struct {
	name string
	// version is the semantics version whose first run applies the step. A store gets each step once.
	version txstate.Semantics
	// cause completes the sentence "An earlier release ...".
	cause string
	// examine detects the step's case. It does not write to the store.
	examine func(context.Context, *Store) (Finding, error)
}

// Examine applies the steps that a store has not had yet, and returns their findings.
func Examine(ctx context.Context, s *Store) ([]Finding, error) {
	applied := max(s.Semantics, s.Definition.Upgraded)
	findings, err := examineQueries(ctx, s, applied)
	if err != nil {
		return nil, fmt.Errorf("checking the stored plans for corrections: %w", err)
	}
	for _, step := range steps {
		if step.version <= applied {
			continue
		}
		found, err := step.examine(ctx, s)
		if err != nil {
			return nil, fmt.Errorf("checking the store for the correction %s: %w", step.name, err)
		}
		if len(found.Names()) > 0 {
			found.Step = step.name
			found.Cause = cmp.Or(found.Cause, step.cause)
			findings = append(findings, found)
		}
	}
	return findings, nil
}
