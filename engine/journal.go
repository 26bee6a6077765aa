package engine

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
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

// PlanJournal has a plan keep its store in a place, whose relative paths are relative to dir.
func PlanJournal(pl *plan.Plan, in JournalPlace, dir string) error {
	if pl.NewLock() != nil {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", errors.New("the pipeline has two locks: that of ZooKeeper, and that of its ledger"), "leave ZooKeeper the role record")
	}
	text, err := in.Describe()
	if err != nil {
		return err
	}
	pl.Journal = &plan.Journal{
		Open: func(env plan.Env) (txstate.Journal, error) {
			env.Dir = dir
			return in.Open(pl.Name, env)
		},
		Check: func(ctx context.Context, env doctor.Env) []doctor.Finding {
			env.Dir = dir
			return in.Check(ctx, env)
		},
	}
	pl.Lines = append(pl.Lines, "ledger, states and lock: in "+text+"; the data directory is a copy")
	return nil
}

// journal is where the store's writes go first; nil if there is none. The lock has been made.
func (h *Handle) journal() txstate.Journal {
	h.mu.Lock()
	defer h.mu.Unlock()
	j, _ := h.lock.(txstate.Journal)
	return j
}

// OpensLate tells whether the store is opened only once the run leads, and not by Start: under Options.Standby, and with a journal.
func (h *Handle) OpensLate() bool { return h.o.Standby || h.plan.Journal != nil }
