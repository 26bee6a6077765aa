package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/plandiff"
)

// Result describes a migration.
type Result struct {
	// Plan is nil if the pipeline was not compared with the store.
	Plan *changeplan.Plan
	// Offers lists the ways to settle a change that is refused.
	Offers []changeplan.Offer

	Steps []plandiff.Step       // what is done, automatically or by decision
	Open  []plandiff.Difference // differences that still need a decision
	Dir   string                // the data directory, after following links
	Txid  batch.Txid            // of the migration's ledger entry; 0 if nothing was written
	// Changes says what happens to the user's tables, views, states and sinks, in a line each.
	Changes []string
	// Warnings lists effects that the user may not have intended, such as what is left outside the store.
	Warnings []string
	// DependsOnRows is decide.Decision.DependsOnRows.
	DependsOnRows bool

	refusal error
}

// resultOf reports a decision. Every route by which a pipeline changes shows this to the user.
func resultOf(d *decide.Decision) Result {
	result := Result{
		Plan: d.Plan, Offers: d.Offers, Steps: d.Steps, Open: d.Open, Changes: d.Plan.Changes(), Warnings: d.Warnings,
		DependsOnRows: d.DependsOnRows(),
	}
	if d.Refusal != nil {
		result.refusal = d.Refusal
	}
	return result
}

// Notices returns the losses that are side effects of an applied change, followed by its warnings. They are for callers
// that do not show the plan.
func (m *Result) Notices() (texts []string) {
	if m.Plan != nil && m.refusal == nil {
		for _, l := range m.Plan.Losses {
			if !l.IsIntended() {
				l.Subject = m.Plan.InStream(l.Subject)
				texts = append(texts, l.String())
			}
		}
	}
	return append(texts, m.Warnings...)
}

// Summary returns Changes, followed by Notices as warnings.
func (m *Result) Summary() []string {
	lines := slices.Clone(m.Changes)
	for _, text := range m.Notices() {
		lines = append(lines, "warning: "+text)
	}
	return lines
}

// Undecided returns the error with which the change is refused, or nil. After a Preview
// without decisions, it is not nil whenever a start would stop.
func (m *Result) Undecided() error { return m.refusal }
