package plan

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file binds external systems to a plan. Package engine documents the three interfaces.

// CoordinationService has the methods of engine.Keeper.
type CoordinationService interface {
	Describe(pipeline string) string
	NewRecord(pipeline string, env Env) (txstate.Mirror, error)
	Locks() bool
	NewLock(pipeline string, env Env) (txstate.Lock, error)
}

// NewCoordination binds a coordination service to a pipeline.
func NewCoordination(pipeline string, k CoordinationService) *Coordination {
	pk := &Coordination{
		Describe: k.Describe(pipeline),
		Record:   func(env Env) (txstate.Mirror, error) { return k.NewRecord(pipeline, env) },
	}
	if k.Locks() {
		pk.Lock = func(env Env) (txstate.Lock, error) { return k.NewLock(pipeline, env) }
	}
	if ch, ok := k.(doctor.Checker); ok {
		pk.Check = ch.Check
	}
	return pk
}

// JournalService has the methods of engine.JournalPlace.
type JournalService interface {
	doctor.Checker
	Describe() (string, error)
	Open(pipeline string, env Env) (txstate.Journal, error)
}

// SetJournal makes the plan keep its store and its lock in a journal, whose relative paths are resolved against dir.
// Coordination must be set first.
func (p *Plan) SetJournal(in JournalService, dir string) error {
	if p.NewLock() != nil {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			errors.New("the pipeline has two locks: that of ZooKeeper, and that of its ledger"),
			"set ZooKeeper's role to record")
	}
	text, err := in.Describe()
	if err != nil {
		return err
	}
	p.Journal = &Journal{
		Open: func(env Env) (txstate.Journal, error) {
			env.Dir = dir
			return in.Open(p.Name, env)
		},
		Check: func(ctx context.Context, env doctor.Env) []doctor.Finding {
			env.Dir = dir
			return in.Check(ctx, env)
		},
	}
	p.Lines = append(p.Lines, "ledger, states and lock: in "+text+"; the data directory is a copy")
	return nil
}

// ExternalStore has the methods of engine.Outside.
type ExternalStore interface {
	Describe(s state.Schema) (string, error)
	Expires() bool
	Open(pipeline string, s state.Schema, env Env) (sink.Table, error)
}

// NewExternalState binds an external store to one state of a pipeline.
func NewExternalState(pipeline string, s state.Schema, to ExternalStore) (*ExternalState, error) {
	text, err := to.Describe(s)
	if err != nil {
		return nil, err
	}
	o := &ExternalState{
		Schema: s, Describe: text, Expires: to.Expires(),
		Open: func(env Env) (sink.Table, error) { return to.Open(pipeline, s, env) },
	}
	type checker interface {
		Check(ctx context.Context, s state.Schema, env doctor.Env) []doctor.Finding
	}
	if c, ok := to.(checker); ok {
		o.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding { return c.Check(ctx, s, env) }
	}
	return o, nil
}
