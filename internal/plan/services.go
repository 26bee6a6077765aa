package plan

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/txstate"
)

// Coordination connects a plan to a coordination service (ZooKeeper), which records the leader's progress and may elect
// the leader.
type Coordination struct {
	// Describe names the service in one line, without secrets.
	Describe string
	// Record returns the mirror that maintains the progress record. It does no I/O. If the mirror is a txstate.Gate,
	// batches commit only while the gate is open.
	Record func(env Env) (txstate.Mirror, error)
	// Lock creates the leader's lock, under whose lease the mirror works. If it is nil, any process that holds the data
	// directory may run.
	Lock func(env Env) (txstate.Lock, error)
	// Check checks the servers for the command doctor. It may be nil.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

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

// Journal connects a plan to a server (PostgreSQL or Kafka) that holds the authoritative copy of the store, and the
// leader's lock.
type Journal struct {
	// Open returns the journal. It does no I/O.
	Open func(env Env) (txstate.Journal, error)
	// Check checks the server for the command doctor.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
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

// NewLock returns the constructor of the pipeline's lock, or nil if any process that holds the data directory may run.
func (p *Plan) NewLock() func(Env) (txstate.Lock, error) {
	switch {
	case p.Journal != nil:
		return func(env Env) (txstate.Lock, error) { return p.Journal.Open(env) }
	case p.Coordination != nil:
		return p.Coordination.Lock
	}
	return nil
}
