package query

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file refuses what the reader's pipeline declares, but the store's version has not computed.

// ErrOtherVersion is wrapped by the errors of NotComputed, unless they come from ReadGateOptions.Refusal.
var ErrOtherVersion = errors.New("the store has another version of the pipeline")

// IsOwn reports whether the store has computed all that the reader's pipeline declares.
func (a *Answers) IsOwn() bool {
	return a.HasStoredPlan() && (a.gate.plan == nil || a.plan.AsWritten() == a.gate.plan.AsWritten())
}

// HasStoredPlan reports whether Plan describes the store's rows. It can be another version than the reader's.
func (a *Answers) HasStoredPlan() bool {
	for _, m := range a.mismatches { // order: any one decides
		if m > plandiff.OneSided {
			return false
		}
	}
	return true
}

// Pending returns the tables and views of the reader's file that the store's version lacks.
func (a *Answers) Pending() (all []*plan.Relation) {
	own := a.gate.own.Outline()
	if own == nil || own == a.Outline() {
		return nil
	}
	for _, r := range own.Relations {
		stored := a.Outline().Relation(r.Name)
		if r.Unreadable == "" && (stored == nil || stored.Unreadable != "") {
			all = append(all, r)
		}
	}
	return all
}

// CheckPending fails for the name of a relation that is Pending.
func (a *Answers) CheckPending(name string) error {
	for _, r := range a.Pending() {
		if r.Name == name {
			return a.NotComputed(name)
		}
	}
	return nil
}

// CheckDerivable fails unless the streams and plain views of the plan may compute from the table's rows.
func (t *Table) CheckDerivable() error { return t.answers.checkVersion(plandiff.OneSided, t.states()) }

// checkVersion refuses the states that differ from the store's by more than is tolerated.
func (a *Answers) checkVersion(tolerated plandiff.Mismatch, states []string) error {
	for _, name := range states {
		if a.mismatches[name] > tolerated {
			return a.NotComputed(name)
		}
	}
	return nil
}

// NotComputed returns the error for a state that the store lacks, or has computed by another definition.
func (a *Answers) NotComputed(name string) error {
	if refusal := a.gate.options.Refusal; refusal != nil {
		if err := refusal(); err != nil {
			return err
		}
	}
	var subject any = phrase.State(name)
	if o := a.gate.own.Outline(); o != nil {
		subject = o.Label(name)
	}
	return phrase.NewError(batch.Transient, batch.CodeLoading, "query",
		phrase.Errorf("%s has not been computed yet, because %w", subject, ErrOtherVersion),
		phrase.Of("try again when this version runs; %s shows why it does not", cmdline.Status))
}
