package engine

import (
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/txstate"
)

// JournalPlace is a server that holds the stores and locks of pipelines, such as the one from pgjournal.New.
// txstate.Journal states its contract.
type JournalPlace interface {
	doctor.Checker
	// Describe returns a one-line description without addresses or secrets, or an error in the settings. It does no
	// I/O.
	Describe() (string, error)
	// Open returns the journal of a pipeline. It does no I/O.
	Open(pipeline string, env emitter.Env) (txstate.Journal, error)
}

// PlanJournal makes a plan keep its store in a journal, whose relative paths are resolved against dir.
//
// Deprecated: its signature has a type that only this module can use. Use [WithLedger] with Ledger.In.
func PlanJournal(pl *released.Plan, in JournalPlace, dir string) error { return pl.SetJournal(in, dir) }
