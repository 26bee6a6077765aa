package engine

import (
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// JournalPlace is a server that keeps the stores and the locks of pipelines: pgjournal.New. See txstate.Journal for what it must do.
type JournalPlace interface {
	doctor.Checker
	// Describe names the place in one line, without addresses and secrets, or says what is wrong with its settings. It contacts nobody.
	Describe() (string, error)
	// Open makes the journal of a pipeline. It contacts nobody.
	Open(pipeline string, env emitter.Env) (txstate.Journal, error)
}

// PlanJournal makes a plan keep its store in a journal, whose relative paths are resolved against dir.
//
// Deprecated: its signature has a type that only this module can use. Use [WithLedger] with Ledger.In.
func PlanJournal(pl *plan.Plan, in JournalPlace, dir string) error { return pl.SetJournal(in, dir) }
