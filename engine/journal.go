package engine

import (
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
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
